package xds

import (
	"encoding/base64"
	"encoding/json"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// The program that restarts an Envoy writes its crashes into the next bootstrap, as a header of the xDS stream. So they
// reach a replica even if Envoy crashes again at its first response, and every new leader learns them with the reports.

// crashesHeader holds Crashes as JSON in base64. A proxy that lies about them misleads only about itself.
const crashesHeader = "fleetgate-crashes"

// KeptCrashes is the number of crashes that are described one by one.
const KeptCrashes = 10

// Crashes are the times that the Envoy of one pod ended without being told to.
type Crashes struct {
	Total int     `json:"total"`
	Last  []Crash `json:"last"` // the newest ones, at most KeptCrashes and at least one, oldest first
}

// Crash is one such end.
type Crash struct {
	ID     string    `json:"id"`   // random
	Time   time.Time `json:"time"` // by the clock of the pod
	Cause  string    `json:"cause"`
	Hung   bool      `json:"hung,omitempty"` // Envoy was killed because it did not answer
	Uptime int64     `json:"uptimeSeconds,omitempty"`
}

// Newest returns the last crash.
func (c *Crashes) Newest() Crash { return c.Last[len(c.Last)-1] }

// Since returns how many of the last crashes are not older than t. c may be nil.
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

// Valid reports whether c is as its fields are described.
func (c *Crashes) Valid() bool {
	return c != nil && len(c.Last) > 0 && len(c.Last) <= min(c.Total, KeptCrashes)
}

func (c *Crashes) header() object {
	b, _ := json.Marshal(c) // it fails only for a year beyond 9999
	return object{"key": crashesHeader, "value": base64.RawURLEncoding.EncodeToString(b)}
}

// crashesOf returns the crashes that a proxy reports, or nil if it reports none that can be read.
func crashesOf(g grpc.ServerStream) (c *Crashes) {
	values := metadata.ValueFromIncomingContext(g.Context(), crashesHeader)
	if len(values) == 0 {
		return nil
	}
	b, err := base64.RawURLEncoding.DecodeString(values[0])
	if err != nil || json.Unmarshal(b, &c) != nil || !c.Valid() {
		return nil
	}
	now := time.Now().UTC().Truncate(time.Second)
	for i := range c.Last {
		crash := &c.Last[i]
		crash.ID = printable(crash.ID[:min(len(crash.ID), 32)])
		crash.Cause = printable(crash.Cause[:min(len(crash.Cause), 200)])
		crash.Time = crash.Time.UTC()
		if crash.Time.After(now) || crash.Time.Unix() < 0 { // its clock is wrong
			crash.Time = now
		}
	}
	return c
}
