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

// maxUsers bounds the listeners on the page of a certificate: all tenants may share one.
const maxUsers = 100

// user is a listener that serves a certificate.
type user struct {
	problems.Listener
	owner record.Key
	fine  int // 0 = its owner has a finding, 1 = it has none
}

func compareUsers(a, b user) int {
	return cmp.Or(a.fine-b.fine, a.owner.Compare(b.owner), cmp.Compare(a.Name, b.Name))
}

// Certificate returns the certificate in a Secret, with the listeners that serve it. It reads all listeners that have
// certificates.
func (s *Survey) Certificate(_ context.Context, secret api.Ref) (api.CertificateUse, error) {
	s.examining.Lock()
	defer s.examining.Unlock()
	out := api.CertificateUse{Findings: []api.Finding{}, Listeners: []api.CertificateListener{}, Unchecked: s.examine()}
	now := time.Now()
	s.passTime(now)
	c, users := s.usersOf(secret)
	if len(users.values) == 0 {
		return out, nil
	}
	out.Certificate = &problems.Listener{Certificates: []problems.Certificate{c}}.Describe(now)[0]
	out.NotBefore, out.MoreListeners = c.From.UTC(), users.more
	if f := c.At(now); f != nil {
		out.Findings = append(out.Findings, *f)
	}
	for _, u := range users.values {
		next := api.CertificateListener{Owner: u.Owner, Name: u.Name, Hostname: u.Hostname, Port: u.Port}
		for _, f := range append(u.Findings(u.Hostname, now), u.OfHosts(s.omitted.of(u.owner))...) {
			if f.Severity == api.SeverityError && (f.Subject == secret || f.Subject == u.Owner) {
				next.Problem = cmp.Or(next.Problem, f.Reason)
			}
			f.Message = clip(f.Message)
			if f.Subject == u.Owner {
				out.Findings = append(out.Findings, f)
			}
		}
		out.Listeners = append(out.Listeners, next)
	}
	return out, nil
}

// usersOf returns the certificate in a Secret and its first listeners. The caller holds s.examining.
func (s *Survey) usersOf(secret api.Ref) (c problems.Certificate, users first[user]) {
	users = first[user]{n: maxUsers, compare: compareUsers}
	inSecret := func(c problems.Certificate) bool {
		return c.Secret.Name == secret.Name && c.Secret.Namespace == secret.Namespace &&
			c.Secret.Cluster == secret.Cluster
	}
	for k, owner := range s.listening {
		for _, l := range owner.listeners {
			i := slices.IndexFunc(l.Certificates, inSecret)
			if i < 0 {
				continue
			}
			next := user{Listener: l, owner: k}
			if _, suspect := s.suspect[k]; !suspect {
				next.fine = 1
			}
			c = l.Certificates[i]
			users.add(next)
		}
	}
	return c, users
}
