package admin

import "time"

// UnixTime converts Unix seconds to a time in UTC. It returns the zero time for 0.
func UnixTime(seconds int64) time.Time {
	if seconds == 0 {
		return time.Time{}
	}
	return time.Unix(seconds, 0).UTC()
}
