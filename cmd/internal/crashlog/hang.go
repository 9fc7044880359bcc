package crashlog

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"
)

// Envoy's main thread serves the admin interface, and also loads the configuration, which can take minutes on a slow
// node. An Envoy whose admin interface does not respond therefore counts as hung only if that thread uses no CPU time,
// or stays busy for much longer than loading takes. Envoy's own watchdog covers the worker threads (see xds.Bootstrap).
//
// The limits count unanswered probes instead of seconds, so that a pause of the whole machine is not mistaken for a
// hang.
const (
	probeInterval                = 5 * time.Second
	maxUnansweredProbesWhileIdle = 12 // a minute
	maxUnansweredProbesWhileBusy = 60 // five minutes, doubled after each hang so that even the slowest start can finish
)

// hangError means that Envoy's admin interface stopped responding.
type hangError struct{ silence time.Duration }

func (h hangError) Error() string { return fmt.Sprintf("it did not answer for %v", h.silence) }

// watchForHang returns an error if the Envoy with the given admin socket hangs, and nil when ctx ends.
func (l *Log) watchForHang(ctx context.Context, pid int, socket string) error {
	admin := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}
	defer admin.CloseIdleConnections()
	if len(socket) > maxSocketPathLen { // the socket cannot be dialed, so a failed probe would mean nothing
		return nil
	}
	return l.probeUntilHang(ctx, func(ctx context.Context) bool { return adminResponds(ctx, admin) },
		func() string { return mainThreadCPUTime(pid) })
}

// probeUntilHang probes Envoy until it hangs or ctx ends. The first function sends one probe, and reports whether Envoy
// responded. The second returns the CPU time of Envoy's main thread, or "" if that is unknown.
func (l *Log) probeUntilHang(ctx context.Context, probeAdmin func(context.Context) bool,
	readCPUTime func() string) error {
	limit := maxUnansweredProbesWhileBusy << l.countHangs()
	for silent, idle, used := 0, 0, ""; ctx.Err() == nil; {
		probe, cancel := context.WithTimeout(ctx, probeInterval)
		answered := probeAdmin(probe)
		<-probe.Done()
		cancel()
		before := used
		silent, idle, used = silent+1, idle+1, readCPUTime()
		if answered {
			silent = 0
		}
		if answered || used == "" || used != before {
			idle = 0
		}
		if ctx.Err() == nil && (idle >= maxUnansweredProbesWhileIdle || silent >= limit) {
			return hangError{time.Duration(silent) * probeInterval}
		}
	}
	return nil
}

// countHangs returns how many of the recent crashes were hangs.
func (l *Log) countHangs() (n int) {
	if c := l.Crashes(); c != nil {
		for _, crash := range c.Last {
			if crash.Hung {
				n++
			}
		}
	}
	return n
}

// maxSocketPathLen is the length of the longest path that fits into a Unix socket address.
const maxSocketPathLen = len(syscall.RawSockaddrUnix{}.Path) - 1

// adminResponds reports whether the admin interface responds, whether or not Envoy is ready.
func adminResponds(ctx context.Context, admin http.RoundTripper) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://envoy/ready", nil)
	if err != nil {
		return false
	}
	resp, err := admin.RoundTrip(req)
	if err != nil {
		return false
	}
	_, _ = io.Copy(io.Discard, resp.Body) // drain the body so that the connection is reused
	_ = resp.Body.Close()
	return true
}

// mainThreadCPUTime returns the utime and stime fields of proc_pid_stat(5) for the main thread, or "" without procfs.
func mainThreadCPUTime(pid int) string {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/stat", pid))
	fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
	if len(fields) < 13 {
		return ""
	}
	return string(fields[11]) + " " + string(fields[12])
}
