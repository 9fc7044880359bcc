package assemble

import (
	"crypto/x509"
	"fmt"
	"slices"
	"sync"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// clients describes how a port validates client certificates.
type clients struct {
	*record.ClientValidation
	name   string // of the CA bundle in SDS
	bundle string // PEM of the CA certificates that were found
	index  uint64 // highest index of their records
	parts  map[string]string
	notes  []record.Problem // references that do not resolve; the others are served all the same

	parse sync.Once // Thousands of listeners may share a large bundle.
	last  *x509.Certificate
}

// requiresCertificate reports whether the listener refuses clients without a valid certificate.
func (l *listener) requiresCertificate() bool {
	return l.Protocol == protocolHTTPS && l.port.clients != nil && !l.port.clients.AllowInsecure
}

// lastToExpire returns the CA of the bundle that expires last, or nil if there is none.
func (c *clients) lastToExpire() *x509.Certificate {
	c.parse.Do(func() {
		if all := pemfile.Read([]byte(c.bundle)).Certificates; all != nil {
			c.last = slices.MaxFunc(all, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		}
	})
	return c.last
}

// validationOf returns what a Gateway says about the clients of a port, nil = nothing.
func validationOf(f *record.Frontend, port int32) *record.ClientValidation {
	if f == nil {
		return nil
	}
	if i := slices.IndexFunc(f.PerPort, func(p record.PortValidation) bool { return p.Port == port }); i >= 0 {
		return f.PerPort[i].Clients
	}
	return f.Default
}

// hasHTTPSOn reports whether one of the Gateway's own listeners has the protocol HTTPS on a port.
func (g *gateway) hasHTTPSOn(port int32) bool {
	return slices.ContainsFunc(g.record.Listeners,
		func(l record.Listener) bool { return l.Port == port && l.Protocol == protocolHTTPS })
}

// unvalidatedClients returns the problem of a TLS listener that terminates TLS on a port with client validation, which
// the Gateway API applies only to HTTPS. The problem is an error if a perPort entry can refer only to this listener,
// and otherwise a notice.
func (g *gateway) unvalidatedClients(l *listener) []record.Problem {
	v := validationOf(g.record.Frontend, l.Port)
	if v == nil || l.Protocol != protocolTLS || l.Passthrough {
		return nil
	}
	p := record.Limited(-1, "the listener asks for no client certificate, because tls.frontend applies only to "+
		"HTTPS: use the protocol HTTPS, let the backend check certificates with mode: Passthrough, or use a port "+
		"whose entry in tls.frontend.perPort has tls: {}")
	if v != g.record.Frontend.Default && l.set == nil && !g.hasHTTPSOn(l.Port) {
		p.Condition, p.Reason = string(gatewayv1.RouteConditionPartiallyInvalid), "ClientsNotValidated"
	}
	return []record.Problem{p}
}

// unusedValidations returns a notice for each perPort entry that applies to no listener. It returns none if the Gateway
// allows ListenerSets, which may add such a listener.
func (g *gateway) unusedValidations() (out []record.Problem) {
	if g.record.Frontend == nil || g.appliesToListenerSets(nil, "") {
		return nil
	}
	for _, p := range g.record.Frontend.PerPort {
		if p.Clients != nil && !g.hasHTTPSOn(p.Port) {
			out = append(out, record.Limited(-1, fmt.Sprintf("tls.frontend.perPort has no effect on port %d, which "+
				"has no HTTPS listener: correct the port, or remove the entry", p.Port)))
		}
	}
	return out
}

// clientsOf returns the client validation of a port, or nil if it has none.
func (s *State) clientsOf(g *gateway, port int32) *clients {
	v := validationOf(g.record.Frontend, port)
	if v == nil {
		return nil
	}
	out := &clients{ClientValidation: v, name: portName(g.fleet, port) + "/clients", notes: slices.Clone(v.Problems),
		parts: map[string]string{PartID(g.key): g.live.form}}
	for _, k := range v.Trust {
		e := s.entries[k].forFleet(g.fleet)
		t := liveAs[record.Trust](e)
		switch {
		case t == nil:
			out.notes = append(out.notes, unresolvedTrust(string(gatewayv1.ListenerReasonInvalidCACertificateRef),
				fmt.Sprintf("%s of %s does not exist; create it", k.Name, k.Namespace)))
		case t.Problem != nil:
			out.notes = append(out.notes,
				unresolvedTrust(t.Problem.Reason, t.Problem.Message).CausedBy(t.Problem.Code, t.Problem.Cause))
		default:
			out.bundle += string(t.PEM)
		}
		if e != nil && e.live.decoded != nil {
			out.index = max(out.index, e.live.Index)
			out.parts[PartID(k)] = e.live.form
		}
	}
	return out
}

func unresolvedTrust(reason, message string) record.Problem {
	return record.Problem{Condition: string(gatewayv1.ListenerConditionResolvedRefs), Reason: reason, Message: message,
		Rule: -1}
}

// obstacle returns why no client can be validated, in which case no HTTPS listener of the port is served; nil = some
// clients can be validated.
func (c *clients) obstacle() *record.Problem {
	for _, p := range c.notes {
		if p.Condition == string(gatewayv1.ListenerConditionAccepted) {
			return &p
		}
	}
	if c.bundle != "" {
		return nil
	}
	return &record.Problem{
		Condition: string(gatewayv1.ListenerConditionAccepted),
		Reason:    string(gatewayv1.ListenerReasonNoValidCACertificate), Rule: -1, Code: record.CodeUnresolvedRefs,
		Message: "none of the CA certificates in tls.frontend can be used, so the listener is not served" +
			frozen.SeeResolvedRefs,
	}
}

// resource returns the CA bundle as an SDS secret, so that a change of it drops no connection.
func (c *clients) resource(index uint64) (resource.Resource, error) {
	b, err := envoy.Marshal(envoy.TrustSecret(c.name, []byte(c.bundle), c.AllowInsecure))
	if err != nil {
		return resource.Resource{}, err
	}
	return resource.Resource{Type: resource.Secret, Name: c.name, Version: record.Hash(b), Bytes: [][]byte{b},
		Index: max(index, c.index), Parts: []map[string]string{c.parts}}, nil
}

// downstream returns what a filter chain requires of its clients, nil = nothing.
func (c *clients) downstream() *envoy.Clients {
	if c == nil {
		return nil
	}
	return &envoy.Clients{Trust: c.name, Optional: c.AllowInsecure}
}
