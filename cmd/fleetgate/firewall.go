// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/internal/firewall"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
)

// newFirewallCommand returns `fleetgate firewall`, the program in the firewall's pods.
func newFirewallCommand(t terminal) *cobra.Command {
	cmd := &cobra.Command{Use: "firewall", Short: "Run a web application firewall (in its pod)", Args: cobra.NoArgs,
		Long: "Run a web application firewall: Coraza with the OWASP Core Rule Set. Envoy asks it about the requests\n" +
			"of each AccessPolicy that names it in the field firewall. The chart runs this command if\n" +
			"firewall.enabled is true.\n\n" +
			"Files of rules are in ModSecurity's language, and are read once, at the start.",
		Example: "  fleetgate firewall\n  fleetgate firewall --rules own.conf --check",
	}
	var files firewall.RuleFiles
	f := cmd.Flags()
	f.StringArrayVar(&files.Before, "rules", nil, "file to load before the Core Rule Set; may be repeated")
	f.StringArrayVar(&files.After, "rules-after", nil, "file to load after the Core Rule Set; may be repeated")
	checkOnly := f.Bool("check", false, "only check the files of rules, and exit")
	listen := f.String("listen", "127.0.0.1:9001", "host:port at which Envoys ask, with gRPC, with or without TLS")
	tlsDir := f.String("tls-dir", "", "directory with tls.crt and tls.key; without it, the certificate is self-signed")
	healthListen := f.String("health-listen", "127.0.0.1:9002", "host:port of /ready, /live and /metrics")
	delay := f.Duration("drain-delay", 5*time.Second, "how long to keep serving, but unready, after SIGTERM")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		log := slog.New(slog.NewJSONHandler(t.err, nil))
		server, err := firewall.New(files, log)
		if err != nil || *checkOnly {
			return err
		}
		if *tlsDir != "" {
			if warning := problems.OfPEMFile(filepath.Join(*tlsDir, "tls.crt")); warning != "" {
				log.Warn(warning)
			}
		}
		checks, err := firewall.Listen(*listen, *tlsDir)
		if err != nil {
			return err
		}
		health, err := net.Listen("tcp", *healthListen)
		if err != nil {
			return errors.Join(err, checks.Close())
		}
		return server.Serve(cmd.Context(), checks, health, *delay)
	}
	return cmd
}
