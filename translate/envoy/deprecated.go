// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"errors"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// These steps of building a cluster remain because earlier releases exported them. Fleetgate no longer calls them.

// Cluster returns the cluster of a backend whose endpoints come by EDS under the same name. retry may be nil.
//
// Deprecated: BuildCluster builds whole clusters.
func Cluster(name string, protocol Protocol, retry *routev3.RetryPolicy) (*clusterv3.Cluster, error) {
	c := edsCluster(name, clusterv3.Cluster_LEAST_REQUEST)
	return c, setOptions(c, httpOptions(upstream.Protocol(protocol), retry))
}

// HostCluster is like Cluster, for an external backend whose hostname the proxies resolve.
//
// Deprecated: BuildCluster builds whole clusters.
func HostCluster(name, hostname string, port uint32, protocol Protocol,
	retry *routev3.RetryPolicy) (*clusterv3.Cluster, error) {
	c, err := Cluster(name, protocol, retry)
	resolveByDNS(c)
	c.LoadAssignment = LoadAssignment(name, []Endpoint{HostEndpoint(hostname, port)})
	return c, err
}

// ImportCluster returns the cluster of a ServiceImport, without its protocol (see ClusterProtocol).
//
// Deprecated: BuildCluster builds whole clusters.
func ImportCluster(name string) *clusterv3.Cluster {
	u := upstream.Cluster{Name: name, Path: upstream.Import, Protocol: upstream.Pending, Level: format.Oldest}
	return newCluster(&u).Cluster
}

// ExportCluster returns the cluster through which an east-west Gateway reaches the pods of an exported Service.
//
// Deprecated: BuildCluster builds whole clusters.
func ExportCluster(name string) (*clusterv3.Cluster, error) {
	return clusterMessage(upstream.Cluster{Name: name, Path: upstream.EastWest, Protocol: upstream.AsClient})
}

// FirewallCluster returns the cluster of a global policy's firewall.
//
// Deprecated: BuildCluster builds whole clusters.
func FirewallCluster(name string, at []Endpoint) (*clusterv3.Cluster, error) {
	return clusterMessage(upstream.Cluster{Name: name, Role: upstream.GlobalFirewall, Protocol: upstream.HTTP2,
		Hostnames: LoadAssignment(name, at)})
}

// ForMirror changes the cluster of an HTTP backend into a cluster that receives only mirrored requests.
//
// Deprecated: BuildCluster builds whole clusters.
func ForMirror(c *clusterv3.Cluster, protocol Protocol) error {
	c.ConnectTimeout = durationpb.New(upstream.Hasty)
	return setOptions(c, limitMirror(c, upstream.Protocol(protocol)))
}

// AllowTiers lowers the panic threshold of an ImportCluster, so that it can have several priorities.
//
// Deprecated: BuildCluster builds whole clusters.
func AllowTiers(c *clusterv3.Cluster) { avoidUnhealthyEndpoints(c) }

// Tune applies the patches of different settings to a cluster whose TLS is already configured. host is the Host header
// for health checks, unless the check or the cluster has its own hostname.
//
// Deprecated: Without a description, Tune must guess from the outlier detection how the cluster detects dead pods.
func Tune(c *clusterv3.Cluster, host string, patches [][]byte) error {
	settings, badPatch := upstream.DecodeSettings(patches...)
	m, err := upstream.Unpack(c)
	if err = errors.Join(err, badPatch); err != nil {
		return err
	}
	u, row := upstream.Cluster{CheckHost: host, Settings: settings}, upstream.Row{}
	u.Adopt(m)
	if c.GetOutlierDetection().GetConsecutiveLocalOriginFailure() != nil {
		row = upstream.Row{Signs: upstream.Refusals, Hashed: upstream.Probe}
	} else if c.GetOutlierDetection().GetFailurePercentageThreshold() != nil {
		row.Signs = upstream.Silence
	}
	unbinds := false
	for _, patch := range patches { // These two fields of a patch remove the cluster's own.
		p, _ := upstream.Decode(patch) // DecodeSettings has reported any error.
		u.OwnRetry = u.OwnRetry || p.HTTP.GetRetryPolicy() != nil
		unbinds = p.UpstreamBindConfig != nil || unbinds && p.UpstreamConnectionOptions == nil
	}
	err = complete(&m, &u, row)
	if unbinds {
		c.UpstreamBindConfig = nil
	}
	return err
}

// TuneBytes is like Tune, for a marshalled cluster.
//
// Deprecated: See Tune.
func TuneBytes(cluster []byte, host string, patches [][]byte) ([]byte, error) {
	m, err := upstream.Decode(cluster)
	if err == nil {
		err = Tune(m.Cluster, host, patches)
	}
	if err != nil {
		return nil, err
	}
	return marshalPartial(m.Cluster)
}

// StreamTLS makes a part of a stream cluster use TLS.
//
// Deprecated: BuildCluster builds whole clusters.
func StreamTLS(c *clusterv3.Cluster, part string, t BackendTLS) error {
	socket, err := UpstreamTLS(t)
	addMember(c, upstream.Member{Name: part, TLS: socket})
	return err
}

// StreamProxy enables the PROXY protocol for a part of a stream cluster, if the patch holds a ProxySocket. Call it
// after StreamTLS.
//
// Deprecated: BuildCluster builds whole clusters.
func StreamProxy(c *clusterv3.Cluster, part string, patch []byte) error {
	s, err := upstream.DecodeSettings(patch)
	addMember(c, upstream.Member{Name: part, Proxy: s.Proxy})
	return err
}

// CheckOverTLS makes the health check of a stream cluster use TLS. Call it after Tune. proxy is a patch or nil.
//
// Deprecated: BuildCluster builds whole clusters.
func CheckOverTLS(c *clusterv3.Cluster, proxy []byte) error {
	s, err := upstream.DecodeSettings(proxy)
	return errors.Join(err, checkOverTLS(c, s.Proxy))
}

// ClusterTLS returns bytes that make a marshalled Cluster use TLS when they are appended to it.
//
// Deprecated: BuildCluster builds whole clusters.
func ClusterTLS(t BackendTLS) ([]byte, error) {
	socket, err := UpstreamTLS(t)
	if err != nil {
		return nil, err
	}
	return marshalPartial(&clusterv3.Cluster{TransportSocket: socket})
}

// MemberTLS is like ClusterTLS, for the endpoints of one ImportMember.
//
// Deprecated: BuildCluster builds whole clusters.
func MemberTLS(member string, t BackendTLS) ([]byte, error) {
	var c clusterv3.Cluster
	if err := StreamTLS(&c, member, t); err != nil {
		return nil, err
	}
	return marshalPartial(&c)
}

// ClusterProtocol returns bytes that set the protocol of a marshalled ImportCluster when they are appended to it.
//
// Deprecated: BuildCluster builds whole clusters.
func ClusterProtocol(protocol Protocol) ([]byte, error) {
	return BuildCluster(upstream.Cluster{Stored: []byte{}, Path: upstream.Import, Protocol: upstream.Protocol(protocol)})
}

// PoolImportProtocol is like ClusterProtocol, for an imported pool.
//
// Deprecated: BuildCluster builds whole clusters.
func PoolImportProtocol(protocol Protocol) ([]byte, error) {
	return BuildCluster(upstream.Cluster{Stored: []byte{}, Role: upstream.Pool, Path: upstream.Import,
		Protocol: upstream.Protocol(protocol)})
}

// LookUpStream returns a marshalled stream cluster that contains its load assignment, and resolves it in DNS.
//
// Deprecated: BuildCluster builds whole clusters.
func LookUpStream(c *clusterv3.Cluster, assignment []byte) ([]byte, error) {
	resolveByDNS(c)
	b, err := Marshal(c)
	return appendBytes(b, clusterLoadAssignment, assignment), err
}

// LookUpImport is like LookUpStream, for the marshalled cluster of a ServiceImport.
//
// Deprecated: BuildCluster builds whole clusters.
func LookUpImport(cluster, assignment []byte) ([]byte, error) {
	m, err := upstream.Decode(cluster)
	if err != nil {
		return nil, err
	}
	return LookUpStream(m.Cluster, assignment)
}
