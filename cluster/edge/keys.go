package edge

import (
	"bytes"
	"encoding/json"
)

// When the installation's cryptographic keys change, the replica that feeds an edge replica sends it a message about
// the change (a key notice), together with a new CA for traffic between clusters. The edge replica reports the state of
// its own keys in each heartbeat (a key report). This package does not interpret notices or reports.

// KeyReports returns the last key report of each edge replica that this replica feeds, by cluster and pod. The report
// is nil if the edge replica has not sent one yet.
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

// sendKeys sends the key notice, which announces a change of the installation's keys, and the CA for traffic between
// clusters. It sends nothing if this session has already sent the same notice.
func (s *session) sendKeys() error {
	notice := []byte{}
	if s.Keys != nil {
		// Read the notice before the CA, so that the CA sent is at least as new as the keys that the notice announces.
		notice = s.Keys()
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

// takeKeys runs on the edge replica. It passes the CA and the key notice that sendKeys has sent to the Follower's
// Traffic and Keys callbacks.
func (f *Follower) takeKeys(m feedMessage) error {
	if len(m.Traffic) == 0 {
		return nil
	}
	if err := f.Traffic(m.Traffic); err != nil || len(m.Keys) == 0 || f.Keys == nil {
		return err
	}
	return f.Keys(m.Keys)
}
