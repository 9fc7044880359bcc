// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/dev"
	"github.com/fleetgate/fleetgate/cmd/internal/bundle"
)

// newBundleCommand returns `fleetgate bundle`.
func newBundleCommand(a *replicaClient) *cobra.Command {
	var state string
	var gateways int
	cmd := &cobra.Command{Use: "bundle [FILE]", Short: "Collect what a bug report needs, without secrets",
		Long: "Write a .tar.gz file with the status, the objects' conditions, the history, the configuration of\n" +
			"Envoys, and the logs, metrics and profiles of each replica. With --context, it also has the pods,\n" +
			"volumes and events of the installation. It has names and addresses, but no Secrets, access logs or\n" +
			"values of headers. What cannot be read is listed in missing.txt. Without FILE, or if FILE is a\n" +
			"directory, the file is named by the time.\n\n" +
			"Exit codes: 0 a file was written, even if parts are missing, 3 nothing at all could be read.",
		Example: "  fleetgate --context home bundle\n  fleetgate bundle report.tar.gz --gateways 50",
		Args:    cobra.MaximumNArgs(1)}
	cmd.Flags().IntVar(&gateways, "gateways", 10,
		"for how many Gateways to collect the configuration; Gateways with problems come first")
	cmd.Flags().StringVar(&state, "state", "", "state directory of fleetgate dev, with its logs (default: "+
		dev.DefaultState+", if its replicas are asked)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if gateways < 0 {
			return usageError{fmt.Errorf("--gateways %d: want a number that is not negative", gateways)}
		}
		if !cmd.Flags().Changed("timeout") {
			a.group.Timeout *= 4 // The responses are larger than for other commands.
		}
		file := append(args, ".")[0]
		if info, err := os.Stat(file); err == nil && info.IsDir() {
			file = filepath.Join(file, "fleetgate-bundle-"+a.now().UTC().Format("20060102T150405Z")+".tar.gz")
		}
		return a.writeBundle(a.collectBundle(cmd.Context(), state, gateways), file)
	}
	return cmd
}

func (a *replicaClient) collectBundle(ctx context.Context, state string, gateways int) *bundle.Bundle {
	b, replicas := &bundle.Bundle{}, map[string]*client.Client{}
	if state == "" && a.server == "" && !a.remote() {
		if _, err := os.Stat(dev.DefaultState); err == nil {
			state = dev.DefaultState
		}
	}
	if a.hasKubeconfig() {
		user := a.locate(ctx)
		a.findsNamespace = false
		for _, pod := range b.AddCluster(ctx, user, a.group.Timeout) {
			replicas[pod] = &client.Client{Servers: []string{defaultAdmin}, Timeout: a.group.Timeout,
				Authenticate: func(ctx context.Context) (http.RoundTripper, error) {
					return user.TransportTo(ctx, pod)
				}}
		}
	}
	if !a.forwards() {
		clear(replicas)
		servers := a.servers()
		if state != "" && a.server == "" {
			servers = dev.AdminAddresses(state)
		}
		for _, server := range servers {
			replicas[server] = &client.Client{Servers: []string{server}, Timeout: a.group.Timeout,
				Authenticate: a.client().Authenticate}
		}
	}
	b.AddReplicas(ctx, replicas, gateways)
	if state != "" {
		b.AddLocalLogs(state)
	} else if !a.hasKubeconfig() {
		b.AddJSON("logs", nil, errors.New("they need --context, or --state"))
	}
	return b
}

func (a *replicaClient) writeBundle(b *bundle.Bundle, file string) error {
	files, missing := b.Contents()
	for _, line := range missing {
		_, _ = fmt.Fprintln(a.err, "missing:", line)
	}
	if files == 0 {
		return a.explain(client.ErrNotReached)
	}
	b.AddJSON("version.json", ownVersion(), nil)
	if err := atomicfile.Stream(file, 0o600, func(w io.Writer) error { return b.Write(w, a.now()) }); err != nil {
		return fmt.Errorf("no bundle was written: %w", err)
	}
	_, err := fmt.Fprintf(a.out, "The bundle is in %s. It has the names of your objects, hosts and users: read it "+
		"before you publish it.\n", file)
	return err
}
