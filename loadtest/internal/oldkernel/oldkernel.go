// SPDX-License-Identifier: Apache-2.0

// Package oldkernel runs programs as on Linux before 6.15, which lacks the socket option TCP_RTO_MAX_MS. The long-term
// kernels of most clusters are that old, and a test machine with a new kernel would hide what goes wrong on them.
//
// A seccomp filter refuses the option. It needs no root, and all descendants of the program inherit it.
package oldkernel

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	tcpLongestRetransmission = 44 // TCP_RTO_MAX_MS
	// wrapperName is the name under which the calling program installs the filter, and then executes its arguments.
	wrapperName = "on-an-old-kernel"
)

// Command is like exec.Command, but the kernel refuses TCP_RTO_MAX_MS to the program. The process keeps its ID and its
// parent's death signal. It exits with the code 125, before the program starts, unless the option is really refused.
func Command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command("/proc/self/exe", append([]string{program}, args...)...)
	cmd.Args[0] = wrapperName
	return cmd
}

// InEffect reports whether this process is refused TCP_RTO_MAX_MS, by the filter or by a kernel that is really old.
func InEffect() (bool, error) {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false, fmt.Errorf("opening a socket: %w", err)
	}
	defer func() { _ = unix.Close(socket) }()
	err = unix.SetsockoptInt(socket, unix.IPPROTO_TCP, tcpLongestRetransmission, 1000)
	if errors.Is(err, unix.ENOPROTOOPT) {
		return true, nil
	}
	return false, os.NewSyscallError("setsockopt", err)
}

// A filter belongs to one thread. Go runs init on the main thread alone, so the same thread executes the program.
func init() {
	if len(os.Args) > 1 && os.Args[0] == wrapperName {
		fmt.Fprintf(os.Stderr, "%s: %v\n", wrapperName, execute(os.Args[1:]))
		os.Exit(125)
	}
}

// execute replaces this process by a filtered program. It returns only if that fails.
func execute(args []string) error {
	path, err := exec.LookPath(args[0])
	if err != nil {
		return err
	}
	if err := installFilter(); err != nil {
		return fmt.Errorf("installing the seccomp filter: %w", err)
	}
	refused, err := InEffect()
	if err != nil {
		return err
	}
	if !refused {
		return errors.New("the kernel takes TCP_RTO_MAX_MS in spite of the filter")
	}
	return unix.Exec(path, args, os.Environ())
}

func installFilter() error {
	const load, equal = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	// These are offsets in seccomp_data: the system call, and the low words of its second and third argument.
	const call, level, option = 0, 24, 32
	filter := []unix.SockFilter{
		{Code: load, K: call},
		{Code: equal, K: unix.SYS_SETSOCKOPT, Jf: 5},
		{Code: load, K: level},
		{Code: equal, K: unix.IPPROTO_TCP, Jf: 3},
		{Code: load, K: option},
		{Code: equal, K: tcpLongestRetransmission, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOPROTOOPT)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return errno
	}
	return nil
}
