package supervisor

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/retry"
)

func TestDelaysBeginAnewAfterALongRun(t *testing.T) {
	b := &retry.Backoff{First: time.Second, Longest: time.Minute}
	restartDelay(b, 0)
	if again, later := restartDelay(b, time.Second), restartDelay(b, time.Minute); again <= b.First || later > b.First {
		t.Errorf("%v after a second crash, and %v after a long run", again, later)
	}
}

// TestSupervisor: the supervisor restarts a killed process, and stops it together with all of its children.
func TestSupervisor(t *testing.T) {
	started := make(chan int, 10)
	s := New(t.Logf, func(pids map[string]int) {
		if pid := pids["p"]; pid != 0 {
			started <- pid
		}
	})
	dir := t.TempDir()
	s.Keep(context.Background(), &Process{Name: "p", Path: "/bin/sh", Args: []string{"-c", "sleep 1000 & wait"},
		Dir: dir, Stdout: "log", Stderr: "log"})
	first := <-started
	if err := syscall.Kill(first, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	second := <-started
	if first == second {
		t.Fatal("not started again")
	}
	s.StopAll(func(string) bool { return true })
	// the whole group got SIGTERM, but StopAll waits only for its leader
	for deadline := time.Now().Add(time.Minute); len(groupMembers(t, second)) > 0; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the process group does not end")
		}
	}
	// the kill of the first shell orphaned its sleep
	_ = syscall.Kill(-first, syscall.SIGKILL)
}

// groupMembers returns the processes of a group, except zombies, which may not have been reaped yet.
func groupMembers(t *testing.T, group int) (alive []string) {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			continue
		}
		rest := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:])) // state, parent, group
		if len(rest) > 2 && rest[2] == fmt.Sprint(group) && rest[0] != "Z" {
			alive = append(alive, string(b))
		}
	}
	return alive
}

func TestKillEndsProcessesThatIgnoreSIGTERM(t *testing.T) {
	started := make(chan bool, 10)
	s := New(t.Logf, func(pids map[string]int) { started <- pids["p"] != 0 })
	dir := t.TempDir()
	s.Keep(context.Background(), &Process{Name: "p", Path: "/bin/sh",
		Args: []string{"-c", "trap '' TERM; echo ready; while :; do sleep 1; done"}, Dir: dir, Stdout: "log",
		Stderr: "log"})
	<-started
	for { // until the trap is set
		if b, _ := os.ReadFile(filepath.Join(dir, "log")); len(b) > 0 {
			break
		}
		time.Sleep(time.Millisecond)
	}
	s.Kill()
	began := time.Now()
	s.StopAll(func(string) bool { return true })
	if took := time.Since(began); took >= stopPatience {
		t.Errorf("took %s", took)
	}
}
