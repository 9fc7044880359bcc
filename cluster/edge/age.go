package edge

import (
	"errors"
	"os"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// Current returns the last time at which this edge replica's records were known to be up to date with the Raft group.
// That time survives a restart. Current returns the zero time if no such time is known.
func (f *Follower) Current() time.Time {
	if at := f.current.Load(); at != nil {
		return *at
	}
	if stamp, err := os.Stat(f.Stamp); err == nil {
		return stamp.ModTime()
	}
	return time.Time{}
}

// Trouble returns the error with which the last connection to the Raft group failed or ended, or nil if there was no
// error.
func (f *Follower) Trouble() error {
	if err := f.trouble.Load(); err != nil {
		return *err
	}
	return nil
}

// configurationAge returns how far the configuration that this edge replica serves may lag behind the Raft group.
func (f *Follower) configurationAge() time.Duration {
	if f.Age != nil {
		return f.Age()
	}
	return time.Since(f.Current())
}

// markCurrent records that this edge replica has received all records of the replica that feeds it. The argument is how
// far that feeding replica may itself lag behind the Raft group, so the records count as up to date as of that long
// ago. markCurrent saves this time in the file f.Stamp at most twice per heartbeatInterval.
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
