// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
)

// A stopped external-dns must be noticed before a record has to change. So the leader periodically creates a
// DNSEndpoint without records, and deletes it once external-dns has read it.
const heartbeatHost, heartbeatInterval = "heartbeat.invalid", 2 * time.Minute

var heartbeatName = endpoint.Name(heartbeatHost)

type heartbeat struct {
	object    *endpoint.Object // nil if there is none
	since     time.Time        // when the object was last created or deleted
	attempted time.Time
	err       error // of that attempt
}

func (b *heartbeat) observe(o *endpoint.Object, now time.Time) {
	if (o == nil) != (b.object == nil) || b.since.IsZero() {
		b.since = now
	}
	b.object = o
}

// due returns the write that the heartbeat needs now, if any.
func (b *heartbeat) due(now time.Time) []*endpoint.Write {
	w := &endpoint.Write{Hostname: heartbeatHost}
	switch {
	case now.Sub(b.attempted) < endpoint.RetryInterval:
		return nil
	case b.object == nil && now.Sub(b.since) >= heartbeatInterval:
		w.Object = &endpoint.Object{Hostname: heartbeatHost}
	case b.object == nil || !b.object.ReadByExternalDNS:
		return nil
	}
	b.attempted = now
	return []*endpoint.Write{w}
}

// isExternalDNSStalled reports whether external-dns has read nothing for too long, although changes were pending.
func (t *table) isExternalDNSStalled() bool {
	return t.now.Sub(t.lastExternalDNSRead) > externalDNSReadTimeout
}
