// SPDX-License-Identifier: Apache-2.0

package globals

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/event"
)

const withFirewall = "firewall: {backendRef: {name: waf, port: 9001}}, "

// saveWithFirewall saves the policy p with a firewall whose Service exists.
func (w *world) saveWithFirewall(spec string) {
	w.save(home, "p", withFirewall+spec, event.Of(&corev1.Service{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Service"},
		ObjectMeta: metav1.ObjectMeta{Namespace: home.Namespace, Name: "waf"},
		Spec:       corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 9001}}}}))
}

func (w *world) firewallHealth(_ context.Context, _ string, fleets []string) traffic.PolicyCounts {
	out := traffic.PolicyCounts{}
	for _, fleet := range fleets {
		p := w.proxies[fleet]
		p.healthReads++
		if !p.agentless && strings.Contains(p.checks, "waf") {
			out[fleet] = append(make([]traffic.PolicyCount, p.soundEnvoys), traffic.PolicyCount{FirewallDown: p.firewallDown})
		}
	}
	return out
}

// findsFirewallDown checks the finding about cluster a. The severity "" means that there is none.
func (w *world) findsFirewallDown(severity string) {
	w.t.Helper()
	const want = "AccessPolicy fleetgate-system/p: FirewallUnreachable: Envoys in cluster a cannot reach the " +
		"firewall waf.fleetgate-system,"
	got := w.term.Findings()
	if severity == "" && len(got) == 0 {
		return
	}
	if len(got) != 1 || got[0].Severity != severity || !strings.HasPrefix(got[0].String(), want) {
		w.t.Fatalf("the findings are %v, want the severity %q", got, severity)
	}
}

func TestRolloutWaitsForAMissingFirewall(t *testing.T) {
	for _, global := range []string{"global: {}", "global: {soakSeconds: 0, maxRefusedPercent: 100}"} {
		w := newWorld(t, "a", "b")
		w.proxies[fleetA].firewallDown = true
		w.saveWithFirewall(global)
		w.settle(fleetA)
		w.settle()
		w.elect()
		w.settle()
		w.says("p", reasonPending, "can reach the firewall in cluster a. Waiting: b")
		w.findsFirewallDown(api.SeverityError)
		if n := w.proxies[fleetB].healthReads; n > 0 {
			t.Errorf("a Gateway without the policy was asked %d times", n)
		}
		w.proxies[fleetA].firewallDown = false
		w.runUntil(isFinished)
		w.findsFirewallDown("")
	}
}

func TestAWaveSoaksOnlyOnceItHasItsFirewall(t *testing.T) {
	w := newWorld(t, "a", "b")
	w.proxies[fleetA].firewallDown = true
	w.saveWithFirewall("global: {soakSeconds: 60, maxRefusedPercent: 100}")
	w.settle()
	w.step(time.Hour)
	w.proxies[fleetA].firewallDown = false
	for range 4 {
		w.step(firewallInterval)
	}
	w.says("p", reasonPending, "Waiting: b")
	w.runUntil(isFinished)
}

func TestRolloutGoesPastAMissingFirewall(t *testing.T) {
	for name, c := range map[string]struct {
		spec, severity string
		prepare        func(*world)
	}{
		"a report":         {"mode: Report, global: {}", api.SeverityWarning, func(*world) {}},
		"an emergency":     {"global: {emergency: true}", api.SeverityError, func(*world) {}},
		"a silent agent":   {"global: {}", "", func(w *world) { w.proxies[fleetA].agentless = true }},
		"a single Gateway": {"global: {}", api.SeverityError, func(w *world) { w.gateway("a", "other", "HTTP", nil) }},
		"a single Envoy":   {"global: {}", api.SeverityError, func(w *world) { w.proxies[fleetA].soundEnvoys = 1 }},
		"a drained cluster": {"global: {}", api.SeverityError, func(w *world) {
			w.changeCluster("a", func(c *store.Cluster) { c.Drained = 100 })
		}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, "a", "b")
			w.proxies[fleetA].firewallDown = true
			c.prepare(w)
			w.saveWithFirewall(c.spec)
			w.settle()
			w.says("p", reasonProgrammed, "in 2 of 2 clusters")
			w.findsFirewallDown(c.severity)
		})
	}
}

func TestFirewallIsDeletedUnderALivePolicy(t *testing.T) {
	w := newWorld(t, "a")
	w.saveWithFirewall("global: {}")
	w.settle()
	w.proxies[fleetA].firewallDown = true
	w.generation--
	w.save(home, "p", withFirewall+"global: {}")
	w.step(firewallInterval)
	w.step(firewallInterval)
	w.says("p", reasonInvalid, "it has become invalid without an edit, and stays in force as it was: enforced in 1")
	w.findsFirewallDown(api.SeverityError)
	w.save(home, "p", withFirewall+"global: {soakSeconds: 1}")
	w.says("p", reasonInvalid, "this version is invalid, so generation 1 stays")

	w.proxies[fleetA].agentless = true
	w.step(firewallInterval)
	w.findsFirewallDown(api.SeverityError)
	w.settle()
	w.findsFirewallDown("")
}

// The policy's rule stands in for the missing firewall, whose 503s Envoy counts in the same way.
func TestBrakeNamesTheFirewallWheneverRequestsBegin(t *testing.T) {
	w := newWorld(t, "a", "b")
	w.proxies[fleetA].firewallDown = true
	w.saveWithFirewall(blocking("/busy", ""))
	w.settle()
	w.step(time.Hour)
	w.send(map[string]int64{"/busy": 100})
	w.settle()
	w.says("p", reasonStopped, "check that waf.fleetgate-system has ready pods in that cluster")
	w.findsFirewallDown("")
}
