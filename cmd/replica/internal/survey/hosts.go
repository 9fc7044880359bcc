package survey

import (
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// hostCounts counts routes by host, for each Gateway and ListenerSet.
type hostCounts map[record.Key]map[problems.Host]int

// add changes the count of a host, and removes what is then empty.
func (c hostCounts) add(h problems.Host, n int) {
	if c[h.Owner] == nil {
		c[h.Owner] = map[problems.Host]int{}
	}
	c[h.Owner][h] += n
	if c[h.Owner][h] <= 0 {
		delete(c[h.Owner], h)
	}
	if len(c[h.Owner]) == 0 {
		delete(c, h.Owner)
	}
}

func (c hostCounts) of(owner record.Key) []problems.Host { return slices.Collect(maps.Keys(c[owner])) }

// omits reports whether the certificates of a listener leave out a host.
func (l listening) omits(h problems.Host) bool {
	return slices.ContainsFunc(l.listeners, func(l problems.Listener) bool { return l.Omits(h) })
}

// examineHosts brings the hosts of a route up to date. The caller holds s.examining.
func (s *Survey) examineHosts(route record.Key) {
	if route.Kind != record.KindRoute {
		return
	}
	before, after := s.hostsOf[route], problems.HostsOf(s.state, route)
	if slices.Equal(before, after) {
		return
	}
	s.hostsOf[route] = after
	if after == nil {
		delete(s.hostsOf, route)
	}
	for _, h := range before {
		s.countHost(h, -1)
	}
	for _, h := range after {
		s.countHost(h, 1)
	}
}

func (s *Survey) countHost(h problems.Host, n int) {
	s.hosts.add(h, n)
	if s.listening[h.Owner].omits(h) {
		s.omitted.add(h, n)
		s.revision++
		delete(s.suspect, h.Owner)
		s.classify(h.Owner, time.Now())
	}
}

// findOmitted compares all hosts of a Gateway or a ListenerSet with its certificates. s.omitted must have no
// entry for it.
func (s *Survey) findOmitted(owner record.Key) {
	l := s.listening[owner]
	for h, n := range s.hosts[owner] {
		if l.omits(h) {
			s.omitted.add(h, n)
		}
	}
}
