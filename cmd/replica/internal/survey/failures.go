package survey

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// listening is what was found about a Gateway or a ListenerSet, apart from its conditions.
type listening struct {
	gateway      record.Key
	certificates []problems.Certificate
	found        []api.Finding
}

// examineListeners brings s.listening up to date for a record. The caller holds s.examining.
func (s *Survey) examineListeners(k record.Key) {
	if k.Kind != record.KindGateway && k.Kind != record.KindListenerSet {
		return
	}
	l := listening{gateway: k}
	if set, ok := s.state.ListenerSetStatus(k); ok {
		l.gateway = set.Gateway
	}
	l.certificates, l.found = problems.OfListeners(s.state, k, s.Open)
	if f := problems.OfClass(s.state, k); f != nil {
		l.found = append(l.found, *f)
	}
	if len(l.certificates)+len(l.found) > 0 {
		s.listening[k] = l
	}
}

// failures returns the troubles that no condition shows, in no order. A Secret that several listeners share has one.
// The caller holds s.examining.
func (s *Survey) failures(now time.Time) (all []*trouble) {
	secrets := map[record.Key]*trouble{}
	for k, l := range s.listening {
		for _, f := range l.found {
			f.Graph, f.Message = new(refOf(l.gateway)), clip(f.Message)
			all = append(all, &trouble{Finding: f, key: k, gateways: []record.Key{l.gateway}})
		}
		for _, c := range l.certificates {
			f := c.At(now)
			if f == nil {
				continue
			}
			if t := secrets[c.Secret]; t == nil {
				secrets[c.Secret] = &trouble{Finding: *f, key: c.Secret, gateways: []record.Key{l.gateway}}
			} else if !slices.Contains(t.gateways, l.gateway) {
				t.gateways = append(t.gateways, l.gateway)
			}
		}
	}
	for _, t := range secrets {
		t.Graph = new(refOf(slices.MinFunc(t.gateways, record.Key.Compare)))
		all = append(all, t)
	}
	for k := range s.empty {
		if t := s.guarded(k, func() *trouble { return emptyBackend(s.state, k) }); t != nil {
			all = append(all, t)
		}
	}
	return all
}

// Failures returns the most urgent causes of failing requests that no condition shows, and the number of the others.
// The overview has the same findings.
func (s *Survey) Failures() (some []api.Finding, more int) {
	s.examining.Lock()
	defer s.examining.Unlock()
	s.examine()
	all := s.failures(time.Now())
	some = mostUrgent(all)
	return some, len(all) - len(some)
}
