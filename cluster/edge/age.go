package edge

import (
	"errors"
	"os"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// Current returns the last time at which this edge replica's local records were known to be up to date with the group.
// That time survives a restart. Current returns the zero time if it is unknown.
func (f *Follower) Current() time.Time {
	if at := f.current.Load(); at != nil {
		return *at
	}
	if stamp, err := os.Stat(f.Stamp); err == nil {
		return stamp.ModTime()
	}
	return time.Time{}
}

// Trouble returns the error with which the last connection to the group failed or ended, or nil if there was no error.
func (f *Follower) Trouble() error {
	if err := f.trouble.Load(); err != nil {
		return *err
	}
	return nil
}

// age returns the age of the configuration that this replica serves.
func (f *Follower) age() time.Duration {
	if f.Age != nil {
		return f.Age()
	}
	return time.Since(f.Current())
}

// markCurrent records that the local records match those of the group replica that sends them. age is how far that
// replica may itself lag behind the group. markCurrent saves the resulting time in the Stamp file at most twice per
// heartbeatInterval.
func (f *Follower) markCurrent(age time.Duration) {
	now := time.Now()
	at := now.Add(-max(age, 0))
	f.current.Store(&at)
	if f.Stamp == "" || now.Sub(f.stamped) < heartbeatInterval/2 {
		return
	}
	f.stamped = now
	err := atomicfile.WriteUnsynced(f.Stamp, []byte(at.UTC().Format(time.RFC3339)+"\n"), 0o600)
	if err := errors.Join(err, os.Chtimes(f.Stamp, at, at)); err != nil {
		f.Log.Debug("cannot record the age of the copy", "err", err)
	}
}
