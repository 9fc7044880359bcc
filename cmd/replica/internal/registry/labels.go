package registry

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const maxClusterLabels = 64

// ChangeLabels sets and removes labels of a member cluster. It works for both registered and configured clusters.
func (r *Registry) ChangeLabels(ctx context.Context, q api.ClusterLabelRequest) (answer api.ClusterAnswer, err error) {
	entry, stored := r.Store.Cluster(q.Cluster)
	switch {
	case !stored && r.Get(q.Cluster) == nil:
		return answer, fmt.Errorf("there is no member cluster %q; see fleetgate cluster list", q.Cluster)
	case entry.Origin != "" && !entry.Reclaims(""):
		return answer, fmt.Errorf("member cluster %s is registered by %s: set fleetgate.io/labels there", q.Cluster,
			entry.Origin)
	}
	next := labels.Merge(entry.Labels, q.Set)
	for _, name := range q.Remove {
		delete(next, name)
	}
	entry.Name, answer.Notes = q.Cluster, r.describeLabelEffects(q.Cluster, entry.Labels, next)
	if maps.Equal(next, entry.Labels) {
		return answer, nil
	}
	if err := r.setLabels(&entry, next); err != nil {
		return answer, err
	}
	return answer, r.commitRegistration(ctx, entry)
}

// describeLabelEffects returns a message for each global policy, which says whether a cluster has that policy once its
// labels have changed from before to after. A message about its pod network may come first.
func (r *Registry) describeLabelEffects(cluster string, before, after labels.Set) []string {
	state, out := r.pipe.Assembled(), r.describeNetworkChange(cluster, before, after)
	for _, name := range state.GlobalNames() {
		rollout, _, _ := state.GlobalRollout(name)
		if rollout == nil {
			continue
		}
		had := assemble.RolloutWithin(rollout, cluster, before) != nil
		gets := assemble.RolloutWithin(rollout, cluster, after) != nil
		verb := "does not get"
		switch {
		case gets && had:
			verb = "gets"
		case gets:
			verb = "gains"
		case had:
			verb = "loses"
		case slices.Contains(rollout.Waiting, cluster) && assemble.SelectsCluster(&rollout.Newest, cluster, after):
			verb = "waits for"
		}
		text := "with these labels, " + cluster + " " + verb + " the global policy " + name
		if !gets && !assemble.SelectsCluster(&rollout.Newest, cluster, after) {
			text += ", which selects " + rollout.Newest.Clusters
		}
		out = append(out, text)
	}
	return out
}

// setLabels validates the labels and stores them in the cluster's entry.
func (r *Registry) setLabels(entry *store.Cluster, all labels.Set) error {
	switch {
	case len(all) == 0:
		all = nil
	case len(all) > maxClusterLabels:
		return fmt.Errorf("a cluster may have %d labels, not %d: remove some", maxClusterLabels, len(all))
	case all.Has(record.LabelCluster):
		return fmt.Errorf("the label %s is always the name of the cluster: choose another", record.LabelCluster)
	case r.Store.Level() < format.GlobalPolicies:
		return fmt.Errorf("labels need format level %d: run fleetgate upgrade finish first", format.GlobalPolicies)
	}
	if _, err := labels.ValidatedSelectorFromSet(all); err != nil {
		return fmt.Errorf("a label is not valid: %w", err)
	}
	entry.Labels = all
	return nil
}

// HomeCluster returns the name of the member cluster in which Fleetgate is installed, or "" if there is none.
func (r *Registry) HomeCluster() string {
	if at := slices.IndexFunc(r.cfg.Clusters, func(c ClusterConfig) bool { return c.InCluster }); at >= 0 &&
		r.cfg.VoterIn == "" && r.cfg.EdgeOf == "" {
		return r.cfg.Clusters[at].Name
	}
	for _, entry := range r.Store.Clusters() {
		if entry.Home {
			return entry.Name
		}
	}
	return ""
}
