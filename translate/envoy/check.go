package envoy

import (
	"cmp"
	"net"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
)

// healthCheckSocketName is the name of the transport socket match for health checks. The cluster's other matches are
// named after backends, whose names contain a slash, so this name cannot collide with them.
const healthCheckSocketName = "health-check"

// CheckOverTLS makes the health check of an L4 cluster use TLS, although the cluster passes connections through
// unchanged. Call it after Tune. Like the kubelet, the check does not verify the certificate: it sends nothing secret,
// and clients verify for themselves. proxy is the cluster patch that enables the PROXY protocol (see ProxySocket), or
// nil. A TCP health check stays unchanged.
func CheckOverTLS(c *clusterv3.Cluster, proxy []byte) error {
	if len(c.HealthChecks) == 0 || c.HealthChecks[0].GetTcpHealthCheck() != nil {
		return nil
	}
	check := c.HealthChecks[0]
	name := cmp.Or(check.GetHttpHealthCheck().GetHost(), check.GetGrpcHealthCheck().GetAuthority())
	if host, _, err := net.SplitHostPort(name); err == nil {
		name = host
	}
	params := &tlsv3.TlsParameters{TlsMinimumProtocolVersion: tlsv3.TlsParameters_TLSv1_2,
		TlsMaximumProtocolVersion: tlsv3.TlsParameters_TLSv1_3}
	acceptAllKeys(params)
	tls, err := Any(&tlsv3.UpstreamTlsContext{Sni: name, CommonTlsContext: &tlsv3.CommonTlsContext{TlsParams: params}})
	if err != nil {
		return err
	}
	check.TransportSocketMatchCriteria = partOf(healthCheckSocketName)
	c.TransportSocketMatches = append(c.TransportSocketMatches, &clusterv3.Cluster_TransportSocketMatch{
		Name: healthCheckSocketName, Match: partOf(healthCheckSocketName),
		TransportSocket: transportSocket(tlsSocket, tls)})
	return StreamProxy(c, healthCheckSocketName, proxy)
}
