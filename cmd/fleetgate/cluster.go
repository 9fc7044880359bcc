package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/table"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// newClusterCommand returns `fleetgate cluster`.
func newClusterCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Aliases: []string{"clusters"},
		Short: "List, add, check, upgrade and remove member clusters", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(memberClusters().command(a), newClusterShow(a), newClusterAdd(a), newClusterCheck(a),
		newClusterAction(a, "pause", "Stop applying changes from a member cluster, but keep serving it",
			"%s is paused: its proxies keep their configuration and their image, and still follow pods that come and go"),
		newClusterResume(a), newClusterDrain(a), newClusterLabel(a),
		newClusterAction(a, "rotate", "Replace the token with which Fleetgate accesses a member cluster",
			"%s is accessed with a new token; the old one stays valid until it expires"),
		newClusterVoter(a), newClusterEdge(a), newClusterUpgrade(a), newClusterRemove(a))
	return cmd
}

func memberClusters() listing[api.MemberCluster] {
	return listing[api.MemberCluster]{kind: "ClusterList", what: "member clusters", only: api.NoObjects,
		name:    func(c api.MemberCluster) string { return c.Name },
		example: "  fleetgate cluster list -o wide",
		of:      func(v api.View) []api.MemberCluster { return v.Clusters },
		table: func(items []api.MemberCluster, now time.Time, _ scope) *table.Table {
			return clusterTable(items, now)
		}}
}

// clusterTable shows the state of each cluster in one word, and since when it has been in that state.
func clusterTable(items []api.MemberCluster, now time.Time) *table.Table {
	t := &table.Table{Head: []string{"NAME", "STATE", "SINCE", "WHY"},
		WideHead: []string{"SERVER", "CREDENTIALS", "LABELS"}}
	for _, c := range items {
		state, since, why := clusterState(c)
		if c.Rollout != nil {
			why = strings.TrimPrefix(why+"; "+c.Rollout.String(), "; ")
		}
		if c.Drain != nil {
			why = strings.TrimPrefix(why+"; "+c.Drain.String(), "; ")
		}
		server := ""
		if c.Registration != nil {
			server = c.Registration.Server
		}
		t.Add([]string{c.Name, state, table.Age(now, since), orNone(why)}, orNone(server), credentials(c, now),
			orNone(labels.Set(c.Labels).String()))
	}
	return t
}

// credentials returns how long the credentials of a registered cluster are still valid.
func credentials(c api.MemberCluster, now time.Time) string {
	switch {
	case c.Registration == nil:
		return "<none>"
	case c.Registration.Expires.IsZero():
		return "do not expire"
	case now.After(c.Registration.Expires):
		return "expired"
	}
	return "valid for " + c.Registration.Expires.Sub(now).Round(time.Minute).String()
}

func clusterState(c api.MemberCluster) (state string, since int64, why string) {
	switch {
	case !c.Configured:
		return "NotConfigured", 0, "it is no longer in the configuration of any replica"
	case c.Registration != nil && c.Registration.Removing:
		return "Removing", 0, "its records are being removed"
	case c.Refused != "":
		return "Refused", 0, c.Refused
	case len(c.Readers()) == 0:
		return "Unread", 0, "no replica has reported reading it"
	}
	if c.IsPaused() {
		return "Paused", 0, "its changes are not applied until you run fleetgate cluster resume " + c.Name
	}
	worst := slices.MinFunc(c.Readers(), func(a, b api.ClusterReplica) int {
		return cmp.Or(cmp.Compare(readState(a), readState(b)), b.Since.Compare(a.Since))
	})
	state, since = readState(worst).String(), worst.Since.Unix()
	switch {
	case c.Held > 0 && worst.Synced:
		return "Held", 0, fmt.Sprintf("%d objects were deleted there, but are still served: restore them, or confirm "+
			"the deletion with fleetgate cluster resume %s", c.Held, c.Name)
	case readState(worst) != synced:
		why = strings.TrimSuffix(worst.Replica+": "+worst.Reason, ": ")
	case len(c.MissingOn) > 0:
		why = "not in the configuration of " + strings.Join(c.MissingOn, ", ")
	}
	return state, since, why
}

// reading is how well a replica reads a member cluster, worst first.
type reading int

const (
	unread   reading = iota
	degraded         // it was read completely, but changes may be missed
	synced
)

func (r reading) String() string { return [...]string{"Unread", "Degraded", "Synced"}[r] }

func readState(r api.ClusterReplica) reading {
	switch {
	case !r.Synced:
		return unread
	case r.Reason != "":
		return degraded
	}
	return synced
}

// askCluster returns a view with one member cluster.
func (a *replicaClient) askCluster(ctx context.Context, name string) (api.View, api.MemberCluster, error) {
	v, err := a.ask(ctx, api.Query{Cluster: name})
	if err != nil {
		return v, api.MemberCluster{}, err
	}
	c, err := clusterIn(v, name)
	return v, c, err
}

func clusterIn(v api.View, name string) (api.MemberCluster, error) {
	for _, c := range v.Clusters {
		if c.Name == name {
			return c, nil
		}
	}
	return api.MemberCluster{}, (&listFlags{cluster: name}).check(v)
}

// newClusterShow returns `fleetgate cluster show`.
func newClusterShow(a *replicaClient) *cobra.Command {
	var format string
	cmd := &cobra.Command{Use: "show NAME", Short: "Show a member cluster",
		Example: "  fleetgate cluster show prod-eu",
		Args:    cobra.ExactArgs(1)}
	addFormat(cmd, &format, "json, yaml")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v, c, err := a.askCluster(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if err := printList(a.out, format, c, describeCluster(v, c, a.now()), ""); err != nil {
			return err
		}
		return ledBy(v)
	}
	return cmd
}

func describeCluster(v api.View, c api.MemberCluster, now time.Time) *table.Table {
	state, since, why := clusterState(c)
	gateways, routes, proxies := servedIn(v, c.Name)
	t := &table.Table{Head: []string{"NAME", c.Name}}
	t.Add([]string{"State", strings.TrimSpace(state + " " + table.Age(now, since))})
	if why != "" {
		t.Add([]string{"Why", why})
	}
	if c.Drain != nil {
		drained := fmt.Sprintf("by %d%%", c.Drain.Percent)
		if c.Drain.Forced {
			drained += " with --force"
		}
		if !c.Drain.Since.IsZero() {
			drained += ", for " + table.Age(now, c.Drain.Since.Unix())
		}
		t.Add([]string{"Drained", drained})
	}
	if len(c.Labels) > 0 {
		t.Add([]string{"Labels", labels.Set(c.Labels).String()})
	}
	t.Add([]string{"Served", fmt.Sprintf("%d Gateways and %d routes, to %d proxies", gateways, routes, proxies)})
	if c.Rollout != nil {
		t.Add([]string{"Envoys", c.Rollout.String()})
	}
	r := c.Registration
	if r == nil {
		t.Add([]string{"Registered", "no: it is in the configuration of the replicas (--cluster)"})
		return t
	}
	by := r.Origin
	if by == "" {
		by = "fleetgate cluster add"
	}
	t.Add([]string{"Registered", fmt.Sprintf("%s ago, by %s", table.Age(now, r.Created.Unix()), by)})
	t.Add([]string{"Server", r.Server})
	t.Add([]string{"Scope", r.Scope.String()})
	t.Add([]string{"Credentials", credentials(c, now)})
	t.Add([]string{"Identity", r.UID})
	t.Add([]string{"Envoys connect to", r.XDS + ", and to " + r.Certificates + " for certificates"})
	if r.Edge || c.Edges > 0 {
		t.Add([]string{"Edge replicas", fmt.Sprintf("%d connected to the group", c.Edges)})
	}
	return t
}

// changeCluster sends the leader a request about a member cluster. action is the last part of the URL.
func (a *replicaClient) changeCluster(ctx context.Context, action string, request any) (api.ClusterAnswer, error) {
	answer, err := decodeAnswer[api.ClusterAnswer](a.change(ctx, "/v1/clusters/"+action, request))
	markReleasedPermissions(answer.Checks)
	return answer, err
}

// newClusterAction returns a command that sends the leader one request about a member cluster. done is the format
// of the message that reports success, with the name of the cluster as its argument.
func newClusterAction(a *replicaClient, action, short, done string) *cobra.Command {
	return withDryRun(&a.dryRun, &cobra.Command{Use: action + " NAME", Short: short, Args: cobra.ExactArgs(1),
		Example: "  fleetgate cluster " + action + " prod-eu",
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := a.changeCluster(cmd.Context(), action, api.ClusterRequest{Cluster: args[0]}); err != nil {
				return err
			}
			_, err := fmt.Fprintf(a.out, done+"\n", args[0])
			return err
		}})
}

// newClusterResume returns `fleetgate cluster resume`.
func newClusterResume(a *replicaClient) *cobra.Command {
	var yes bool
	var uid string
	cmd := &cobra.Command{Use: "resume NAME", Short: "Apply all changes from a member cluster again",
		Long: "Apply all changes from a member cluster again: those that wait because it is paused, and deletions\n" +
			"that are held because most of its objects disappeared at once. The command lists the deleted objects\n" +
			"that are still served, and asks for confirmation unless --yes is given. It confirms only the listed\n" +
			"deletions. If more objects disappear in the meantime, their deletion is held again.",
		Example: "  fleetgate cluster resume eu-1", Args: cobra.ExactArgs(1)}
	cmd.Flags().StringVar(&uid, "uid", "",
		"accept the home cluster, or one from --cluster, that was recreated and has this UID of kube-system")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v, c, err := a.askCluster(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if uid != "" && (v.Format == nil || v.Format.Level < format.RecreatedClusters) {
			return errors.New("replicas of an earlier release would ignore --uid: run fleetgate upgrade finish first")
		}
		if c.Registration != nil || c.Paused || uid != "" {
			_, err := a.changeCluster(cmd.Context(), "resume", api.ClusterResumeRequest{Cluster: c.Name, UID: uid})
			if err != nil && !errors.Is(err, errTried) {
				return err
			}
		}
		held := slices.DeleteFunc(v.Held, func(h api.HeldDeletions) bool { return h.Cluster != c.Name })
		if len(held) > 0 {
			if err := heldTable(held, a.now()).Write(a.out, true); err != nil {
				return err
			}
			if err := a.confirm(yes, "Stop serving these objects?"); err != nil {
				return err
			}
			if err := a.release(cmd.Context(), held); err != nil {
				return err
			}
		}
		if uid == "" && !c.IsPaused() { // Nothing above has fixed the cause of the failed reads.
			a.warnUnread(v, c.Name)
		}
		if a.dryRun {
			return a.tried("no deletions of " + c.Name + " are held")
		}
		_, err = fmt.Fprintf(a.out, "changes from %s are applied again\n", c.Name)
		return err
	}
	return withDryRun(&a.dryRun, cmd)
}

// newClusterRemove returns `fleetgate cluster remove`.
func newClusterRemove(a *replicaClient) *cobra.Command {
	var yes, force bool
	var context string
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Stop serving a member cluster, and remove it",
		Long: "Stop serving the Gateways and routes of a member cluster, delete its Envoys, and remove the cluster.\n" +
			"As in a rollout, the Envoys accept no new connections, and finish their active requests. If your\n" +
			"kubeconfig has a context for the cluster, its edge replicas and what fleetgate cluster add created\n" +
			"there are deleted too.\n\n" +
			"If DNS still sends clients to the cluster, the command refuses: run fleetgate cluster drain --wait\n" +
			"first.\n\n" +
			"If the cluster is configured with --cluster, first remove that setting from every replica. The\n" +
			"cluster's proxies keep their configuration until you run this command.\n\n" +
			"The command lists what will no longer be served, and the routes of other clusters that import its\n" +
			"Services. It asks for confirmation unless --yes is given. The objects get a last status that says so.",
		Example: "  fleetgate cluster remove eu-1",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&force, "force", false, "remove it even if DNS still sends clients to it")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.Flags().StringVar(&context, "member-context", "",
		"kubeconfig context of the cluster (default: one with its name or server)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v, c, err := a.askCluster(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		if c.Configured && c.Registration == nil {
			return fmt.Errorf("%s is still configured: remove it from --cluster of every replica first", args[0])
		}
		if err := a.describeRemoval(cmd.Context(), c); err != nil {
			return err
		}
		gateways, routes, proxies := servedIn(v, args[0])
		if err := a.confirm(yes, fmt.Sprintf("Stop serving %d Gateways and %d routes of %s to %d connected proxies?",
			gateways, routes, args[0], proxies)); err != nil {
			return err
		}
		answer, err := a.changeCluster(cmd.Context(), "remove", api.ClusterRemoveRequest{Cluster: args[0], Force: force})
		if a.dryRun && errors.Is(err, client.ErrUnknownCommand) { // what the removal would end is known all the same
			return nil
		}
		if err != nil {
			return err
		}
		if c.Registration != nil {
			answer.Notes = append(answer.Notes, a.cleanUp(cmd.Context(), context, c.Name, *c.Registration)...)
		}
		a.printNotes(append(answer.Notes, a.remainingAccess(cmd.Context(), c.Name)...))
		_, err = fmt.Fprintf(a.out, "%s is removed\n", args[0])
		return err
	}
	return withDryRun(&a.dryRun, cmd)
}

// remainingAccess returns a note on how to invalidate the certificates that a removed cluster has for east-west
// traffic, unless it is known that no other cluster has an east-west Gateway.
func (a *replicaClient) remainingAccess(ctx context.Context, removed string) []string {
	isEastWest := func(l api.Listener) bool { return l.Protocol == translate.EastWest }
	v, err := a.ask(ctx, api.Query{Only: api.Gateways, OmitLive: true})
	if err == nil && !slices.ContainsFunc(v.Gateways, func(g api.Gateway) bool {
		return g.Cluster != removed && slices.ContainsFunc(g.Listeners, isEastWest)
	}) {
		return nil
	}
	return []string{"east-west Gateways accept the certificates of " + removed + " for up to a year: to end that, " +
		"run fleetgate keys rotate seal, and then restart the Envoys of those Gateways"}
}

// describeRemoval prints what the removal of a member cluster will do.
func (a *replicaClient) describeRemoval(ctx context.Context, c api.MemberCluster) error {
	if err := a.printLosses(ctx, api.LossesRequest{Cluster: c.Name}); err != nil {
		return err
	}
	text := "Nothing in the cluster is changed, because the replicas no longer have access to it: statuses there stay " +
		"as they are."
	if r := c.Registration; r != nil {
		text = "Deleted in the cluster:\n"
		if !r.Scope.ReadOnly {
			text += "  the Envoys that Fleetgate runs, with their load balancers and addresses\n"
		}
		if r.Edge || c.Edges > 0 {
			text += "  its edge replicas, with their volumes and keys\n"
		}
		text += "  what fleetgate cluster add created: permissions, and the whole namespace " + registration.Namespace
	}
	_, err := fmt.Fprintln(a.out, text)
	return err
}

// cleanUp deletes what `fleetgate cluster add` created in a cluster, and its edge replicas, with the user's own
// permissions. It returns what the user still has to do.
func (a *replicaClient) cleanUp(ctx context.Context, context, cluster string, r api.Registration) []string {
	contexts := []string{context}
	if context == "" {
		contexts = registration.ContextsOf(a.person.Kubeconfig, cluster, r.Server)
	}
	why := fmt.Errorf("your kubeconfig has no context for %s", r.Server)
	for _, name := range contexts {
		p, err := registration.Open(a.person.Kubeconfig, name)
		if err == nil {
			err = p.RemoveFrom(ctx, r.UID)
		}
		if err == nil {
			return nil
		}
		why = err
	}
	return []string{fmt.Sprintf("Fleetgate's permissions in the cluster were not deleted: %v; if any are left over, "+
		"fleetgate --context NAME check shows how to delete them", why)}
}

// servedIn returns how many objects of a cluster are served, and to how many proxies.
func servedIn(v api.View, cluster string) (gateways, routes, proxies int) {
	for _, g := range v.Gateways {
		if g.Cluster == cluster {
			gateways++
		}
	}
	for _, r := range v.Routes {
		if r.Cluster == cluster {
			routes++
		}
	}
	for _, p := range v.Proxies {
		if of, _, _ := record.SplitName(p.Fleet); of == cluster && p.Connected {
			proxies++
		}
	}
	return gateways, routes, proxies
}
