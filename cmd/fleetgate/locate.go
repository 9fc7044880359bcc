// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"net"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/dev"
)

// locate returns the settings for reaching the Fleetgate installation. Unless the user specified a namespace, it first
// looks up the namespace in which Fleetgate is installed. It ignores errors, because the next request hits the same
// error and reports it.
func (a *replicaClient) locate(ctx context.Context) installation.CLIUser {
	if !a.findsNamespace {
		return a.person
	}
	person, err := registration.Open(a.person.Kubeconfig, a.person.Context)
	if err != nil {
		return a.person
	}
	if namespace, err := person.InstalledIn(ctx); err == nil {
		a.person.Namespace = namespace
	}
	return a.person
}

// currentContextTimeout limits the search for an installation in the current kubeconfig context, whose cluster may no
// longer exist.
const currentContextTimeout = 5 * time.Second

// mayFallBack reports whether a command may use the current kubeconfig context if no flag says which replicas to
// contact. Only read-only commands may, so that no cluster is changed by accident. `fleetgate wait` is excluded too:
// scripts run it while `fleetgate dev` is still starting, and it must keep waiting for those local replicas.
func mayFallBack(cmd *cobra.Command) bool {
	return slices.Contains([]string{"status", "health", "console", "explain", "history", "drift", "list", "show"},
		cmd.Name())
}

// fallsBack switches the client to the current kubeconfig context, and reports whether it did. It is for commands
// without a flag that says which replicas to contact. It switches if there is no sign of a local replica and Fleetgate
// is installed in that context. Calls after the first return false.
func (a *replicaClient) fallsBack() bool {
	if a.currentContext == nil {
		return false
	}
	current := a.currentContext()
	a.currentContext = nil
	if current == "" || hasLocalReplica() {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), currentContextTimeout)
	defer cancel()
	return a.useContextIfInstalled(ctx, current)
}

// useContextIfInstalled selects the current context if Fleetgate is installed there. It tells the user the outcome
// either way.
func (a *replicaClient) useContextIfInstalled(ctx context.Context, current string) bool {
	if _, err := a.locate(ctx).Transport(ctx, true); err != nil {
		a.notice("the current context, %s, is not used: %v", current, err)
		return false
	}
	a.notice("using the current context, %s", current)
	a.person.Context = current
	return true
}

// hasLocalReplica reports whether `fleetgate dev` has run in this directory, or a process listens at the default admin
// address.
func hasLocalReplica() bool {
	if _, err := os.Stat(dev.DefaultState); err == nil {
		return true
	}
	conn, err := net.DialTimeout("tcp", defaultAdmin, time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}
