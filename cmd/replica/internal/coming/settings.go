package coming

import (
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/record"
)

// hasSetting returns the function of a row for the objects that have a field of a TrafficPolicy switched on.
func hasSetting(field string) func(stored, record.Key, any) bool {
	return func(_ stored, _ record.Key, value any) bool {
		return slices.ContainsFunc(record.PoliciesIn(value), func(a record.Attached) bool {
			return slices.ContainsFunc(a.Settings, func(s record.Setting) bool {
				return s.Field == field && s.Enabled()
			})
		})
	}
}

// checksStream reports whether an object is a TLSRoute or TCPRoute with a backend whose health check is a request.
func checksStream(all stored, _ record.Key, value any) bool {
	r, ok := value.(*record.Route)
	if !ok || len(r.Rules) == 0 || r.Object.Kind == "UDPRoute" {
		return false
	}
	asks := func(s record.Setting) bool {
		var patch clusterv3.Cluster
		return s.Field == record.FieldHealthCheck && proto.Unmarshal(s.Cluster, &patch) == nil &&
			len(patch.HealthChecks) > 0 && patch.HealthChecks[0].GetTcpHealthCheck() == nil
	}
	return slices.ContainsFunc(r.Rules[0].Stream, func(share record.Share) bool {
		if share.Backend == nil {
			return false
		}
		versions, _ := all.versions(*share.Backend) // a record that cannot be read is not served either
		return len(versions) > 0 && slices.ContainsFunc(record.PoliciesIn(versions[0]), func(a record.Attached) bool {
			return slices.ContainsFunc(a.Settings, asks)
		})
	})
}

// limited returns the function of a row for the routes on which another setting limits a field today.
func limited(field string) func(stored, record.Key, any) bool {
	return func(all stored, k record.Key, _ any) bool { return all.assembled.Limits(k, field) }
}

// mayIgnoreUpgrades reports whether an object is a Gateway that serves HTTP or admits ListenerSets, and has no policy
// that allows an upgrade on all its listeners.
func mayIgnoreUpgrades(all stored, k record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	if !ok {
		return false
	}
	ofAll := slices.DeleteFunc(slices.Clone(g.Policies), func(a record.Attached) bool { return a.Section != "" })
	return !hasSetting("upgrades")(all, k, &record.Gateway{Policies: ofAll}) && mayServeHTTP(all, k, value)
}

// mayServeHTTP reports whether an object is a Gateway that serves HTTP or admits ListenerSets.
func mayServeHTTP(_ stored, _ record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	if !ok {
		return false
	}
	http := func(l record.Listener) bool { return strings.HasPrefix(l.Protocol, "HTTP") }
	return g.AllowedListeners != nil && g.AllowedListeners.From != "None" || slices.ContainsFunc(g.Listeners, http)
}

// recordsRequests reports whether an object is a Gateway that serves HTTP and may log or trace. The replicas' own
// setting decides for one without an access log of its own.
func recordsRequests(all stored, k record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	if !ok {
		return false
	}
	off := g.Infrastructure != nil && g.Infrastructure.AccessLog != nil && g.Infrastructure.AccessLog.Type == "Off"
	return (!off || g.Tracing != nil) && mayServeHTTP(all, k, value)
}
