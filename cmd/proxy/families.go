package proxy

import (
	"fmt"
	"net"

	"github.com/fleetgate/fleetgate/xds"
)

// ownFamilies returns the IP families in which this pod has an address. It ignores link-local IPv6 addresses, which
// pods in IPv4 clusters often have but cannot use. A link-local IPv4 address does count, because pods in IPv6 clusters
// on EKS use one to reach IPv4 hosts.
func ownFamilies() (f xds.Families, err error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return f, fmt.Errorf("listing the pod's addresses: %w", err)
	}
	for _, a := range all {
		switch n, ok := a.(*net.IPNet); {
		case !ok || n.IP.IsLoopback():
		case n.IP.To4() != nil:
			f.IPv4 = true
		case n.IP.IsGlobalUnicast():
			f.IPv6 = true
		}
	}
	return f, nil
}

// familiesNamed parses the names of IP families, as given to --ip-families.
func familiesNamed(names []string) (f xds.Families, err error) {
	for _, name := range names {
		switch name {
		case "IPv4":
			f.IPv4 = true
		case "IPv6":
			f.IPv6 = true
		default:
			return f, fmt.Errorf("--ip-families %q: write IPv4, IPv6 or IPv4,IPv6", name)
		}
	}
	return f, nil
}
