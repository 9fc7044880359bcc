package proxy

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/xds"
)

// External describes an Envoy that joins a fleet, although Fleetgate does not run it.
type External struct {
	Identity     xds.Identity
	XDS          []string // host:port addresses of the replicas
	ServerName   string   // DNS name in the replicas' certificates
	Certificates string   // absolute path of the directory with proxy.crt, proxy.key and trust.pem, as Envoy sees it
	Authority    string   // directory with proxies-ca.crt and proxies-ca.key; "" = the certificate is issued elsewhere
	AdminPort    int      // port of the admin interface on 127.0.0.1, 0 = none
	Collector    string   // host:port of an OTLP/gRPC collector for access logs, "" = none
	Families     []string // IP families of the Envoy's host, IPv4 and IPv6; empty means unknown
}

// Bootstrap returns the bootstrap configuration. With an Authority, it also issues the certificate, and Envoy will load
// later ones without a restart.
func (e External) Bootstrap() ([]byte, error) {
	families, err := familiesNamed(e.Families)
	if err != nil {
		return nil, err
	}
	c := xds.BootstrapConfig{ProxyID: e.Identity.Proxy, FleetCluster: e.Identity.Fleet(), XDSAddresses: e.XDS,
		AdminPort: e.AdminPort, ServerName: e.ServerName, CertFile: filepath.Join(e.Certificates, "proxy.crt"),
		KeyFile: filepath.Join(e.Certificates, "proxy.key"), CAFile: filepath.Join(e.Certificates, "trust.pem"),
		Collector: e.Collector, CollectorCluster: envoy.CollectorCluster, Families: families}
	if e.Authority != "" {
		c.SecretsDir = e.Certificates
		if err := e.issue(c); err != nil {
			return nil, err
		}
	}
	return xds.Bootstrap(c)
}

// issue writes the certificate, and the files through which Envoy reads it.
func (e External) issue(c xds.BootstrapConfig) error {
	authority, err := pki.OpenNewest(filepath.Join(e.Authority, "proxies-ca.crt"),
		filepath.Join(e.Authority, "proxies-ca.key"), func(string) bool { return true }) // trust.pem gets all of them
	if err != nil {
		return fmt.Errorf("--authority: %w", err)
	}
	names := []string{e.Identity.URI().String()}
	if _, _, err := authority.Issue(e.Certificates, "proxy", nil, names, true, false); err != nil {
		return err
	}
	trust, err := os.ReadFile(authority.CertFile())
	if err != nil {
		return fmt.Errorf("--authority: %w", err)
	}
	files, err := xds.SecretFiles(c)
	if err != nil {
		return err
	}
	files["trust.pem"] = pemfile.Read(trust).Bundle()
	for name, content := range files {
		if err := atomicfile.Write(filepath.Join(e.Certificates, name), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
