package assemble

import (
	"bytes"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The record of a backend lists the TrafficPolicies of its Service and its route, but the Gateway's TrafficPolicies are
// known only to this package. So this file, and not the compiler, applies the policies from all three sources to the
// backend's Envoy cluster.

// clusterPatches maps the names of a TrafficPolicy's backend fields to the Envoy cluster patches that implement them:
// see upstream.DecodeSettings.
type clusterPatches map[string][]byte

// chosenSetting is the setting that applies for one TrafficPolicy field: the one from the most specific policy that
// sets the field.
type chosenSetting struct {
	*record.Setting
	policy      record.Object
	fromGateway bool // the setting comes from the Gateway
}

// chosenSettings returns the most specific setting of each field for a backend. An L4 backend does not get the
// Gateway's health check, because it is unlikely to speak that check's protocol.
func (g *gateway) chosenSettings(k record.Key, b *record.Backend, stream bool) (out []chosenSetting) {
	choose := func(a *record.Attached, inherited bool) {
		for i := range a.Settings {
			s := &a.Settings[i]
			if inherited && (len(s.Cluster) == 0 || !k.Takes(s.Field) || fixedForPicker(k, s.Field) ||
				stream && s.Field == record.FieldHealthCheck) {
				continue
			}
			if !slices.ContainsFunc(out, func(c chosenSetting) bool { return c.Field == s.Field }) {
				out = append(out, chosenSetting{s, a.Policy, inherited})
			}
		}
	}
	for i := range slices.Backward(b.Policies) {
		choose(&b.Policies[i], false)
	}
	for i := range g.record.Policies {
		choose(&g.record.Policies[i], true)
	}
	return out
}

// patchesFor returns the patches that a backend gets, and reports whether any patch comes from the Gateway.
func (g *gateway) patchesFor(k record.Key, b *record.Backend, stream bool) (out clusterPatches, inherits bool) {
	for _, c := range g.chosenSettings(k, b, stream) {
		if len(c.Cluster) == 0 || g.withholdsSetting(k, b.Strict, c.Setting) {
			continue
		}
		if out == nil {
			out = clusterPatches{}
		}
		out[c.Field], inherits = c.Cluster, inherits || c.fromGateway
	}
	return out, inherits
}

// addSettings adds the settings of a backend's TrafficPolicies to the draft of its cluster.
func (g *gateway) addSettings(d *clusterDraft, k record.Key, b *record.Backend) {
	ofPolicies, inherits := g.patchesFor(k, b, false)
	all := slices.Collect(maps.Values(ofPolicies))
	if b.JoinsLines {
		all = append(all, envoy.WithJoinedLines)
	} else if b.Strict {
		all = append(all, envoy.WithoutHopHeaders)
	}
	d.Settings, d.OwnRetry = d.settings(all...), g.replacesRetry(k)
	if d.Settings.Check != nil {
		d.CheckHost = healthCheckHost(k, b)
	}
	if inherits || d.OwnRetry {
		d.resource.Index = max(d.resource.Index, g.live.Index)
		d.resource.Parts = slices.Concat(d.resource.Parts, g.parts)
	}
}

// replacesRetry reports whether the Gateway's TrafficPolicy gives a retry policy to all routes that lead to a backend.
// Envoy would prefer the default retry policy of the backend's cluster.
func (g *gateway) replacesRetry(k record.Key) bool {
	if g.inherited == nil || !g.inherited.passed.defaults.HasRetry() || g.serverRoleOf(k) != "" {
		return false
	}
	name, _ := backendref.Parse(k.Name)
	return name.Consumer != backendref.ConsumerOwnRetry && !name.Mirror
}

// healthCheckHost returns the Host header of health checks. Envoy's default is the cluster's name, which is not a
// hostname.
func healthCheckHost(k record.Key, b *record.Backend) string {
	if b.TLS != nil && b.TLS.ServerName != "" {
		return b.TLS.ServerName
	}
	_, name := k.BackendObject()
	return name + "." + k.Namespace
}

// addSettings adds the settings of TrafficPolicies to the draft of the stream's cluster. All backends of the stream
// share the cluster, so the cluster gets only the settings on which they agree. Only the PROXY protocol is set per
// backend.
func (st *stream) addSettings(d *clusterDraft, g *gateway, s *State) {
	var common clusterPatches
	d.CheckTLS = g.applies(format.ChecksOverTLS)
	for _, k := range st.parts() {
		e := s.entries[k].forFleet(g.fleet)
		b := liveAs[record.Backend](e)
		if b == nil {
			continue
		}
		d.OwnEjection = d.OwnEjection || slices.ContainsFunc(g.chosenSettings(k, b, true), func(c chosenSetting) bool {
			return c.Field == record.FieldOutliers
		})
		if !st.sendsTo(s, k) {
			continue
		}
		own, _ := g.patchesFor(k, b, true)
		if len(b.Policies) > 0 {
			d.dependOn(e)
		}
		if patch := own[record.FieldProxyProtocol]; patch != nil {
			d.Members = append(d.Members, upstream.Member{Name: record.ClusterName(k), Proxy: d.settings(patch).Proxy})
		}
		d.CheckTLS = d.CheckTLS && st.backendTerminatesTLS(b)
		if d.CheckHost == "" {
			common, d.CheckHost = own, healthCheckHost(k, b)
		}
		maps.DeleteFunc(common, func(field string, patch []byte) bool { return !bytes.Equal(patch, own[field]) })
	}
	refused := func(share record.Share) bool { return share.Backend == nil || !st.sendsTo(s, *share.Backend) }
	// If a backend is invalid, turn off health checks and outlier detection. That backend's share of the connections
	// must be rejected, and with either setting Envoy would send the share to the other backends instead.
	if len(common) > 0 && slices.ContainsFunc(st.winner().shares(), refused) {
		delete(common, record.FieldHealthCheck)
		delete(common, record.FieldOutliers)
	}
	d.Settings = d.settings(slices.Collect(maps.Values(common))...)
}

// backendTerminatesTLS reports whether a backend is known to terminate the TLS connections of the stream's clients.
func (st *stream) backendTerminatesTLS(b *record.Backend) bool {
	if st.listener.terminates() || b.TLS != nil && b.TLS.Own {
		return false
	}
	return st.listener.passes() || b.TLS != nil || b.ExpectsTLS
}
