// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Some fields of a Service ask for behavior that proxies do not implement. A route may work only because they are
// ignored, as when a port says HTTPS and its server speaks plaintext. So they change no traffic, and the route gets a
// notice.

// ignoredFields returns the fields of a backend's Service that have no effect. Those of an import come from the first
// exporting cluster that has any.
func (s *State) ignoredFields(k record.Key, b *record.Backend) backendref.IgnoredFields {
	if b.Import == nil {
		return b.Ignored
	}
	for _, m := range s.members(k, b.Import) {
		if of := liveAs[record.Backend](s.entries[m.Key]); of != nil && of.Ignored != (backendref.IgnoredFields{}) {
			return of.Ignored
		}
	}
	return backendref.IgnoredFields{}
}

// serviceNotices returns a notice for each field of the route's Services that has no effect.
func (m routeOnGateway) serviceNotices() (out []record.Problem) {
	for _, b := range m.backends {
		if b.ignored == (backendref.IgnoredFields{}) {
			continue
		}
		add := func(field, value, effect string) {
			p := record.Limited(-1, fmt.Sprintf("%s %s of %s has no effect, %s", field, value, describe(b.key), effect))
			p.Cause = backendCause(b.key, "")
			out = append(out, p)
		}
		name, _ := backendref.Parse(b.key.Name)
		isStream := name.Consumer == backendref.ConsumerTCP || name.Consumer == backendref.ConsumerUDP
		if cure := appProtocolCure(b.ignored, name.Consumer == backendref.ConsumerH2); cure != "" && !isStream {
			add("appProtocol", b.ignored.AppProtocol, cure)
		}
		if b.usesClusterIP() { // Then kube-proxy applies the other fields.
			continue
		}
		if b.ignored.NodeLocal && b.Import == nil {
			add("internalTrafficPolicy", "Local", "because proxies connect to the pods of all nodes: set the Service's "+
				"trafficDistribution to PreferSameNode")
		}
		switch {
		case !b.ignored.Affinity || name.Mirror || name.Role != "" || name.Consumer == backendref.ConsumerUDP:
			// Mirrors and servers have no clients of their own, and the datagrams of a client stay with one pod.
		case isStream && b.Import == nil:
			add("sessionAffinity", "ClientIP", "because proxies choose a pod for each connection: remove it, or give the "+
				"Service a TrafficPolicy with sendTo: ClusterIP, which keeps each proxy on one pod")
		case isStream:
			add("sessionAffinity", "ClientIP", "because proxies choose a pod for each connection: remove it")
		case b.hashBalancingPolicy == nil && !m.keepsSessions(b):
			add("sessionAffinity", "ClientIP", "because proxies choose a pod for each request: give the route a "+
				"TrafficPolicy with loadBalancing: {type: ConsistentHash, by: {type: Address}}")
		}
	}
	return out
}

// keepsSessions reports whether every rule that forwards to a backend has session persistence.
func (m routeOnGateway) keepsSessions(b routeBackend) bool {
	for rule, matches := range m.matches {
		for i := 0; i < len(matches) && !m.configures(rule, envoy.SessionFilter); i++ {
			if slices.Contains(envoy.Destinations(matches[i].Route().GetRoute()), b.Name) {
				return false
			}
		}
	}
	return true
}

// appProtocolCure says which protocol proxies use for a port whose appProtocol they ignore, and how to change that. It
// returns "" if that protocol is what the value means. GKE reads HTTP2 as HTTP/2 over TLS, and Istio reads http2 as
// plaintext.
func appProtocolCure(f backendref.IgnoredFields, isGRPC bool) string {
	var meansHTTP2, meansTLS bool
	switch strings.TrimPrefix(strings.ToLower(f.AppProtocol), "kubernetes.io/") {
	case "", "http", "http1", "http11", "ws", "grpc-web", "tcp":
		return ""
	case "https", "wss", "tls":
		meansTLS = true
	case "http2", "h2", "h2c", "grpc":
		meansHTTP2 = true
	default:
		meansHTTP2, meansTLS = true, true
	}
	spoken, declared := "HTTP/1.1", "http"
	var cures []string
	if isGRPC {
		spoken, declared = "HTTP/2", "kubernetes.io/h2c"
	} else if meansHTTP2 {
		cures = append(cures, "for HTTP/2, set it to kubernetes.io/h2c")
	}
	if !f.HasTLS && (meansTLS || cures != nil) {
		spoken, cures = spoken+" without TLS", append(cures, "for TLS, create a BackendTLSPolicy")
	}
	if cures == nil {
		return ""
	}
	return fmt.Sprintf("so proxies speak %s: %s; if the server speaks %[1]s, set it to %[3]s", spoken,
		strings.Join(cures, "; "), declared)
}
