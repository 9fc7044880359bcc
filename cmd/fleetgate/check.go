// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/translate/format"
)

// checkList is the output of `fleetgate check -o json`.
type checkList struct {
	APIVersion string           `json:"apiVersion"`
	Kind       string           `json:"kind"`   // always "CheckList"
	Before     string           `json:"before"` // "installation" or "upgrade"
	Items      []api.CheckPoint `json:"items"`
	// Changes lists the changes in behaviour that `fleetgate upgrade finish` will activate.
	Changes []api.ComingChange `json:"changes,omitempty"`
}

// newCheckCommand returns `fleetgate check`.
func newCheckCommand(a *replicaClient) *cobra.Command {
	var output, storageClass string
	cmd := &cobra.Command{Use: "check", Short: "Check whether this release can be installed, or upgraded to",
		Long: "Check a cluster before an installation: the versions of Kubernetes and of the Gateway API, its\n" +
			"storage, and your permissions. If Fleetgate is installed there, check that an upgrade to the release\n" +
			"of this program can begin. Nothing is changed. The default is the cluster of the current context.\n" +
			"With --server, or beside fleetgate dev, only the replicas are checked. Once they run this release,\n" +
			"it also names the objects that are answered differently after fleetgate upgrade finish.\n\n" +
			"After an uninstall, it finds the finalizers and permissions that remain in a home or member cluster,\n" +
			"and prints the commands that remove them.\n\n" +
			"Exit code 2 means that a check failed. A warning, as for voters that share a zone, is no failure.",
		Example: "  fleetgate --context home check\n  fleetgate --context home check --storage-class fast -o json",
		Args:    cobra.NoArgs}
	addFormat(cmd, &output, "json, yaml")
	cmd.Flags().StringVar(&storageClass, "storage-class", "",
		"StorageClass that the replicas are to use (default: the cluster's default)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		found, err := a.runPreflightChecks(cmd.Context(), storageClass)
		if err != nil {
			return err
		}
		if err := printList(a.out, output, found, checkTable(found.Items), ""); err != nil {
			return err
		}
		if output == "" {
			printUpgradeChanges(a.out, found.Changes)
		}
		if slices.ContainsFunc(found.Items, func(p api.CheckPoint) bool { return !p.OK }) {
			return fmt.Errorf("%w: fix them before the %s", errFindings, found.Before)
		}
		_, err = fmt.Fprintf(a.err, "ready for the %s\n", found.Before)
		return err
	}
	return cmd
}

func (a *replicaClient) runPreflightChecks(ctx context.Context, storageClass string) (checkList, error) {
	found := checkList{APIVersion: api.Version, Kind: "CheckList", Before: "installation"}
	a.prefersCluster = a.tokenFile == ""
	if a.hasKubeconfig() {
		person, err := registration.Open(a.person.Kubeconfig, a.person.Context)
		if err != nil {
			return found, usageError{err}
		}
		points, installed := person.Preflight(ctx, a.locate(ctx).Namespace, storageClass)
		for _, p := range points {
			found.Items = append(found.Items, toCheckPoint(p))
		}
		if !installed {
			return found, nil
		}
	}
	found.Before = "upgrade"
	v, err := a.view(ctx, api.Query{Only: api.NoObjects, OmitLive: true})
	if err != nil && len(found.Items) == 0 {
		return found, err
	}
	for _, p := range a.checkPlacement(ctx, v) {
		found.Items = append(found.Items, toCheckPoint(p))
	}
	if err != nil {
		found.Items = append(found.Items, newCheckPoint("replicas", false, err.Error(), "get them to answer"))
		return found, nil
	}
	found.Changes, err = a.fetchUpgradeChanges(ctx, v.Format, upgradeChangesTimeout)
	found.Items = append(found.Items, checkReplicas(v), checkFormatLevel(v), checkMemberClusters(v), checkProxies(v),
		a.checkNoKeyRotation(ctx), checkUpgradeChanges(found.Changes, err))
	return found, nil
}

// checkPlacement returns warnings about where the replicas run. Replicas may not read nodes, so it needs the user's
// kubeconfig, and returns nothing without one.
func (a *replicaClient) checkPlacement(ctx context.Context, v api.View) []registration.Point {
	if v.Edge != nil || !a.hasKubeconfig() {
		return nil
	}
	person, err := registration.Open(a.person.Kubeconfig, a.person.Context)
	if err != nil {
		return nil
	}
	var voters []string
	for _, r := range v.Replicas {
		if r.Role != "Nonvoter" && !r.NoVote && !slices.Contains(voters, r.Pod()) {
			voters = append(voters, r.Pod())
		}
	}
	return person.CheckPlacement(ctx, a.person.Namespace, voters) // The request for the view has found the namespace.
}

func toCheckPoint(p registration.Point) api.CheckPoint {
	if p.Warning {
		return api.CheckPoint{What: p.What, OK: true, Warning: true, Detail: p.Detail, Remedy: p.Remedy}
	}
	return newCheckPoint(p.What, p.OK, p.Detail, p.Remedy)
}

func newCheckPoint(what string, ok bool, detail, remedy string) api.CheckPoint {
	if ok {
		remedy = ""
	}
	return api.CheckPoint{What: what, OK: ok, Detail: detail, Remedy: remedy}
}

// checkResultFromProblems returns a check result that passes if there are no problems. A failed result lists the first
// three problems.
func checkResultFromProblems(what string, problems []string, detailIfOK, remedy string) api.CheckPoint {
	if len(problems) == 0 {
		return newCheckPoint(what, true, detailIfOK, "")
	}
	if more := len(problems) - 3; more > 0 {
		problems = append(problems[:3], fmt.Sprintf("and %d more", more))
	}
	return newCheckPoint(what, false, strings.Join(problems, "; "), remedy)
}

// checkReplicas checks that the Raft group can survive a rolling restart: it has a leader, and every replica is live
// and votes unless it is configured not to.
func checkReplicas(v api.View) api.CheckPoint {
	var problems, versions []string
	if v.Leader == "" || v.Notice != "" {
		problems = append(problems, "no leader answers")
	}
	for _, r := range v.Replicas {
		versions = append(versions, orUnknown(r.Version))
		if !r.Live || r.Role == "Nonvoter" && !r.NoVote {
			problems = append(problems, r.ID+" is "+strings.ToLower(r.Role))
		}
	}
	slices.Sort(versions)
	return checkResultFromProblems("replicas", problems, fmt.Sprintf("%d of %[1]d are live, with %s; this program is %s",
		len(v.Replicas), strings.Join(slices.Compact(versions), " and "), api.BuildVersion()),
		"start them, or remove the replicas that are gone: see fleetgate replica list")
}

// checkFormatLevel checks that this release supports the format level of the installation's stored data.
func checkFormatLevel(v api.View) api.CheckPoint {
	if v.Format == nil {
		return newCheckPoint("format level", true, "1, of a release without levels; if that is ff09fa4, all replicas "+
			"must restart at once, as the manual describes", "")
	}
	return newCheckPoint("format level", v.Format.Level <= format.Newest,
		fmt.Sprintf("%d; this release supports up to %d", v.Format.Level, format.Newest),
		"use a later release, or restore a backup from before the last upgrade")
}

// checkMemberClusters checks that every member cluster is being read and has finished its last Envoy rollout. Otherwise
// the new release could not update that cluster's Envoys.
func checkMemberClusters(v api.View) api.CheckPoint {
	var problems []string
	for _, c := range v.Clusters {
		if state, _, why := clusterState(c); state != synced.String() {
			problems = append(problems, strings.TrimSuffix(c.Name+" is "+state+": "+why, ": "))
		} else if c.Rollout != nil {
			problems = append(problems, c.Name+" has not finished the rollout of "+c.Rollout.Image)
		}
	}
	return checkResultFromProblems("member clusters", problems,
		fmt.Sprintf("%d of %[1]d are being read", len(v.Clusters)),
		"see fleetgate cluster list")
}

// checkProxies checks that no connected proxy rejects its configuration. A restarted Envoy would have no earlier
// configuration to fall back on.
func checkProxies(v api.View) api.CheckPoint {
	var problems []string
	for _, p := range v.Proxies {
		if len(p.Rejected) > 0 && p.Connected {
			problems = append(problems, p.Name()+" rejects a part of its configuration")
		}
	}
	return checkResultFromProblems("proxies", problems, "none rejects its configuration", "see fleetgate proxy show NAME")
}

func (a *replicaClient) checkNoKeyRotation(ctx context.Context) api.CheckPoint {
	var keys []api.Key
	if err := a.client().Read(ctx, "/v1/keys", &keys); err != nil {
		earlier := errors.Is(err, client.ErrUnknownCommand) // A release without this endpoint never rotates keys.
		return newCheckPoint("keys", earlier, err.Error(), "see fleetgate keys list")
	}
	var problems []string
	for _, k := range keys {
		if k.Phase != "" && k.Phase != "manual" {
			problems = append(problems, k.Name+" is being rotated")
		}
	}
	return checkResultFromProblems("keys", problems, "none is being rotated",
		"wait until that has ended: see fleetgate keys list")
}
