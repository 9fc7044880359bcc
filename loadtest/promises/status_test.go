// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// staysHealthy runs steps during which `fleetgate status` must always exit with 0. On a loaded machine, status
// correctly reports a slow step as a problem, so only a measurement polls it.
func (r *rig) staysHealthy(what string, steps func()) {
	if !full {
		steps()
		return
	}
	r.isHealthy("")
	ctx, stop := context.WithCancel(r.t.Context())
	var polling sync.WaitGroup
	defer polling.Wait()
	defer stop()
	polling.Go(func() {
		polls, longest := 0, time.Duration(0)
		for pace := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-pace {
			began := time.Now()
			if out, code := r.command("status"); code != 0 {
				r.t.Errorf("during %s, status exits with %d:\n%s", what, code, out)
			}
			polls, longest = polls+1, max(longest, time.Since(began))
		}
		row(r.t, "status during "+what, "%d polls, of which the longest took %v", polls, longest.Round(time.Millisecond))
	})
	steps()
}

// isHealthy waits until `fleetgate status` exits with 0, and prints a text.
func (r *rig) isHealthy(text string) {
	r.t.Helper()
	r.until("status exits with 0 and says "+text, soon, func() bool {
		out, code := r.command("status")
		return code == 0 && strings.Contains(out, text)
	})
}

// TestMeasureStatusDuringRestarts restarts one replica after another. Then it stops one for good.
func TestMeasureStatusDuringRestarts(t *testing.T) {
	if !full {
		t.Skip("needs an idle machine: make measure runs it")
	}
	s := startTwoSites(t)
	s.allVote()
	s.staysHealthy("a rolling restart", func() {
		for _, n := range []int{3, 2, 1, 3, 2, 1} {
			pid := s.pids()[fmt.Sprint("replica-", n)]
			s.signal(pid, syscall.SIGTERM)
			s.back(n, pid)
			s.allVote()
		}
	})
	s.dev.Signal(syscall.SIGSTOP) // It would restart the replica.
	defer s.dev.Signal(syscall.SIGCONT)
	began := time.Now()
	s.signal(s.pids()["replica-2"], syscall.SIGTERM)
	s.until("status names the stopped replica", 30*time.Second, func() bool {
		out, code := s.command("status")
		return code == 2 && strings.Contains(out, "- replica replica-2")
	})
	row(t, "status names a stopped replica", "after %v", time.Since(began).Round(100*time.Millisecond))
}
