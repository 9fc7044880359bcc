package xds

import (
	"encoding/base64"
	"encoding/json"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// The agent, which restarts Envoy after a crash, writes the crash history into the next bootstrap, as a gRPC header of
// the xDS stream. Envoy sends that header when it connects, so the history reaches a replica even if the first xDS
// response crashes Envoy again. Every new Raft leader learns the history from the replicas' reports about their
// proxies.

// crashesHeader is the gRPC header in which a proxy sends its Crashes, as base64-encoded JSON. The value can be taken
// on trust, because a proxy that lies falsifies only its own report.
const crashesHeader = "fleetgate-crashes"

// KeptCrashes is the maximum number of crashes whose details are kept.
const KeptCrashes = 10

// Crashes is the history of the unexpected exits of one pod's Envoy.
type Crashes struct {
	Total int     `json:"total"`
	Last  []Crash `json:"last"` // the latest crashes, oldest first; between 1 and KeptCrashes entries
}

// Crash describes one unexpected exit of Envoy.
type Crash struct {
	ID     string    `json:"id"`   // random
	Time   time.Time `json:"time"` // by the clock of the pod
	Cause  string    `json:"cause"`
	Hung   bool      `json:"hung,omitempty"` // Envoy was killed because it did not answer
	Uptime int64     `json:"uptimeSeconds,omitempty"`
}

// Newest returns the last crash.
func (c *Crashes) Newest() Crash { return c.Last[len(c.Last)-1] }

// Since returns how many of the crashes in c.Last happened at or after t. c may be nil.
func (c *Crashes) Since(t time.Time) (n int) {
	if c == nil {
		return 0
	}
	for _, crash := range c.Last {
		if !crash.Time.Before(t) {
			n++
		}
	}
	return n
}

// Valid reports whether c is not nil, and c.Last is not empty and has no more entries than either c.Total or
// KeptCrashes.
func (c *Crashes) Valid() bool {
	return c != nil && len(c.Last) > 0 && len(c.Last) <= min(c.Total, KeptCrashes)
}

func (c *Crashes) header() object {
	b, _ := json.Marshal(c) // Marshal fails only for a year beyond 9999.
	return object{"key": crashesHeader, "value": base64.RawURLEncoding.EncodeToString(b)}
}

// crashesOf returns the crashes that a proxy reports, or nil if the header is missing or invalid.
func crashesOf(g grpc.ServerStream) (c *Crashes) {
	values := metadata.ValueFromIncomingContext(g.Context(), crashesHeader)
	if len(values) == 0 {
		return nil
	}
	b, err := base64.RawURLEncoding.DecodeString(values[0])
	if err != nil || json.Unmarshal(b, &c) != nil || !c.Valid() {
		return nil
	}
	for i := range c.Last {
		crash := &c.Last[i]
		crash.ID = printable(crash.ID[:min(len(crash.ID), 32)])
		crash.Cause = printable(crash.Cause[:min(len(crash.Cause), 200)])
		crash.Time = crash.Time.UTC()
		// The leader corrects times in the future. This replica's clock may be as wrong as the pod's.
		if crash.Time.Year() > 9999 || crash.Time.Unix() < 0 {
			crash.Time = time.Now().UTC().Truncate(time.Second)
		}
	}
	return c
}
