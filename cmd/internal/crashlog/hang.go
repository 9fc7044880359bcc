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
// node. An Envoy that does not respond therefore counts as hung only if that thread is idle, or stays busy for much
// longer than loading takes. Envoy's own watchdog covers the worker threads (see xds.Bootstrap).
//
// The limits count probes instead of seconds, so that a pause of the whole machine does not kill Envoy.
const (
	probeInterval = 5 * time.Second
	maxIdleProbes = 12 // a minute
	maxBusyProbes = 60 // five minutes, doubled after each hang so that even the slowest start can finish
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
	return l.watch(ctx, func(ctx context.Context) bool { return adminResponds(ctx, admin) },
		func() string { return mainThreadTime(pid) })
}

// watch implements watchForHang. cpu returns a value that changes while the main thread is busy, or "" if the CPU time
// is unknown.
func (l *Log) watch(ctx context.Context, answers func(context.Context) bool, cpu func() string) error {
	limit := maxBusyProbes << l.countHangs()
	for silent, idle, used := 0, 0, ""; ctx.Err() == nil; {
		probe, cancel := context.WithTimeout(ctx, probeInterval)
		answered := answers(probe)
		<-probe.Done()
		cancel()
		before := used
		silent, idle, used = silent+1, idle+1, cpu()
		if answered {
			silent = 0
		}
		if answered || used == "" || used != before {
			idle = 0
		}
		if ctx.Err() == nil && (idle >= maxIdleProbes || silent >= limit) {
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

// mainThreadTime returns the utime and stime fields of proc_pid_stat(5) for the main thread, or "" without procfs.
func mainThreadTime(pid int) string {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/stat", pid))
	fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
	if len(fields) < 13 {
		return ""
	}
	return string(fields[11]) + " " + string(fields[12])
}
