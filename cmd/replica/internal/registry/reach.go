package registry

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// GroupAddresses holds the default addresses at which Envoys reach the group. A member cluster may override them.
type GroupAddresses struct {
	XDS, Certificates  string // --fleet-xds and --fleet-certificates
	CertificatesListen string
}

// At returns the addresses at which the Envoys of a member cluster reach the xDS server and the certificate server. The
// arguments are the addresses that are configured for that cluster; At replaces an empty argument with its default.
func (r GroupAddresses) At(xds, certificates string) (string, string) {
	if xds == "" {
		return r.XDS, cmp.Or(certificates, r.Certificates)
	}
	return xds, cmp.Or(certificates, r.CertificatesBeside(xds))
}

// CertificatesBeside returns the default address of the certificate port: the host of the xds address, with the port of
// --certificates-listen.
func (r GroupAddresses) CertificatesBeside(xds string) string {
	host, _, _ := net.SplitHostPort(xds)
	_, port, _ := net.SplitHostPort(r.CertificatesListen)
	return net.JoinHostPort(host, port)
}

// CheckHostPort returns an error unless an address is host:port with a valid port.
func CheckHostPort(s string) error {
	_, port, err := net.SplitHostPort(s)
	if err != nil {
		return fmt.Errorf("%q is not host:port", s)
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("%q: the port must be a number from 1 to 65535", s)
	}
	return nil
}

// IsClusterLocal reports whether an address resolves only inside its own cluster, because it names a Service or a pod
// behind a Service.
func IsClusterLocal(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	labels := strings.Split(host, ".")
	i := slices.Index(labels, "svc")
	return (i == 2 || i == 3) && !slices.Contains(labels, "clusterset")
}

// UsesEdgeReplicas reports whether the Envoys of a cluster connect to edge replicas, rather than to members of the Raft
// group. Checking Cluster.Edge for nil is not enough: the field is also set, without a CA certificate, if the Envoys
// connect to a voter in their cluster.
func UsesEdgeReplicas(c store.Cluster) bool { return c.Edge != nil && len(c.Edge.Authority) > 0 }

// maxCACertBytes limits the size of a CA certificate.
const maxCACertBytes = 16 << 10

// ValidateEdge returns an error if proxies could not use the addresses or the CA certificate that edge replicas
// advertise.
func ValidateEdge(e store.Edge) error {
	if err := errors.Join(CheckHostPort(e.XDS), CheckHostPort(e.Certificates)); err != nil {
		return fmt.Errorf("edge replicas cannot be reached: %w: correct their --fleet-xds", err)
	}
	if len(e.Authority) > maxCACertBytes || pemfile.Read(e.Authority).Certificates == nil {
		return errors.New("the CA certificate of edge replicas (--proxy-ca) is not a certificate in PEM format")
	}
	return nil
}
