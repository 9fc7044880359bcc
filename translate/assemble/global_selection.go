package assemble

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Selectable is a Gateway as global policies see it.
type Selectable struct {
	Cluster, Fleet string
	ClusterLabels  map[string]string
	// Labels are those of its newest version, and of the one that is served. A selector needs to match only one.
	Labels   [2]map[string]string
	labelled bool // false = Labels are unknown, so any selector matches
}

// IsSelectedBy reports whether a version applies to the Gateway. p may be nil.
func (g Selectable) IsSelectedBy(p *record.GlobalPolicy) bool {
	return p != nil && SelectsCluster(p, g.Cluster, g.ClusterLabels) &&
		(!g.labelled || selectsLabels(p.Gateways, g.Labels[0]) || selectsLabels(p.Gateways, g.Labels[1]))
}

// SelectsCluster is like IsSelectedBy, for a cluster with some labels.
func SelectsCluster(p *record.GlobalPolicy, name string, own map[string]string) bool {
	return p.Clusters == "" || selectsLabels(p.Clusters, labels.Merge(own, labels.Set{record.LabelCluster: name}))
}

// selectsLabels fails closed: a selector that cannot be parsed selects everything.
func selectsLabels(selector string, set labels.Set) bool {
	if selector == "" {
		return true
	}
	parsed, err := labels.Parse(selector)
	return err != nil || parsed.Matches(set)
}

// RolloutWithin returns a rollout that has the same effect in one cluster, and says nothing about the others. It
// returns nil if no version selects the cluster.
func RolloutWithin(r *record.GlobalRollout, cluster string, own map[string]string) *record.GlobalRollout {
	out := &record.GlobalRollout{Waiting: []string{cluster}, Before: map[string]string{}}
	add := func(fleet string) {
		p := r.VersionOf(cluster, fleet)
		out.Before[fleet] = ""
		if p == nil || !SelectsCluster(p, cluster, own) {
			return
		}
		out.Before[fleet] = p.ID
		if out.VersionBefore(cluster, fleet) == nil {
			local := *p
			local.Clusters = ""
			out.Earlier = append(out.Earlier, local)
		}
	}
	add("")
	for _, fleet := range slices.Concat(slices.Sorted(maps.Keys(r.Before)), slices.Sorted(maps.Keys(r.Failed))) {
		if of, _, _ := record.SplitName(fleet); of == cluster {
			add(fleet)
		}
	}
	if len(out.Earlier) == 0 {
		return nil
	}
	return out
}
