// Package crashlog detects when an Envoy crashes or hangs, and keeps a list of the crashes. The list goes into the
// bootstrap file of the restarted Envoy, which reports it to the control plane. Kubernetes does not count these
// restarts, because they happen inside the running container.
package crashlog

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/xds"
)

// Log holds the crashes of the Envoys of one pod. The zero value is empty, and is kept only in memory.
type Log struct {
	path string

	mu    sync.Mutex
	state savedState
}

// savedState is the content of the crash log's file.
type savedState struct {
	Crashes *xds.Crashes `json:"crashes,omitempty"`
	// Boot is the node's boot ID while a process has the log open. It is "" after Close.
	Boot string `json:"boot,omitempty"`
}

// Open reads the log from a file, or starts a new log. If the previous process did not close the log and the node has
// not rebooted, the container was killed together with Envoy. Open records that as a crash.
func Open(file string) (*Log, error) {
	l := &Log{path: file}
	if b, err := os.ReadFile(file); err == nil && json.Unmarshal(b, &l.state) != nil || !l.state.Crashes.Valid() {
		l.state.Crashes = nil
	}
	if l.state.Boot == bootID() {
		l.add(xds.Crash{Cause: "its container was killed, as for lack of memory"})
	}
	l.state.Boot = bootID()
	return l, l.save()
}

func bootID() string {
	b, _ := os.ReadFile("/proc/sys/kernel/random/boot_id") // the file exists only on Linux
	return cmp.Or(strings.TrimSpace(string(b)), "unknown")
}

// Close records that this process is being stopped on purpose.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state.Boot = ""
	return l.save()
}

// recordExit records that Envoy exited without being asked to. The reason is the process's exit error, or the error
// from watchForHang. If the log's file cannot be written, the crash is still kept in memory.
func (l *Log) recordExit(reason error, uptime time.Duration) error {
	crash := xds.Crash{Cause: "exit status 0", Hung: errors.As(reason, new(hangError)), Uptime: int64(uptime.Seconds())}
	if reason != nil {
		crash.Cause = fmt.Sprintf("%.200s", reason)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.add(crash)
	return l.save()
}

func (l *Log) add(crash xds.Crash) {
	crash.ID, crash.Time = rand.Text()[:10], time.Now().UTC().Truncate(time.Second)
	was := cmp.Or(l.state.Crashes, &xds.Crashes{})
	kept := was.Last[max(0, len(was.Last)+1-xds.KeptCrashes):]
	l.state.Crashes = &xds.Crashes{Total: was.Total + 1, Last: append(kept[:len(kept):len(kept)], crash)}
}

func (l *Log) save() error {
	if l.path == "" {
		return nil
	}
	b, err := json.Marshal(l.state)
	if err != nil {
		return err
	}
	return atomicfile.WriteUnsynced(l.path, b, 0o644)
}

// Crashes returns the recorded crashes, or nil if there are none. The caller must not modify the result.
func (l *Log) Crashes() *xds.Crashes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Crashes
}
