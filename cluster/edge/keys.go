package edge

import (
	"bytes"
	"encoding/json"
)

// When the keys of the group change, the feeding replica sends a notice about them, together with a new authority for
// traffic between clusters. The edge replica answers with a report in each heartbeat. This package interprets neither.

// KeyReports returns the last report of each edge replica that this replica feeds, by cluster and pod. It is nil for
// those that have sent none yet.
func (f *Feed) KeyReports() map[string]map[string]json.RawMessage {
	f.mu.Lock()
	defer f.mu.Unlock()
	out := map[string]map[string]json.RawMessage{}
	for s := range f.sessions {
		if out[s.cluster] == nil {
			out[s.cluster] = map[string]json.RawMessage{}
		}
		out[s.cluster][s.pod] = s.keyReport
	}
	return out
}

func (s *session) noteKeyReport(report []byte) {
	if json.Valid(report) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.keyReport = report
	}
}

// sendKeys sends the authority for traffic between clusters, and the notice about the keys, unless the edge replica has
// them.
func (s *session) sendKeys() error {
	notice := []byte{}
	if s.Keys != nil {
		notice = s.Keys() // before the authority, which must not be older than the notice says
	}
	if s.keyNotice != nil && bytes.Equal(notice, s.keyNotice) {
		return nil
	}
	traffic, err := s.Traffic(s.cluster)
	if err != nil {
		return err
	}
	s.keyNotice = notice
	return s.send(feedMessage{Traffic: traffic, Keys: notice})
}

// takeKeys handles what sendKeys has sent.
func (f *Follower) takeKeys(m feedMessage) error {
	if len(m.Traffic) == 0 {
		return nil
	}
	if err := f.Traffic(m.Traffic); err != nil || len(m.Keys) == 0 || f.Keys == nil {
		return err
	}
	return f.Keys(m.Keys)
}
