package survey

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxListenersPerCertificate limits how many listeners are listed for one certificate, because a very large number of
// listeners may share a certificate.
const maxListenersPerCertificate = 100

// certListener is a listener that serves a certificate.
type certListener struct {
	problems.Listener
	owner    record.Key
	sortRank int // 0 if the listener's Gateway or ListenerSet has a finding, otherwise 1
}

func compareCertListeners(a, b certListener) int {
	return cmp.Or(a.sortRank-b.sortRank, a.owner.Compare(b.owner), cmp.Compare(a.Name, b.Name))
}

// Certificate returns the certificate in a Secret, with the listeners that serve it. To find those listeners, it scans
// every listener that has a certificate.
func (s *Survey) Certificate(_ context.Context, secret api.Ref) (api.CertificateUse, error) {
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	out := api.CertificateUse{Findings: []api.Finding{}, Listeners: []api.CertificateListener{}, Unchecked: s.examine()}
	now := time.Now()
	s.recheckCertificateValidity(now)
	c, users := s.certificateAndListeners(secret)
	if len(users.values) == 0 {
		return out, nil
	}
	out.Certificate = &problems.Listener{Certificates: []problems.Certificate{c}}.DescribeCertificates(now)[0]
	out.NotBefore, out.MoreListeners = c.From.UTC(), users.omittedCount
	if f := c.FindingAt(now); f != nil {
		out.Findings = append(out.Findings, *f)
	}
	for _, u := range users.values {
		next := api.CertificateListener{Owner: u.Owner, Name: u.Name, Hostname: u.Hostname, Port: u.Port}
		for _, f := range append(u.Findings(u.Hostname, now), u.HostFindings(s.hostsWithoutCert.hostsOf(u.owner))...) {
			if f.Severity == api.SeverityError && (f.Subject == secret || f.Subject == u.Owner) {
				next.Problem = cmp.Or(next.Problem, f.Reason)
			}
			f.Message = truncateText(f.Message)
			if f.Subject == u.Owner {
				out.Findings = append(out.Findings, f)
			}
		}
		out.Listeners = append(out.Listeners, next)
	}
	return out, nil
}

// certificateAndListeners returns the certificate in a Secret, and up to maxListenersPerCertificate listeners that
// serve it. The caller holds s.examineMu.
func (s *Survey) certificateAndListeners(secret api.Ref) (c problems.Certificate, users topN[certListener]) {
	users = topN[certListener]{n: maxListenersPerCertificate, compare: compareCertListeners}
	inSecret := func(c problems.Certificate) bool {
		return c.Secret.Name == secret.Name && c.Secret.Namespace == secret.Namespace &&
			c.Secret.Cluster == secret.Cluster
	}
	for k, owner := range s.listenerOwners {
		for _, l := range owner.listeners {
			i := slices.IndexFunc(l.Certificates, inSecret)
			if i < 0 {
				continue
			}
			next := certListener{Listener: l, owner: k}
			if _, suspect := s.findingsByListenerOwner[k]; !suspect {
				next.sortRank = 1
			}
			c = l.Certificates[i]
			users.add(next)
		}
	}
	return c, users
}
