package crashlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cmd/supervisor"
	"github.com/fleetgate/fleetgate/xds"
)

func open(t *testing.T, file string) *Log {
	t.Helper()
	l, err := Open(file)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestKilledContainerCountsButNotAStopOrAReboot(t *testing.T) {
	file := filepath.Join(t.TempDir(), "crashes.json")
	if err := open(t, file).Close(); err != nil {
		t.Fatal(err)
	}
	if c := open(t, file).Crashes(); c != nil {
		t.Errorf("after a stop: %+v", c)
	}
	if c := open(t, file).Crashes(); c == nil || !strings.Contains(c.Newest().Cause, "container was killed") {
		t.Errorf("after a kill: %+v", c)
	}
	for _, text := range []string{`{"boot":"an earlier one"}`, "", `{"crashes":{"total":1}}`} {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if c := open(t, file).Crashes(); c != nil {
			t.Errorf("with the file %q: %+v", text, c)
		}
	}
}

func TestOnlyTheLastCrashesAreKept(t *testing.T) {
	var l Log
	for i := range 25 {
		if err := l.recordExit(fmt.Errorf("exit status %d", i), time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	if c := l.Crashes(); !c.Valid() || c.Total != 25 || c.Last[0].Cause != "exit status 15" || c.Newest().Uptime != 60 {
		t.Errorf("got %+v", c)
	}
}

func TestHangIsToldFromWork(t *testing.T) {
	idle, unknown := func() string { return "1 1" }, func() string { return "" }
	busy := func() string { return time.Now().String() }
	var l Log
	for _, c := range []struct {
		name    string
		answers bool
		cpu     func() string
		want    time.Duration
	}{
		{"it answers", true, idle, time.Hour},
		{"silent and idle", false, idle, time.Minute + probeInterval},
		{"silent and busy, after one hang", false, busy, 10 * time.Minute},
		{"silent without procfs, after two", false, unknown, 20 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			err := l.probeUntilHang(ctx, func(context.Context) bool { return c.answers }, c.cpu)
			if time.Since(began) != c.want || (err == nil) != c.answers {
				t.Errorf("%s: %v after %v", c.name, err, time.Since(began))
			}
			if err != nil && (l.recordExit(err, 0) != nil || !l.Crashes().Newest().Hung) {
				t.Errorf("%s: recorded as %+v", c.name, l.Crashes())
			}
		})
	}
}

// TestHungProcessIsKilledAndReported also shows that the restarted process finds the new bootstrap.
func TestHungProcessIsKilledAndReported(t *testing.T) {
	var l Log
	p := &supervisor.Process{Name: "envoy", Path: "/bin/sleep", Args: []string{"1000"}, Dir: t.TempDir()}
	err := l.Supervise(p, xds.BootstrapConfig{XDSAddresses: []string{"127.0.0.1:1"}}, func(err error) { t.Error(err) })
	if err != nil {
		t.Fatal(err)
	}
	bootstraps := make(chan string, 2)
	p.Watch = func(context.Context, int) error {
		b, err := os.ReadFile(filepath.Join(p.Dir, BootstrapFile))
		bootstraps <- string(b)
		if l.Crashes() == nil {
			return errors.Join(err, hangError{time.Minute})
		}
		return nil
	}
	s := supervisor.New(t.Logf, func(map[string]int) {})
	s.Keep(t.Context(), p)
	defer s.Stop(p)
	first, second := <-bootstraps, <-bootstraps
	if strings.Contains(first, "fleetgate-crashes") || !strings.Contains(second, "fleetgate-crashes") ||
		!l.Crashes().Newest().Hung {
		t.Errorf("the crashes are %+v, and the second bootstrap is %s", l.Crashes(), second)
	}
}
