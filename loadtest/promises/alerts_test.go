package promises

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/prometheus"
)

// alerting is an installation that a real Prometheus watches.
type alerting struct {
	*rig
	prometheus *prometheus.Server
}

// TestMeasureAlertsFire causes real faults, and sees the chart's alerts fire and end. Their expressions are unchanged,
// but each waits 5 s instead of its "for". The small form has only the faults that stop no process, and its alerts do
// not wait.
func TestMeasureAlertsFire(t *testing.T) {
	long(t)
	a := startAlerting(t)
	if full { // A busy machine is a fault itself.
		a.isQuiet()
	}
	a.badObjects()
	a.forgottenActions()
	if !full {
		return
	}
	a.frozenEnvoy()
	a.signal(a.pidsOf("default/")[0], syscall.SIGSEGV)
	a.fires("FleetgateEnvoyCrashed", `gateway="gw"`)
	a.lostReplicas()
	row(t, "alerts that fired", "%v", a.prometheus.FiredAlerts(t, "1h"))
}

func startAlerting(t *testing.T) alerting {
	wait, replicas := "0s", "1"
	if full {
		wait, replicas = "5s", "3"
	}
	r := start(t, map[string]string{"gateway.yaml": base, "shop.yaml": route("default", "shop", "/shop", "a"),
		"backends.yaml": backend("default", "a") + backend("default", "b")}, "--test-re2-program", "100",
		"--replicas", replicas)
	if full {
		r.allVote()
	}
	r.waitLive("default", "shop", 1, soon)
	targets, err := json.Marshal(r.adminAddresses())
	if err != nil {
		t.Fatal(err)
	}
	return alerting{r, prometheus.Start(t, fmt.Sprintf(`
global: {scrape_interval: 2s, evaluation_interval: 2s}
rule_files: [%q]
scrape_configs: [{job_name: fleetgate-replicas, static_configs: [{targets: %s}]}]`,
		prometheus.FastFiringRules(t, wait), targets))}
}

// isQuiet checks that nothing fires without a fault.
func (a alerting) isQuiet() {
	a.prometheus.Await(a.t, `count_over_time(fleetgate_objects{kind="Route", state="live"}[1m]) > 10`)
	if fired := a.prometheus.FiredAlerts(a.t, "10s"); len(fired) > 0 { // before its first scrape, FleetgateNoMetrics does
		a.t.Fatalf("without a fault, these fire: %v", fired)
	}
}

// fires waits until an alert fires with some labels.
func (a alerting) fires(name, labels string) {
	a.t.Helper()
	began := time.Now()
	alert := a.prometheus.Await(a.t, fmt.Sprintf(`ALERTS{alertname=%q, alertstate="firing", %s}`, name, labels))
	row(a.t, name, "after %.0f s: %v", time.Since(began).Seconds(), alert[0].Metric)
}

func (a alerting) ends(names ...string) {
	a.t.Helper()
	a.prometheus.Await(a.t, fmt.Sprintf(`absent(ALERTS{alertname=~%q})`, strings.Join(names, "|")))
}

func (a alerting) badObjects() {
	secure := fmt.Sprintf("  - {name: https, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: cert}]}}\n",
		freeport.Take(a.t))
	gateway := strings.Replace(base, "PORT", fmt.Sprint(a.port), 1)
	files := map[string]string{
		"missing.yaml":  route("default", "missing", "/missing", "nothing"),
		"rejected.yaml": rejectedRoute("rejected", 0),
		"policy.yaml":   rangesPolicy("office", "misspelled", "192.0.2.0/24"),
		"secret.yaml":   newSigner(a.t).secret("cert", 2, "shop.example"), // it is valid for a day
	}
	for name, text := range files {
		a.save(name, text)
	}
	a.save("gateway.yaml", gateway+secure)
	a.fires("FleetgateChangeRejected", `object="HTTPRoute default/rejected"`)
	a.fires("FleetgateCertExpiring", `object="Secret default/cert"`)
	a.fires("FleetgateRouteNotLive", `object="HTTPRoute default/missing", state="invalid"`)
	a.fires("FleetgatePolicyNotLive", `object="AccessPolicy default/office"`)
	a.save("gateway.yaml", gateway)
	for name := range files {
		if err := os.Remove(filepath.Join(a.dir, name)); err != nil {
			a.t.Fatal(err)
		}
	}
	a.ends("FleetgateChangeRejected", "FleetgateCertExpiring", "FleetgateRouteNotLive", "FleetgatePolicyNotLive")
}

// forgottenActions does not wait for these alerts to end, since their expressions look back five minutes.
func (a alerting) forgottenActions() {
	a.save("shop.yaml", route("default", "shop", "/shop", "b"))
	a.waitLive("default", "shop", 2, soon)
	for _, args := range [][]string{{"rollback", "httproute/shop"}, {"cluster", "pause", "dev"}} {
		if out, code := a.command(args...); code != 0 {
			a.t.Fatalf("%v: %s", args, out)
		}
	}
	a.fires("FleetgateRollbackForgotten", `cluster="dev"`)
	a.fires("FleetgateClusterPaused", `cluster="dev"`)
	if out, code := a.command("cluster", "resume", "dev"); code != 0 {
		a.t.Fatal(out)
	}
}

func (a alerting) frozenEnvoy() {
	envoy := a.pidsOf("default/")[0]
	a.dev.Signal(syscall.SIGSTOP) // dev would restart the Envoy after a minute, just before the alert fires
	defer a.dev.Signal(syscall.SIGCONT)
	a.signal(envoy, syscall.SIGSTOP)
	defer func() { _ = syscall.Kill(envoy, syscall.SIGCONT) }()
	a.save("shop.yaml", route("default", "shop", "/moved", "b"))
	a.fires("FleetgateProxiesLagging", `cluster="dev"`)
	a.signal(envoy, syscall.SIGCONT)
	a.ends("FleetgateProxiesLagging")
}

// lostReplicas kills the leader, and then another replica.
func (a alerting) lostReplicas() {
	pids, leader := a.pids(), a.awaitView().Leader
	leader = leader[:strings.LastIndex(leader, "-")]
	a.dev.Signal(syscall.SIGSTOP) // dev would restart them
	defer a.dev.Signal(syscall.SIGCONT)
	a.signal(pids[leader], syscall.SIGKILL)
	a.fires("FleetgateReplicaUnreachable", "")
	a.fires("FleetgateScrapeFailing", "")
	a.says("<unknown>", "history", "httproute/shop", "--limit", "1")
	a.prometheus.Await(a.t, `fleetgate_objects{kind="Route", state="live"} == 1`) // the new leader has counted
	other := "replica-1"
	if other == leader {
		other = "replica-2"
	}
	a.signal(pids[other], syscall.SIGKILL)
	a.fires("FleetgateNoLeader", "")
	a.dev.Signal(syscall.SIGCONT)
	a.ends("FleetgateNoLeader", "FleetgateReplicaUnreachable", "FleetgateScrapeFailing")
}
