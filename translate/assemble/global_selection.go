package assemble

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Selectable holds the attributes by which global policies select a Gateway.
type Selectable struct {
	Cluster, Fleet string
	ClusterLabels  map[string]string
	// Labels holds the labels of the Gateway's newest version and of its served version. A selector needs to match only
	// one of the two.
	Labels      [2]map[string]string
	labelsKnown bool // if false, any Gateway selector matches
}

// IsSelectedBy reports whether a version of a global policy applies to the Gateway. p may be nil.
func (g Selectable) IsSelectedBy(p *record.GlobalPolicy) bool {
	return p != nil && SelectsCluster(p, g.Cluster, g.ClusterLabels) &&
		(!g.labelsKnown || selectsLabels(p.Gateways, g.Labels[0]) || selectsLabels(p.Gateways, g.Labels[1]))
}

// SelectsCluster reports whether a policy selects the cluster with the given name and labels.
func SelectsCluster(p *record.GlobalPolicy, name string, own map[string]string) bool {
	return p.Clusters == "" || selectsLabels(p.Clusters, labels.Merge(own, labels.Set{record.LabelCluster: name}))
}

// selectsLabels reports whether a selector matches the labels. It fails closed: a selector that cannot be parsed
// selects everything.
func selectsLabels(selector string, set labels.Set) bool {
	if selector == "" {
		return true
	}
	parsed, err := labels.Parse(selector)
	return err != nil || parsed.Matches(set)
}

// RolloutWithin returns a copy of a rollout that has the same effect in the given cluster, and reveals nothing about
// other clusters. own holds that cluster's labels. It returns nil if no version of the policy selects the cluster.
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
	addTrials(out, r, cluster, own)
	return out
}

// addTrials copies the trials of a cluster and its fleets, with the proven versions, which provenAddresses needs.
func addTrials(to, from *record.GlobalRollout, cluster string, own map[string]string) {
	to.Trials = map[string]record.GlobalTrial{}
	for name, trial := range from.Trials {
		if of, _, _ := record.SplitName(name); name == cluster || of == cluster {
			to.Trials[name] = record.GlobalTrial{Version: trial.Version}
		}
	}
	for _, p := range from.Earlier {
		isProven := slices.Contains(slices.Collect(maps.Values(to.Trials)), record.GlobalTrial{Version: p.ID})
		isCopied := slices.ContainsFunc(to.Earlier, func(other record.GlobalPolicy) bool { return other.ID == p.ID })
		if isProven && !isCopied && SelectsCluster(&p, cluster, own) {
			p.Clusters = ""
			to.Earlier = append(to.Earlier, p)
		}
	}
	if len(to.Trials) == 0 {
		to.Trials = nil
	}
}
