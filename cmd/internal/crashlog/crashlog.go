// Package crashlog detects when an Envoy crashes or hangs, and keeps a list of the crashes, which the next Envoy
// reports through its bootstrap. Envoy is restarted inside its container, so Kubernetes does not count the restarts.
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
	file string

	mu    sync.Mutex
	state state
}

// state is the content of the file.
type state struct {
	Crashes *xds.Crashes `json:"crashes,omitempty"`
	// Boot is the node's boot ID while a process has the log open. It is "" after Close.
	Boot string `json:"boot,omitempty"`
}

// Open reads the log from a file, or starts a new log. If the previous process did not close the log and the node has
// not rebooted, the container was killed together with Envoy. Open records that as a crash.
func Open(file string) (*Log, error) {
	l := &Log{file: file}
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

// recordExit records that Envoy exited without being asked to. reason is the error from the process or from
// watchForHang. If the file cannot be written, Crashes still returns the crash.
func (l *Log) recordExit(reason error, lived time.Duration) error {
	crash := xds.Crash{Cause: "exit status 0", Hung: errors.As(reason, new(hangError)), Uptime: int64(lived.Seconds())}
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
	if l.file == "" {
		return nil
	}
	b, err := json.Marshal(l.state)
	if err != nil {
		return err
	}
	return atomicfile.WriteUnsynced(l.file, b, 0o644)
}

// Crashes returns the recorded crashes, or nil if there are none. The caller must not modify the result.
func (l *Log) Crashes() *xds.Crashes {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.state.Crashes
}
