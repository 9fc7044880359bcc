// SPDX-License-Identifier: Apache-2.0

package report

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/seeded"
)

// slower lists slow-downs that each make a changed route cost about a fifth more CPU time. That cost includes reading,
// compiling and replicating the route, and sending it to a hundred proxies.
var slower = []seeded.Fault{
	slowDown("translate", "translate/compiler.go",
		"func (c *Compiler) compileOne(k record.Key, dirty map[record.Key]struct{}, out *Output) {\n", 2300),
	slowDown("group", "cluster/group/propose.go", "	raw, err := store.EncodeCommand(cmd)\n", 1000),
	slowDown("xds", "xds/stream.go", "func (s *stream) send(r *response) error {\n", 26),
}

// slowDown inserts a loop after a line. An iteration takes one processor cycle, of which there are 2600 in a
// microsecond.
func slowDown(name, file, line string, microseconds int) seeded.Fault {
	return seeded.Fault{Name: name, File: file, Right: line,
		Wrong: fmt.Sprintf("%sfor i := 0; i < %d; i++ {\n}\n", line, 2600*microseconds)}
}

const probed = `about: What does a change cost?
steps:
- scaling: {proxies: [100], routes: 100, replicas: 1, changes: %d}
`

// TestMeasureComparison compares real runs. Five alternating runs of each version must reveal a slow-down of a fifth in
// one package, and ten pairs of runs of the same code must show no difference.
func TestMeasureComparison(t *testing.T) {
	seeded.Overlay(t, slower...) // fails if the source has changed in these places
	if os.Getenv("FLEETGATE_MEASURE") == "" {
		t.Skip("takes a quarter of an hour, and a machine that does nothing else: make measure does")
	}
	dir := t.TempDir()
	write := func(name string, changes int) {
		if err := os.WriteFile(filepath.Join(dir, name), fmt.Appendf(nil, probed, changes), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("short.yaml", 100)
	write("long.yaml", 200)
	build(t, filepath.Join(dir, "same"))
	measure(t, dir, "same", "short.yaml", "warm")
	for pair := range 10 {
		t.Run(fmt.Sprintf("same code %d", pair+1), func(t *testing.T) {
			before, after := fmt.Sprintf("before-%d", pair), fmt.Sprintf("after-%d", pair)
			measure(t, dir, "same", "short.yaml", before)
			measure(t, dir, "same", "short.yaml", after)
			if text, code := compare(t, dir, before, after); code != 0 || strings.Contains(text, string(better)) {
				t.Errorf("a difference was found:\n%s", text)
			}
		})
	}
	for _, f := range slower {
		build(t, filepath.Join(dir, f.Name), "-overlay", seeded.Overlay(t, f))
	}
	for run := range 5 {
		measure(t, dir, "same", "long.yaml", filepath.Join("sound", strconv.Itoa(run)))
		for _, f := range slower {
			measure(t, dir, f.Name, "long.yaml", filepath.Join("slow-"+f.Name, strconv.Itoa(run)))
		}
	}
	for _, f := range slower {
		t.Run(f.Name, func(t *testing.T) {
			text, code := compare(t, dir, "sound", "slow-"+f.Name)
			t.Log(text)
			if code != 2 {
				t.Errorf("exit code %d: no regression was found", code)
			}
		})
	}
}

func build(t *testing.T, dir string, flags ...string) {
	t.Helper()
	for _, name := range []string{"fleetgate", "loadtest"} {
		if _, err := kubebuild.Command(t.Context(), name, dir, flags...); err != nil {
			t.Fatal(err)
		}
	}
}

// measure runs the study with the binaries in a version's directory.
func measure(t *testing.T, dir, version, study, out string) {
	t.Helper()
	cmd := exec.Command(filepath.Join(dir, version, "loadtest"), "run", study, "--out", out)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func compare(t *testing.T, dir, before, after string) (text string, code int) {
	t.Helper()
	cmd := exec.Command(filepath.Join(dir, "same", "loadtest"), "compare", before, after)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}
