package promises

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	adminclient "github.com/fleetgate/fleetgate/cmd/client"
)

// TestOperatorsActions runs the commands that change a group of three replicas, and finds each in the history.
func TestOperatorsActions(t *testing.T) {
	long(t)
	setenv(t, "USER", "ann")
	manifests := map[string]string{"gateway.yaml": base, "backends.yaml": backend("default", "a")}
	for i := range 7 {
		manifests[fmt.Sprint("r", i, ".yaml")] = route("default", fmt.Sprint("r", i), fmt.Sprint("/r", i), "a")
	}
	r := start(t, manifests)
	r.says("r6", "route", "list")
	r.until("three replicas have a vote", soon, func() bool {
		out, _ := r.command("replica", "list")
		return strings.Count(out, "Follower") == 2
	})
	cluster := r.viewPage(api.Query{}).Clusters[0].Name
	for _, c := range []struct{ command, prints, recorded string }{
		{"replica transfer replica-1", "is the leader", "made the leader"},
		{"log-level debug --replica replica-1 --for 10m", "debug   info", "set the log level to debug for 10m0s"},
		{"replica drain replica-1", "has no shards", "drained"},
		{"replica drain replica-1 --undo", "gets shards again", "no longer drained"},
		{"shard move 1 --undo", "the leader chooses", "let the leader choose its replica"},
		{"cluster pause " + cluster, "is paused", "paused"},
		{"cluster resume " + cluster, "applied again", "resumed"},
	} {
		r.says(c.prints, strings.Fields(c.command)...) // again, if it meets an election
		r.says("ann   "+c.recorded, "history", "--actions")
	}
	r.until("the replica logs at the new level", soon, func() bool {
		r.command("replica", "transfer", "replica-2") // a change of leader is logged at the level debug
		r.command("replica", "transfer", "replica-1")
		log, _ := os.ReadFile(filepath.Join(r.state, "replica-1", "serve.log"))
		return strings.Contains(string(log), "DEBUG")
	})
	r.until("the pages of the view have all its routes", soon, func() bool {
		return reflect.DeepEqual(r.routesOnPages(3), r.routesOnPages(0))
	})
}

// viewPage asks a follower or the leader for a page of the view, until one answers.
func (r *rig) viewPage(q api.Query) (v api.View) {
	r.t.Helper()
	r.until("a replica answers", soon, func() bool {
		var err error
		v, err = (&adminclient.Client{Servers: r.adminAddresses()}).View(r.t.Context(), q)
		return err == nil
	})
	return v
}

// routesOnPages returns the names of the routes on all pages of the view.
func (r *rig) routesOnPages(limit int) (names []string) {
	for q := (api.Query{Limit: limit}); ; {
		v := r.viewPage(q)
		if n := len(v.Gateways) + len(v.Routes); limit > 0 && n > limit {
			r.t.Fatalf("a page of %d has %d objects", limit, n)
		}
		for _, route := range v.Routes {
			names = append(names, route.Name)
		}
		q.Continue = v.Continue
		if q.Continue == "" {
			return names
		}
	}
}
