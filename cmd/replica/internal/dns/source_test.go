// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"log/slog"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Below its level, no record says that a Gateway takes part. That must not count as the removal of the annotation.
func TestAGatewayOfAnEarlierLevelIsNotComplete(t *testing.T) {
	c := replicatest.NewCommitted(t)
	pipe := servingtest.Pipeline(t, c, nil)
	source := replicaSource{&statuses.Reader{Store: c.DB, Pipeline: pipe, Globals: &globals.Controller{},
		Registry: servingtest.Registry(t),
		Progress: &converge.Progress{Store: c.DB, Pipeline: pipe,
			Acks: converge.NewAcks(slog.New(slog.DiscardHandler), converge.Hooks{})}}, nil}
	expect := func(when string, complete bool) {
		t.Helper()
		if err := pipe.Await(t.Context(), c.DB.Applied()); err != nil {
			t.Fatal(err)
		}
		if got := source.fleet(replicatest.Cluster + "/default/gw"); got.routesComplete != complete {
			t.Errorf("%s: %+v", when, got)
		}
	}
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Draining - 1}})
	earlier := translate.Config{Cluster: replicatest.Cluster, Level: format.Draining - 1}
	for k, p := range replicatest.Compile(t, earlier, gatewayWith("true")) {
		c.Propose(store.Op{Key: k, Content: new(p.Content())})
	}
	c.FinishSweep()
	expect("before the upgrade is finished", false)
	c.Apply(store.Command{Level: &store.LevelCommand{Level: format.Draining}})
	expect("before the Gateway is compiled again", false)
	c.Put(gatewayWith("true"))
	expect("afterwards", true)
}
