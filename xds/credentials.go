package xds

import (
	"crypto/x509"
	"math"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Credentials describes the certificates of one connected proxy: who it is, which CA issued its client certificate, and
// whether its secrets are current.
type Credentials struct {
	Identity
	Authority    *x509.Certificate // the CA that verified the proxy's certificate; nil without a certificate
	SecretsAcked bool              // the proxy has accepted the current version of all secrets that it uses
}

// Credentials returns the certificate state of each proxy that is connected to this replica.
func (s *Server) Credentials() (out []Credentials) {
	s.eachStream(func(st *stream) {
		secrets := &st.fleet.tables[resource.Secret]
		c := Credentials{Identity: st.id,
			SecretsAcked: secrets.live == 0 || st.secretsAcked.Load() >= secrets.lastChangeSeq()}
		if p, ok := peer.FromContext(st.grpc.Context()); ok {
			c.Authority = authorityOf(p.AuthInfo)
		}
		out = append(out, c)
	})
	return out
}

// lastChangeSeq returns the fleet's sequence number at the table's last change.
func (t *table) lastChangeSeq() uint64 {
	if len(t.log) == 0 {
		return t.logFrom
	}
	return t.log[len(t.log)-1].seq
}

// noteSecrets records the fleet's sequence number up to which the client has accepted all secrets. The log index in
// Report.Acked does not show this, because certificates can be replaced without a new log entry.
func (s *stream) noteSecrets() {
	var seq uint64
	switch sub := &s.types[resource.Secret]; {
	case !sub.started && s.acked > 0: // The client's configuration refers to no secrets.
		seq = math.MaxUint64
	case sub.started && sub.idle() && len(sub.rejected) == 0:
		seq = sub.sent
	}
	s.secretsAcked.Store(seq)
}

// Disconnect closes each connection whose client certificate was issued by a CA for which outdated returns true. A
// proxy presents a new certificate only on a new connection.
func (s *Server) Disconnect(outdated func(authority *x509.Certificate) bool) {
	all := s.connections.Load()
	if all == nil {
		return
	}
	var closing []*connection
	all.mu.Lock()
	for _, ofProxy := range all.open {
		for _, c := range ofProxy {
			if c.authority != nil && outdated(c.authority) {
				closing = append(closing, c)
			}
		}
	}
	all.mu.Unlock()
	for _, c := range closing {
		_ = c.Close()
	}
}

// authorityOf returns the root CA that verified a client's certificate, or nil if there is none.
func authorityOf(info credentials.AuthInfo) *x509.Certificate {
	t, _ := info.(credentials.TLSInfo)
	if len(t.State.VerifiedChains) == 0 {
		return nil
	}
	chain := t.State.VerifiedChains[0]
	return chain[len(chain)-1]
}
