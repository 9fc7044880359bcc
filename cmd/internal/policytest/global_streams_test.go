// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// globalVersion compiles a version of a global policy, and does not roll it out.
func (r *rig) globalVersion(name, fields string) record.GlobalPolicy {
	var p record.Policy
	for _, put := range r.compiler.Apply(r.parse(everywhere(name, fields))).Puts {
		r.must(record.Unmarshal(put.Payload, &p))
	}
	return *p.Global
}

// putOnTrial serves a version of a global policy as during the wave of the rig's cluster, by the group or by an edge
// replica.
func (r *rig) putOnTrial(name string, proven, newest record.GlobalPolicy, byEdge bool) {
	rollout := &record.GlobalRollout{Newest: newest, Earlier: []record.GlobalPolicy{proven},
		Before: map[string]string{"": proven.ID}, Reached: []string{r.cluster},
		Trials: map[string]record.GlobalTrial{r.cluster: {Version: proven.ID}}}
	if byEdge {
		rollout = assemble.RolloutWithin(rollout, r.cluster, nil)
	}
	payload, err := record.Marshal(rollout)
	r.must(err)
	r.commit(translate.Output{Puts: []translate.Put{{Key: record.Key{Kind: record.KindGlobal, Name: name},
		Payload: payload}}})
	r.acknowledged()
}

// TestAGlobalPolicyOnTrialCountsOnlyItsNewRefusals covers TCP listeners, and TLS listeners of both modes. The policy's
// ranges contain those of other policies, lie within them, or equal them.
func TestAGlobalPolicyOnTrialCountsOnlyItsNewRefusals(t *testing.T) {
	t.Parallel()
	t.Run("served by the group", func(t *testing.T) { countsOnlyNewRefusals(t, false) })
	t.Run("served by an edge replica", func(t *testing.T) { countsOnlyNewRefusals(t, true) })
}

func countsOnlyNewRefusals(t *testing.T, byEdge bool) {
	tcp, passthrough, terminated := freeport.Take(t), freeport.Take(t), freeport.Take(t)
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	_, certificate := selfSigned(t, "a")
	r := start(t, streamGateway(tcp, passthrough)+
		fmt.Sprintf("  - {name: ended, port: %d, protocol: TLS, tls: {mode: Terminate, certificateRefs: [{name: a}]}}\n",
			terminated)+certificate+
		serviceAt("greeter", greeter(t))+serviceAt("secure", secure.Listener.Addr().(*net.TCPAddr).Port)+
		streamRoute("TCPRoute", "db", "", "greeter")+streamRoute("TLSRoute", "a", "hostnames: [a.example],", "secure")+
		policy("AccessPolicy", "own", "Gateway/edge", "addresses: {deny: [127.0.1.1, 127.0.4.0/24]}")+
		everywhere("other", "addresses: {deny: [127.0.1.2, 127.0.5.1]}"))
	enters := map[string]func(from string) bool{
		"TCP":         func(from string) bool { return greets(from, tcp) },
		"passthrough": func(from string) bool { return shakesHands(from, passthrough, "a.example") },
		"terminated":  func(from string) bool { return shakesHands(from, terminated, "a.example") },
	}
	kept, err := dialFrom("127.0.0.3", tcp)
	r.must(err)
	defer kept.Close()
	answers := bufio.NewReader(kept)
	_, err = answers.ReadString('\n')
	r.must(err)

	counter := traffic.NewRecentCounter(http.DefaultTransport, fmt.Sprint("http://127.0.0.1:", r.admin))
	count := func() traffic.Passage {
		var c *traffic.PolicyCount
		r.until("Envoy lists its counters", func() bool {
			c = counter.Answer(traffic.Query{Policy: "shop/block"}).Policy
			return c != nil
		})
		return c.Connections
	}
	passes, counted, uncounted := traffic.Passage{Reached: 1, Passed: 1}, traffic.Passage{Reached: 1}, traffic.Passage{}
	proven := r.globalVersion("block", "addresses: {deny: [127.0.1.3, 127.0.2.0/24]}")
	for _, c := range []struct {
		addresses, refusedAnew string
		clients                map[string]traffic.Passage
	}{
		{"deny: [127.0.1.0/24, 127.0.2.1, 127.0.4.1, 127.0.5.1]", "127.0.1.4", map[string]traffic.Passage{
			"127.0.0.3": passes, "127.0.2.2": passes, "127.0.1.4": counted, "127.0.1.1": uncounted, "127.0.1.2": uncounted,
			"127.0.1.3": uncounted, "127.0.2.1": uncounted, "127.0.4.1": uncounted, "127.0.5.1": uncounted}},
		{"allow: [127.0.0.3]", "127.0.2.2", nil},
		{"deny: [0.0.0.0/0, '::/0']", "127.0.0.3", map[string]traffic.Passage{"127.0.0.3": counted,
			"127.0.2.2": uncounted, "127.0.4.1": uncounted}},
	} {
		r.putOnTrial("block", proven, r.globalVersion("block", "addresses: {"+c.addresses+"}"), byEdge)
		for _, try := range enters {
			r.until("the version is in force", func() bool { return !try(c.refusedAnew) })
		}
		for kind, try := range enters {
			for from, want := range c.clients {
				before := count()
				if got := try(from); got != (want == passes) || count() != before.Plus(want) {
					t.Errorf("%s, %s from %s: enters %v, and the count goes from %+v to %+v, want %+v more", c.addresses,
						kind, from, got, before, count(), want)
				}
			}
		}
	}
	fmt.Fprintln(kept, "still here")
	_, err = answers.ReadString('\n')
	r.must(err)
}
