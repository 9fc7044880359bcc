// SPDX-License-Identifier: Apache-2.0

package edge

import (
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// report forwards the report of a proxy, if the proxy belongs to the cluster and is or was connected.
//
// A proxy that has moved to another edge replica is in two sessions for a while, and so is the proxy of an edge replica
// that has reconnected. The older session may report the end of its stream last. The proxy then stays connected.
func (s *session) report(r xds.Report) {
	s.mu.Lock()
	defer s.mu.Unlock()
	id := r.Fleet + "\x00" + r.Proxy
	_, known := s.proxies[id]
	if cluster, _, _ := record.SplitName(r.Fleet); cluster != s.cluster ||
		!known && (!r.Connected || len(s.proxies) == maxProxies) {
		return
	}
	r.Replica = s.pod
	s.proxies[id] = r
	if !r.Connected {
		delete(s.proxies, id)
		for other := range s.sessions {
			if stream := other.proxies[id]; stream.Connected && (!r.Connected || stream.Acked > r.Acked) {
				r = stream
			}
		}
	}
	s.Report(r)
}

// endReports reports the end of all streams of a session that has ended. Some proxies may still be connected: the edge
// replica reports that to the next replica that feeds it.
func (s *session) endReports() {
	for _, r := range s.proxies { // Only this goroutine still writes the map.
		r.Connected = false
		s.report(r)
	}
}
