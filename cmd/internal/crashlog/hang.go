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

// Envoy's main thread answers the admin interface and loads the configuration, which can take minutes on a slow node.
// So a silent Envoy hangs if that thread does nothing, or if it works for much longer than that. Envoy's own watchdog
// covers its workers (see xds.Bootstrap).
//
// Probes are counted instead of seconds, so that a pause of the whole machine kills nothing.
const (
	probeInterval = 5 * time.Second
	idleProbes    = 12 // a minute
	busyProbes    = 60 // five minutes, and twice as long after each hang, so that even the slowest start ends
)

// hang is the error of an Envoy that does not answer.
type hang struct{ silent time.Duration }

func (h hang) Error() string { return fmt.Sprintf("it did not answer for %v", h.silent) }

// watchForHang returns an error if the Envoy with the given admin socket hangs, and nil when ctx ends.
func (l *Log) watchForHang(ctx context.Context, pid int, socket string) error {
	admin := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "unix", socket)
	}}
	defer admin.CloseIdleConnections()
	if len(socket) > longestSocket { // it cannot be asked, so its silence means nothing
		return nil
	}
	return l.watch(ctx, func(ctx context.Context) bool { return answers(ctx, admin) },
		func() string { return mainThreadTime(pid) })
}

// watch implements watchForHang. cpu returns a value that changes while the main thread works, or "" if that is unknown.
func (l *Log) watch(ctx context.Context, answers func(context.Context) bool, cpu func() string) error {
	limit := busyProbes << l.hangs()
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
		if ctx.Err() == nil && (idle >= idleProbes || silent >= limit) {
			return hang{time.Duration(silent) * probeInterval}
		}
	}
	return nil
}

// hangs returns how many of the last crashes were hangs.
func (l *Log) hangs() (n int) {
	if c := l.Crashes(); c != nil {
		for _, crash := range c.Last {
			if crash.Hung {
				n++
			}
		}
	}
	return n
}

// longestSocket is the length of the longest path that the address of a Unix socket holds.
const longestSocket = len(syscall.RawSockaddrUnix{}.Path) - 1

// answers reports whether the admin interface answers, whether or not Envoy is ready.
func answers(ctx context.Context, admin http.RoundTripper) bool {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://envoy/ready", nil)
	if err != nil {
		return false
	}
	resp, err := admin.RoundTrip(req)
	if err != nil {
		return false
	}
	_, _ = io.Copy(io.Discard, resp.Body) // so that the connection is used again
	_ = resp.Body.Close()
	return true
}

// mainThreadTime returns the fields utime and stime of proc_pid_stat(5) for the main thread, "" without procfs.
func mainThreadTime(pid int) string {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/stat", pid))
	fields := bytes.Fields(b[bytes.LastIndexByte(b, ')')+1:])
	if len(fields) < 13 {
		return ""
	}
	return string(fields[11]) + " " + string(fields[12])
}
