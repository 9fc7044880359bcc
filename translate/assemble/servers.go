package assemble

import (
	"fmt"
	"maps"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Envoy's own requests to a server have no client's connection. Some settings of a cluster read that connection
// without a check, which ends the process. A server therefore gets only the settings that this file allows.

// server describes how Envoy calls a backend by itself.
type server struct {
	forward bool // calls go through the asker, whose connections have no IP address
	strict  bool // see record.Backend.Strict
}

// serverSettings has the backend fields of a TrafficPolicy that are known to work for servers, each with a test of its
// patch. Add a field once TestPairs has called every kind of server with it.
var serverSettings = map[string]func(server, []byte) bool{
	record.FieldConnectTimeout: anyPatch,
	record.FieldIdleTimeout:    anyPatch,
	record.FieldKeepalive:      anyPatch,
	record.FieldHealthCheck:    anyPatch,
	record.FieldOutliers:       anyPatch,
	record.FieldCircuitBreaker: anyPatch,
	record.FieldLoadBalancing: func(s server, patch []byte) bool {
		// The asker survives such a hash, but gives all clients the same cookie and the same endpoint.
		return envoy.BalancesByRequest(patch) || s.forward && !s.strict
	},
	record.FieldProxyProtocol: func(s server, _ []byte) bool {
		return !s.forward // without an address, Envoy sends no header of version 2, and dies of version 1
	},
}

func anyPatch(server, []byte) bool { return true }

// roleOf returns the role of a backend, "" = it is no server. The collector's name has none, because it is a part of
// the listeners, and a new name would close their connections.
func (g *gateway) roleOf(k record.Key) record.Role {
	if t := g.record.Tracing; t != nil && t.Collector == k {
		return record.RoleServer
	}
	return k.Role()
}

// withholds reports whether a backend is a server that must not get a setting.
func (g *gateway) withholds(k record.Key, strict bool, s *record.Setting) bool {
	role := g.roleOf(k)
	if role == "" || len(s.Cluster) == 0 {
		return false
	}
	works := serverSettings[s.Field]
	return works == nil || !works(server{forward: role == record.RoleForward, strict: strict}, s.Cluster)
}

// serverSetting is a setting that is chosen for a server.
type serverSetting struct {
	*record.Setting
	server record.Key
	strict bool
}

// settingsOfServers returns the settings of a policy that are chosen for the servers of a fleet.
func (s *State) settingsOfServers(f *fleet, policy record.Object, uses []use) (out []serverSetting) {
	if policy.Kind != record.TrafficPolicy {
		return nil
	}
	for _, k := range f.serversAmong(uses) {
		b := liveAs[record.Backend](s.entries[k].forFleet(f.name))
		if b == nil {
			continue
		}
		for _, c := range f.gateway.chosenSettings(k, b, false) {
			if c.policy == policy {
				out = append(out, serverSetting{c.Setting, k, b.Strict})
			}
		}
	}
	return out
}

// withheldSettings returns a problem for each field of a policy that a server of a fleet does not get.
func (s *State) withheldSettings(f *fleet, policy record.Object, uses []use) (out []record.Problem) {
	said := map[string]bool{}
	for _, c := range s.settingsOfServers(f, policy, uses) {
		if said[c.Field] || !f.gateway.withholds(c.server, c.strict, c.Setting) {
			continue
		}
		said[c.Field] = true
		out = append(out, record.Problem{Condition: string(gatewayv1.RouteConditionPartiallyInvalid),
			Reason: string(gatewayv1.RouteReasonUnsupportedValue), Rule: -1, Code: record.CodeSettingWithheld, Field: c.Field,
			Message: fmt.Sprintf("%s (%s): no effect on the proxies' own requests to %s, which have no client's "+
				"connection: set another value for that server", c.Field, c.Value, nameOf(c.server))})
	}
	return out
}

// WithheldOnceStrict reports whether a record is a policy with a setting that a server loses with
// record.Backend.Strict.
//
// It serves only the preview of one upgrade, and stays because a release has exported it. Do not build on it.
func (s *State) WithheldOnceStrict(k record.Key) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if k.Kind != record.KindPolicy {
		return false
	}
	p := liveAs[record.Policy](s.entries[k])
	if p == nil {
		return false
	}
	for _, u := range s.usesOf(k, p) {
		for _, key := range s.serving(u.key) {
			f := s.fleets[key]
			if slices.ContainsFunc(s.settingsOfServers(f, p.Object, []use{u}), func(c serverSetting) bool {
				return !f.gateway.withholds(c.server, c.strict, c.Setting) && f.gateway.withholds(c.server, true,
					c.Setting)
			}) {
				return true
			}
		}
	}
	return false
}

// serversAmong returns the servers of a fleet that a policy with some uses can reach, sorted.
func (f *fleet) serversAmong(uses []use) (out []record.Key) {
	for _, u := range uses {
		if u.key == f.key {
			return slices.SortedFunc(maps.Keys(f.servers), record.Key.Compare)
		}
		if _, ok := f.servers[u.key]; ok {
			out = append(out, u.key)
		}
	}
	return out
}
