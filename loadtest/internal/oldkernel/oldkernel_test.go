// SPDX-License-Identifier: Apache-2.0

package oldkernel

import (
	"cmp"
	"os"
	"testing"
)

// tryOptions sets TCP_RTO_MAX_MS, TCP_USER_TIMEOUT, and the option that has TCP_RTO_MAX_MS's number at another level.
const tryOptions = `
import errno, socket
for level, name in (socket.IPPROTO_TCP, 44), (socket.IPPROTO_TCP, 18), (socket.SOL_SOCKET, 44):
    try:
        socket.socket().setsockopt(level, name, 1000)
        print("set")
    except OSError as error:
        print(errno.errorcode[error.errno])
`

func TestDescendantsAreRefusedOnlyThatOption(t *testing.T) {
	// The last command keeps the shell from replacing itself by Python.
	out, err := Command("sh", "-c", `"$0" -c "$1" && true`, cmp.Or(os.Getenv("PYTHON"), "python3"),
		tryOptions).CombinedOutput()
	if want := "ENOPROTOOPT\nset\nset\n"; err != nil || string(out) != want {
		t.Errorf("got %q (%v), want %q", out, err, want)
	}
}

func TestAMissingProgramFails(t *testing.T) {
	cmd := Command("no-such-program")
	if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != 125 {
		t.Errorf("got %v and %q, want the exit code 125", cmd.ProcessState, out)
	}
}
