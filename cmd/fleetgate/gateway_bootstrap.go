package main

import (
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/proxy"
)

// newGatewayBootstrap returns `fleetgate gateway bootstrap`. It lets an Envoy join a fleet from a virtual machine, a
// laptop, or a cluster where Fleetgate runs no Envoys.
func newGatewayBootstrap(a *replicaClient) *cobra.Command {
	var filters listFlags
	var e proxy.External
	cmd := &cobra.Command{Use: "bootstrap NAME", Args: cobra.ExactArgs(1),
		Short: "Print the bootstrap configuration of an Envoy that joins a Gateway's fleet",
		Long: "Print the bootstrap configuration of an Envoy that joins a Gateway's fleet. The Envoy can run\n" +
			"anywhere.\n\n" +
			"The Envoy's certificate determines which fleet it belongs to. With --authority, this command issues\n" +
			"the certificate, and writes it to the directory of --certificates. To renew it, run the command\n" +
			"again: Envoy loads the new certificate without a restart. Without --authority, you must put\n" +
			"proxy.crt, proxy.key and trust.pem into that directory before Envoy starts.",
		Example: "  fleetgate gateway bootstrap web -n shop --proxy vm-1 --authority ./certs --certificates " +
			"/etc/fleetgate > bootstrap.json\n  envoy -c bootstrap.json --disable-hot-restart --drain-time-s 30 " +
			"--component-log-level misc:error"}
	filters.addFilters(cmd)
	f := cmd.Flags()
	f.StringVar(&e.Identity.Proxy, "proxy", "", "name of the Envoy, unique in its fleet")
	f.StringSliceVar(&e.XDS, "xds", nil, "host:port at which replicas serve xDS; may be repeated (default: those that "+
		"the replicas advertise)")
	f.StringVar(&e.ServerName, "server-name", pki.ServerName, "DNS name in the replicas' certificates")
	f.StringVar(&e.Certificates, "certificates", "",
		"directory with proxy.crt, proxy.key and trust.pem, as Envoy sees it")
	f.StringVar(&e.Authority, "authority", "",
		"directory with proxies-ca.crt and proxies-ca.key, which sign the certificate")
	f.IntVar(&e.AdminPort, "admin-port", 0, "port of the admin interface on 127.0.0.1, 0 = none")
	f.StringVar(&e.Collector, "access-log-collector", "",
		"host:port of the OTLP/gRPC collector for access logs, if the Gateway's EnvoyFleet names one")
	f.StringSliceVar(&e.Families, "ip-families", nil,
		"address families of the Envoy's host: IPv4, IPv6 or IPv4,IPv6; with IPv6, its listeners accept both")
	_ = cmd.MarkFlagRequired("proxy")
	_ = cmd.MarkFlagRequired("certificates")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v, err := a.ask(cmd.Context(), api.Query{Only: api.Gateways})
		if err != nil {
			return err
		}
		g, err := oneGateway(v, args[0], filters)
		if err != nil {
			return err
		}
		e.Identity.Cluster, e.Identity.Namespace, e.Identity.Gateway = g.Cluster, g.Namespace, g.Name
		if len(e.XDS) == 0 {
			e.XDS = xdsAddresses(v)
		}
		if e.Certificates, err = filepath.Abs(e.Certificates); err != nil {
			return fmt.Errorf("--certificates: %w", err)
		}
		bootstrap, err := e.Bootstrap()
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(a.out, string(bootstrap))
		return err
	}
	return cmd
}

// oneGateway returns the only Gateway with a name that passes the filters.
func oneGateway(v api.View, name string, filters listFlags) (api.Gateway, error) {
	var found []api.Gateway
	for _, g := range v.Gateways {
		if g.Name == name && filters.wants(g.Cluster, g.Namespace) {
			found = append(found, g)
		}
	}
	switch len(found) {
	case 0:
		return api.Gateway{}, fmt.Errorf("there is no Gateway %q; see fleetgate gateway list", name)
	case 1:
		return found[0], nil
	}
	return api.Gateway{}, usageError{fmt.Errorf("%d Gateways are called %q: say which with --namespace and --cluster",
		len(found), name)}
}

// xdsAddresses returns the addresses at which replicas say that proxies reach them.
func xdsAddresses(v api.View) []string {
	var out []string
	for _, r := range v.Replicas {
		if r.XDS != "" {
			out = append(out, r.XDS)
		}
	}
	return out
}
