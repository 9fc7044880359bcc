// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"fmt"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func withClusters(t *testing.T, level int, clusters ...store.Cluster) (*Registry, *replicatest.Store) {
	db := replicatest.NewCommitted(t)
	db.Apply(store.Command{Level: &store.LevelCommand{Level: level}})
	for _, c := range clusters {
		db.Apply(store.Command{Cluster: &store.ClusterCommand{Cluster: c}})
	}
	return &Registry{Parts: Parts{Store: db.DB}}, db
}

func TestWhichClustersJoinWithANetworkOfTheirOwn(t *testing.T) {
	released, next := store.Cluster{Name: "home", UID: "1"}, store.Cluster{Name: "east", UID: "2"}
	labelled := store.Cluster{Name: "home", UID: "1", Labels: map[string]string{record.LabelNetwork: "main"}}
	paused := store.Cluster{Name: "files", UID: directoryUIDPrefix + "files"}
	for name, c := range map[string]struct {
		known []store.Cluster
		next  store.Cluster
		want  bool
	}{
		"the first of a new installation":   {nil, next, true},
		"a later one":                       {[]store.Cluster{{Name: "home", UID: "1", OwnNetwork: true}}, next, true},
		"one that was drained before":       {[]store.Cluster{{Name: "east", Drained: 100}}, next, true},
		"beside one of an earlier release":  {[]store.Cluster{released}, next, false},
		"beside one that has got the label": {[]store.Cluster{labelled}, next, true},
		"one of an earlier release":         {[]store.Cluster{labelled}, released, false},
		"a directory that is paused":        {nil, paused, false},
		"beside such a directory":           {[]store.Cluster{paused}, next, true},
	} {
		if r, _ := withClusters(t, format.PodNetworks, c.known...); r.joinsWithOwnNetwork(c.next) != c.want {
			t.Errorf("%s: want %t", name, c.want)
		}
	}
	if r, _ := withClusters(t, format.PodNetworks-1); r.joinsWithOwnNetwork(next) {
		t.Error("a cluster has a network of its own before the upgrade is finished")
	}
}

func TestAnotherNetworkIsPointedOut(t *testing.T) {
	main, typo := labels.Set{record.LabelNetwork: "main"}, labels.Set{record.LabelNetwork: "mian"}
	r, _ := withClusters(t, format.PodNetworks, store.Cluster{Name: "home", Labels: main})
	got := fmt.Sprint(r.describeNetworkChange("east", nil, main), r.describeNetworkChange("east", typo, typo),
		r.describeNetworkChange("east", main, typo))
	if want := "[] [] [with these labels, east is not in the pod network of home (main)]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// An operator's command may race with the writer's update of the ranges. Both must take effect.
func TestPodRangesConflictWithNoCommand(t *testing.T) {
	r, db := withClusters(t, format.PodNetworks, store.Cluster{Name: "home", UID: "1"})
	read, _ := r.Store.Cluster("home")
	ranges := []string{"10.244.0.0/16"}
	db.Apply(store.Command{Cluster: &store.ClusterCommand{Cluster: store.Cluster{Name: "home", PodRanges: ranges},
		PodRanges: true}})
	read.Paused = true
	db.Apply(store.Command{Cluster: &store.ClusterCommand{Cluster: read, Expect: read.Modified}})
	if now, _ := r.Store.Cluster("home"); !now.Paused || now.UID != "1" || !slices.Equal(now.PodRanges, ranges) {
		t.Errorf("the entry is %+v", now)
	}
}
