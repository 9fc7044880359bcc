package assemble

import (
	"bytes"
	"maps"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// The record of a backend lists the TrafficPolicies of its Service and its route. Those of the Gateway are known only
// here, so all are applied to the cluster here.

// patches maps the backend fields of TrafficPolicies to their patches: see envoy.Tune.
type patches map[string][]byte

func (p patches) sorted() (out [][]byte) {
	for _, field := range slices.Sorted(maps.Keys(p)) {
		out = append(out, p[field])
	}
	return out
}

// patchesFor returns the most specific setting of each field for a backend, and reports whether one is the Gateway's.
// A stream does not get the Gateway's health check, whose protocol it is unlikely to speak.
func (g *gateway) patchesFor(k record.Key, b *record.Backend, stream bool) (out patches, inherits bool) {
	if len(g.record.Policies)+len(b.Policies) == 0 {
		return nil, false
	}
	out = patches{}
	for _, a := range b.Policies {
		for _, s := range a.Settings {
			out[s.Field] = s.Cluster
		}
	}
	for _, a := range g.record.Policies {
		for _, s := range a.Settings {
			_, own := out[s.Field]
			if !own && len(s.Cluster) > 0 && k.Takes(s.Field) && !(stream && s.Field == record.FieldHealthCheck) {
				out[s.Field], inherits = s.Cluster, true
			}
		}
	}
	maps.DeleteFunc(out, func(_ string, patch []byte) bool { return len(patch) == 0 })
	return out, inherits
}

// tuned returns the cluster of a backend with the settings of its TrafficPolicies.
func (g *gateway) tuned(r resource.Resource, k record.Key, b *record.Backend) (resource.Resource, bool) {
	all, inherits := g.patchesFor(k, b, false)
	if len(all) == 0 {
		return r, true
	}
	made, err := envoy.TuneBytes(slices.Concat(r.Bytes...), checkedHost(k, b), all.sorted())
	r.Bytes, r.Version = [][]byte{made}, record.Hash(made)
	if inherits {
		r.Index, r.Parts = max(r.Index, g.live.Index), slices.Concat(r.Parts, g.parts)
	}
	return r, err == nil
}

// checkedHost returns the Host header of health checks. Envoy's default is the cluster's name, which is no hostname.
func checkedHost(k record.Key, b *record.Backend) string {
	if b.TLS != nil {
		return b.TLS.ServerName
	}
	_, name := k.BackendObject()
	return name + "." + k.Namespace
}

// tune applies TrafficPolicies to the stream's cluster, and records in the resource what they came from. All backends
// share that cluster, so it gets the settings in which they agree. Only the PROXY protocol is set for each.
func (st *stream) tune(c *clusterv3.Cluster, g *gateway, s *State, out *resource.Resource) error {
	var common patches
	host := ""
	for _, k := range st.parts() {
		e := s.entries[k].forFleet(g.fleet)
		b := liveAs[record.Backend](e)
		if b == nil || !st.sendsTo(s, k) {
			continue
		}
		own, _ := g.patchesFor(k, b, true)
		if len(b.Policies) > 0 {
			out.Index, out.Parts[0][PartID(k)] = max(out.Index, e.live.Index), e.live.form
		}
		if err := envoy.StreamProxy(c, record.ClusterName(k), own[record.FieldProxyProtocol]); err != nil {
			return err
		}
		if host == "" {
			common, host = own, checkedHost(k, b)
		}
		maps.DeleteFunc(common, func(field string, patch []byte) bool { return !bytes.Equal(patch, own[field]) })
	}
	if delete(common, record.FieldProxyProtocol); len(common) == 0 {
		return nil
	}
	refused := func(share record.Share) bool { return share.Backend == nil || !st.sendsTo(s, *share.Backend) }
	if slices.ContainsFunc(st.winner().shares(), refused) { // Envoy would give that share to the other backends
		delete(common, record.FieldHealthCheck)
		delete(common, record.FieldOutliers)
	}
	return envoy.Tune(c, host, common.sorted())
}
