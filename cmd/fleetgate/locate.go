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

// locate asks the user's cluster for the namespace of the installation, unless the user named one, and returns how to
// reach the installation. It ignores errors: the next request meets the same one, and reports it.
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

// fallbackTimeout limits the search in the current context, whose cluster may be long gone.
const fallbackTimeout = 5 * time.Second

// mayFallBack reports whether a command may use the current context unasked. One that changes something must not reach
// a cluster by accident, and neither must wait, which scripts run while fleetgate dev is still starting.
func mayFallBack(cmd *cobra.Command) bool {
	return slices.Contains([]string{"status", "health", "console", "explain", "history", "drift", "list", "show"},
		cmd.Name())
}

// fallsBack reports whether a command that names no replicas uses the current context of the kubeconfig. It does if
// there is no sign of a replica on this machine, and Fleetgate is installed there. Only the first call looks.
func (a *replicaClient) fallsBack() bool {
	if a.currentContext == nil {
		return false
	}
	current := a.currentContext()
	a.currentContext = nil
	if current == "" || runsLocally() {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), fallbackTimeout)
	defer cancel()
	return a.tryContext(ctx, current)
}

// tryContext chooses the current context if Fleetgate is installed there, and tells the user in either case.
func (a *replicaClient) tryContext(ctx context.Context, current string) bool {
	if _, err := a.locate(ctx).Transport(ctx, true); err != nil {
		a.notice("the current context, %s, is not used: %v", current, err)
		return false
	}
	a.notice("using the current context, %s", current)
	a.person.Context = current
	return true
}

// runsLocally reports whether fleetgate dev has run in this directory, or something listens at the default address.
func runsLocally() bool {
	if _, err := os.Stat(dev.DefaultState); err == nil {
		return true
	}
	conn, err := net.DialTimeout("tcp", defaultAdmin, time.Second)
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}
