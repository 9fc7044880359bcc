package assemble

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Infrastructure describes how to run the fleet of a Gateway.
type Infrastructure struct {
	Object record.Object
	Class  string
	Ports  []Port
	Closed []Port // those of Ports that have no served listener
	Asked  record.Infrastructure
	// Conflicted lists the ports in Closed that have a conflicted listener, and no valid one.
	Conflicted []Port
}

// Port is a port that the fleet listens on.
type Port struct {
	Number int32
	UDP    bool
}

// Infrastructure returns how to run the fleet of a managed Gateway, and false if there is no such Gateway. Listeners
// that are not served count too: one may be served as soon as its certificate exists, and should not have to wait for a
// load balancer then.
func (s *State) Infrastructure(k record.Key) (Infrastructure, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	f := s.fleets[k]
	if f == nil || f.gateway == nil {
		return Infrastructure{}, false
	}
	g := f.gateway
	out := Infrastructure{Object: g.record.Object, Class: g.record.Class}
	if i := g.record.Infrastructure; i != nil {
		out.Asked = *i
	}
	if newest, ok := s.entries[k].cur.value.(*record.Gateway); ok && newest != g.record {
		i := cmp.Or(newest.Infrastructure, &record.Infrastructure{})
		if restrictionsOf(i) != restrictionsOf(&out.Asked) {
			out.Asked.Parameters, out.Asked.Invalid = i.Parameters, i.Invalid
		}
	}
	seen := map[*port]bool{}
	for l := range g.all() {
		if len(out.Ports) == len(g.ports) {
			break
		}
		if seen[l.port] {
			continue
		}
		seen[l.port] = true
		p := Port{Number: l.Port, UDP: l.port.udp}
		if out.Ports = append(out.Ports, p); !l.port.served() {
			out.Closed = append(out.Closed, p)
			if l.port.isConflicted() {
				out.Conflicted = append(out.Conflicted, p)
			}
		}
	}
	return g.withHTTP3(out), true
}

// isConflicted reports whether a port has a conflicted listener, and no valid one.
func (p *port) isConflicted() (conflicted bool) {
	for _, listeners := range p.byHost {
		for _, l := range listeners {
			if l.valid() {
				return false
			}
			conflicted = conflicted || l.conflict != nil
		}
	}
	return conflicted
}

// restrictionsOf returns the source ranges of a fleet and the privileges that it has been granted, in a form that can
// be compared. They come from the newest version of a Gateway, even while its proxies run an earlier one.
func restrictionsOf(i *record.Infrastructure) string {
	var spec struct {
		Service struct{ LoadBalancerSourceRanges, NodePorts json.RawMessage }
		Pod     struct{ HostPorts, ServiceAccountName json.RawMessage }
	}
	_ = json.Unmarshal([]byte(i.Parameters), &spec) // Without parameters, there are none.
	return fmt.Sprintf("%q", spec)
}

// requested returns the addresses that a Gateway requests.
func (g *gateway) requested() []record.Address {
	if i := g.record.Infrastructure; i != nil {
		return i.Addresses
	}
	return nil
}

// accessLog returns the access log settings of the fleet, or else those of the installation.
func (g *gateway) accessLog(c Config) envoy.AccessLog {
	out := g.chosenLog(c)
	out.HidesQueries = g.applies(format.UnloggedQueries)
	out.NamesRefusals = g.applies(format.NamedRefusals)
	return out
}

func (g *gateway) chosenLog(c Config) envoy.AccessLog {
	var own *record.AccessLog
	if i := g.record.Infrastructure; i != nil {
		own = i.AccessLog
	}
	if own == nil {
		return envoy.AccessLog{Path: c.AccessLog}
	}
	switch own.Type {
	case "Text":
		return envoy.AccessLog{Path: envoy.Stdout, Format: own.Format}
	case "JSON":
		return envoy.AccessLog{Path: envoy.Stdout, JSON: true, Fields: own.Fields}
	case "OTLP":
		return envoy.AccessLog{Collector: true, Fields: own.Fields}
	}
	return envoy.AccessLog{}
}

// edge returns the settings for the proxies between the clients and the fleet.
func (g *gateway) edge() envoy.Edge {
	i := g.record.Infrastructure
	if i == nil || i.Edge == nil {
		return envoy.Edge{}
	}
	e := i.Edge
	return envoy.Edge{
		TrustedHops:    e.TrustedHops,
		TrustedRanges:  e.TrustedRanges,
		AddressHeader:  e.AddressHeader,
		ProxyProtocol:  envoy.ProxyProtocol(e.ProxyProtocol),
		EscapedSlashes: e.EscapedSlashes,
		KeepSlashes:    e.KeepSlashes,
		Underscores:    e.Underscores,
		OnlyAddress:    e.OnlyAddress,
		SetForwarded:   e.SetForwarded,
		KeepRequestID:  e.KeepRequestID,
		AnswerExpect:   e.AnswerExpect,

		TLS:                (*envoy.TLS)(e.TLS),
		ForwardCertificate: (*envoy.ForwardCertificate)(e.ForwardCertificate),
		Timeouts:           (*envoy.ClientTimeouts)(e.Timeouts),
		Keepalive:          (*envoy.ClientKeepalive)(e.Keepalive),
	}
}
