package main

import (
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/proxy"
	"github.com/fleetgate/fleetgate/xds"
)

// newProxyRun returns `fleetgate proxy run`, the program in a fleet's pods.
func newProxyRun(t terminal) *cobra.Command {
	var o proxy.Options
	cmd := &cobra.Command{Use: "run", Short: "Run one Envoy of a fleet (in its pod)", Args: cobra.NoArgs,
		Long: "Run one Envoy of a fleet, in its pod. The command gets a certificate with the pod's token and renews\n" +
			"it, keeps Envoy running, and answers /ready and /live. The first SIGTERM drains Envoy, and a second\n" +
			"one stops it at once.\n\n" +
			"The Deployments of fleets run this command. For Envoys that run elsewhere, see fleetgate gateway\n" +
			"bootstrap.",
		Example: "  fleetgate proxy run --cluster home --namespace shop --gateway web \\\n" +
			"    --xds fleetgate.example.com:18000 --certificates fleetgate.example.com:18001",
	}
	f := cmd.Flags()
	f.StringVar(&o.Cluster, "cluster", "", "member cluster")
	f.StringVar(&o.Namespace, "namespace", "", "namespace of the Gateway")
	f.StringVar(&o.Gateway, "gateway", "", "name of the Gateway")
	f.StringSliceVar(&o.XDS, "xds", nil, "host:port at which replicas serve xDS; may be repeated")
	f.StringVar(&o.Certificates, "certificates", "", "host:port at which replicas issue certificates")
	f.StringVar(&o.ServerName, "server-name", pki.ServerName, "DNS name in the replicas' certificates")
	f.StringVar(&o.StateDir, "state-dir", fleet.StateDir, "directory that outlives this process")
	f.StringVar(&o.Authority, "authority", fleet.AuthorityPEM, "PEM file with the CA certificate of the replicas")
	f.StringVar(&o.Token, "token", fleet.TokenFile, "file with the pod's token")
	f.StringVar(&o.Envoy, "envoy", "envoy", "path of the Envoy binary")
	f.StringVar(&o.HealthListen, "health-listen", fmt.Sprintf(":%d", fleet.HealthPort),
		"host:port of /ready, /live, /metrics and /stats/prometheus")
	f.StringVar(&o.Collector, "access-log-collector", "", "host:port of an OTLP/gRPC collector")
	f.IntVar(&o.Concurrency, "concurrency", 2, "Envoy's worker threads")
	f.IntVar(&o.Connections, "connection-limit", xds.DefaultConnections,
		"maximum number of concurrent client connections")
	f.BoolVar(&o.Admin, "admin", false, "open Envoy's admin interface on 127.0.0.1:19000")
	f.DurationVar(&o.DrainDelay, "drain-delay", 5*time.Second,
		"how long to keep serving, but unready, before listeners drain")
	f.DurationVar(&o.DrainTimeout, "drain-timeout", 30*time.Second, "maximum time in which listeners drain")
	for _, name := range []string{"cluster", "namespace", "gateway", "xds", "certificates"} {
		_ = cmd.MarkFlagRequired(name)
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if o.Pod = t.getenv("POD_NAME"); o.Pod == "" || t.getenv("POD_UID") == "" {
			return usageError{errors.New("POD_NAME and POD_UID must be set: use the downward API")}
		}
		o.Zone, o.Node = t.getenv("POD_ZONE"), t.getenv("NODE_NAME")
		return proxy.Run(cmd.Context(), o, slog.New(slog.NewJSONHandler(t.err, nil)))
	}
	return cmd
}
