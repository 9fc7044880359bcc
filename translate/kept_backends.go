package translate

import (
	"slices"

	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// KeepBackends sets whether the committed backend records stay in use regardless of changes to their Services and
// policies. While keep is true, endpoints records change only when pods change. KeepBackends does nothing unless
// Config.Committed is set.
func (c *Compiler) KeepBackends(keep bool) Output {
	if keep == c.keepBackends || c.cfg.Committed == nil {
		return Output{}
	}
	c.keepBackends = keep
	dirty := map[record.Key]struct{}{}
	for k := range c.results {
		if k.Kind == record.KindEndpoints {
			dirty[k] = struct{}{}
		}
	}
	return c.compileAll(dirty)
}

// keptEndpoints is called instead of compileEndpoints while KeepBackends is on. ok is false if there are no committed
// endpoints.
func keptEndpoints(v *view, k record.Key) (_ compiled, ok bool) {
	var stored record.Endpoints
	if payload := v.c.cfg.Committed(k); payload == nil || record.Unmarshal(payload, &stored) != nil {
		return compiled{}, false
	}
	return codeOfBackend(k).keptEndpoints(v, k, stored)
}

// keptServiceEndpoints implements keptEndpoints for a Service.
func keptServiceEndpoints(v *view, k record.Key, stored record.Endpoints) (_ compiled, ok bool) {
	found := v.slices(k.Namespace, serviceOfKey(k))
	port, _, named := findPort(v, k)
	exists := named
	if !named {
		port, exists = portOfStoredEndpoints(stored, found)
	}
	if !exists || named && v.awaitsSlices(k.Namespace, serviceOfKey(k), port, found) {
		return compiled{value: stored}, true
	}
	pods := v.usableEndpoints(k, fact[serviceFact](v, "Service", k.Namespace, serviceOfKey(k)), found, port)
	// Keep the stored endpoints: the Service no longer names the port, so an empty list would lose the port number.
	if !named && !envoy.HasEndpoints(pods.Bytes) {
		return compiled{value: stored}, true
	}
	if pods.Problem == nil {
		pods.ClusterIP = stored.ClusterIP
	}
	return compiled{value: pods}, true
}

// portOfStoredEndpoints returns the EndpointSlice port whose number is the target port of the stored endpoints.
func portOfStoredEndpoints(stored record.Endpoints, all []*sliceFact) (_ servicePort, ok bool) {
	var assignment endpointv3.ClusterLoadAssignment
	if proto.Unmarshal(stored.Bytes, &assignment) != nil {
		return servicePort{}, false
	}
	var targets []int32
	for _, group := range assignment.GetEndpoints() {
		for _, e := range group.GetLbEndpoints() {
			//nolint:gosec // The number is that of a port.
			targets = append(targets, int32(e.GetEndpoint().GetAddress().GetSocketAddress().GetPortValue()))
		}
	}
	for _, s := range all {
		for _, p := range s.ports {
			if slices.Contains(targets, p.port) {
				return servicePort{name: p.name, protocol: p.protocol}, true
			}
		}
	}
	return servicePort{}, false
}
