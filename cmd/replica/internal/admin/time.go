package admin

import "time"

// UnixTime returns a time in UTC, and the zero time for 0.
func UnixTime(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0).UTC()
}
