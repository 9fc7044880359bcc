package survey

import (
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routeCountsByHost holds, for each Gateway and ListenerSet, the number of attached routes that use each hostname.
type routeCountsByHost map[record.Key]map[problems.Host]int

// add adds n to the count of a host, and removes entries that become empty.
func (c routeCountsByHost) add(h problems.Host, n int) {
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

func (c routeCountsByHost) hostsOf(owner record.Key) []problems.Host {
	return slices.Collect(maps.Keys(c[owner]))
}

// lacksCertFor reports whether any listener serves a host without having a certificate that covers it.
func (l listenerOwner) lacksCertFor(h problems.Host) bool {
	return slices.ContainsFunc(l.listeners, func(l problems.Listener) bool { return l.LacksCertFor(h) })
}

// examineRouteHostnames records under which hostnames a route is served, and which of those hostnames no certificate
// covers. It ignores keys of other kinds. The caller holds s.examineMu.
func (s *Survey) examineRouteHostnames(route record.Key) {
	if route.Kind != record.KindRoute {
		return
	}
	before, after := s.routeHosts[route], problems.TLSHostsOfRoute(s.state, route)
	if slices.Equal(before, after) {
		return
	}
	s.routeHosts[route] = after
	if after == nil {
		delete(s.routeHosts, route)
	}
	for _, h := range before {
		s.addToHostCount(h, -1)
	}
	for _, h := range after {
		s.addToHostCount(h, 1)
	}
}

func (s *Survey) addToHostCount(h problems.Host, n int) {
	s.routeCountsOfHosts.add(h, n)
	if s.listenerOwners[h.Owner].lacksCertFor(h) {
		s.hostsWithoutCert.add(h, n)
		s.revision++
		delete(s.findingsByListenerOwner, h.Owner)
		s.flagOwnerIfFailing(h.Owner, time.Now())
	}
}

// recordHostsWithoutCert records in s.hostsWithoutCert the route hostnames that the certificates of a Gateway or a
// ListenerSet do not cover. The caller must first delete that object's entry, because the counts are added to it.
func (s *Survey) recordHostsWithoutCert(owner record.Key) {
	l := s.listenerOwners[owner]
	for h, n := range s.routeCountsOfHosts[owner] {
		if l.lacksCertFor(h) {
			s.hostsWithoutCert.add(h, n)
		}
	}
}
