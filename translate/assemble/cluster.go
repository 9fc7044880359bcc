// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"errors"
	"maps"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// clusterDraft collects the description of an Envoy cluster, and the records and secrets that its resource depends on.
type clusterDraft struct {
	upstream.Cluster
	resource resource.Resource
	err      error // unexpected, because the compiler has checked everything that could fail
}

// newDraft returns the draft of a cluster that is built from a record.
func newDraft(u upstream.Cluster, from record.Key, l live) clusterDraft {
	return clusterDraft{Cluster: u, resource: resource.Resource{Type: resource.Cluster, Name: u.Name, Index: l.Index,
		Parts: []map[string]string{{PartID(from): l.form}}}}
}

// backendDraft describes the cluster of an HTTP backend as a Gateway uses it.
func (s *State) backendDraft(name string, e *entry, g *gateway) clusterDraft {
	b := liveAs[record.Backend](e)
	parsed, _ := backendref.Parse(e.key.Name)
	d := newDraft(upstream.Cluster{Name: name, Role: upstream.RoleOf(parsed), Stored: b.Bytes}, e.key, e.live)
	if b.Import != nil {
		d.Path, d.Protocol = upstream.Import, s.importedProtocol(e.key, b.Import)
		d.WebSockets = b.WebSockets && d.Role == upstream.Route && g.applies(format.ProbedWebSockets)
		s.addMembers(&d, e.key, b.Import, g)
	} else if b.TLS != nil {
		d.TLS = d.socket(g.tlsTo(b.TLS))
	}
	g.addSettings(&d, e.key, b)
	return d
}

// dependOn notes that the cluster is also built from another record.
func (d *clusterDraft) dependOn(e *entry) {
	d.resource.Index, d.resource.Parts[0][PartID(e.key)] = max(d.resource.Index, e.live.Index), e.live.form
}

// socket returns the transport socket for a TLS configuration, and notes the secrets that the socket uses.
func (d *clusterDraft) socket(tls envoy.BackendTLS) *corev3.TransportSocket {
	for _, name := range []string{tls.Client, tls.TrustName} {
		if name != "" && !slices.Contains(d.resource.Uses, name) {
			d.resource.Uses = append(d.resource.Uses, name)
		}
	}
	out, err := envoy.UpstreamTLS(tls)
	d.err = errors.Join(d.err, err)
	return out
}

// settings decodes the patches of settings.
func (d *clusterDraft) settings(patches ...[]byte) upstream.Settings {
	out, err := upstream.DecodeSettings(patches...)
	d.err = errors.Join(d.err, err)
	return out
}

// include embeds the endpoints in the cluster, because Envoy does not resolve DNS names that it receives by EDS.
func (d *clusterDraft) include(endpoints resource.Resource) {
	d.Assignment, d.resource.After = slices.Concat(endpoints.Bytes...), endpoints.After
	d.resource.Index = max(d.resource.Index, endpoints.Index)
	maps.Copy(d.resource.Parts[0], endpoints.Parts[0])
}

// build returns the resource of the cluster, followed by the given resources. It returns nil if building fails.
func (d *clusterDraft) build(more ...resource.Resource) []resource.Resource {
	b, err := envoy.BuildCluster(d.Cluster)
	if err != nil || d.err != nil {
		return nil
	}
	d.resource.Bytes, d.resource.Version = [][]byte{b}, record.Hash(b)
	return append([]resource.Resource{d.resource}, more...)
}

// clientFor returns the SDS name of the client certificate that is presented to a backend, "" = none.
func (g *gateway) clientFor(t *record.BackendTLS) string {
	if t.Own || t.Unverified { // the Gateway presents no certificate to an unverified peer
		return t.Client
	}
	return g.client
}

// tlsTo returns how the Gateway's proxies speak TLS with a backend.
func (g *gateway) tlsTo(t *record.BackendTLS) envoy.BackendTLS {
	out := envoy.BackendTLS{ServerName: t.ServerName, Trust: t.Trust, Protocols: t.Protocols, Client: g.clientFor(t),
		Unverified: t.Unverified, Wildcards: g.applies(format.EverydayTraffic)}
	for _, n := range t.Names {
		out.Names = append(out.Names, envoy.SubjectName(n))
	}
	return out
}
