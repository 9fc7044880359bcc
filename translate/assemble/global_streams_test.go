// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestAnEdgeReplicaHasTheListenersOfTheGroup draws rollouts of a policy with addresses, for a Gateway with a TCPRoute.
func TestAnEdgeReplicaHasTheListenersOfTheGroup(t *testing.T) {
	const fleet = "c/infra/gw"
	r, k := rand.New(rand.NewPCG(1, 4)), record.Key{Kind: record.KindGlobal, Name: "block"}
	version := func(n byte) record.GlobalPolicy {
		denied := []netip.Prefix{netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, n, 0}), 23+r.IntN(2)).Masked()}
		return record.GlobalPolicy{ID: fmt.Sprint(n), Clusters: pick(r, "", "", "env=other"), Attached: record.Attached{
			Policy: record.Object{Name: k.Name}, Guard: &record.Guard{Addresses: &record.Addresses{Deny: denied}}}}
	}
	w, group, _ := sharedService(t)
	_, edge, _ := sharedService(t)
	var gateway record.Gateway
	at := record.Key{Cluster: "c", Namespace: "infra", Kind: record.KindGateway, Name: "gw"}
	if err := record.Unmarshal(w.last[at].Cur.Payload, &gateway); err != nil {
		t.Fatal(err)
	}
	gateway.Level = format.ConnectionBrakes
	group.Apply([]Change{w.put(at, gateway)})
	edge.Apply([]Change{w.put(at, gateway)})
	counting := 0
	for range 150 {
		rollout := &record.GlobalRollout{Newest: version(3), Earlier: []record.GlobalPolicy{version(1), version(2)},
			Before: map[string]string{"": pick(r, "", "1", "2")}, Waiting: pick(r, nil, nil, []string{"c"}),
			Failed: map[string]string{fleet: pick(r, "", "", "it crashes")}, Trials: map[string]record.GlobalTrial{}}
		for _, name := range []string{"c", fleet, "d"} {
			if r.IntN(2) == 0 {
				rollout.Trials[name] = record.GlobalTrial{Version: pick(r, "", "1", "2")}
			}
		}
		group.Apply([]Change{w.put(k, rollout)})
		if part := RolloutWithin(rollout, "c", nil); part != nil {
			edge.Apply([]Change{w.put(k, part)})
		} else {
			edge.Apply([]Change{w.remove(k)})
		}
		listeners := func(s *State) (out []byte) {
			for _, l := range filter(s.Resources(fleet), func(l resource.Resource) bool { return l.Type == resource.Listener }) {
				out = append(out, slices.Concat(l.Bytes...)...)
			}
			return out
		}
		if !bytes.Equal(listeners(edge), listeners(group)) {
			t.Fatalf("the listeners differ for %+v", rollout)
		}
		if bytes.Contains(listeners(group), []byte(resource.GlobalPrefix+"/"+k.Name)) {
			counting++
		}
	}
	if counting == 0 {
		t.Error("no listener counts refusals")
	}
}
