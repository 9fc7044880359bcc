// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/prometheus"
	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/steps"
	"github.com/fleetgate/fleetgate/loadtest/studies"
	"github.com/fleetgate/fleetgate/loadtest/study"
	"github.com/fleetgate/fleetgate/loadtest/subject"
)

// TestMeasureNoAlertDuringChurn runs the quick form of the study churn, while a real Prometheus scrapes replicas and
// Envoys through the PodMonitors. Each alert waits 5 s instead of its "for", which is longer than the study. The alerts
// about traffic then fire for a backend without pods.
func TestMeasureNoAlertDuringChurn(t *testing.T) {
	if !measuring {
		t.Skip("takes some minutes: make measure runs it")
	}
	b := start(t)
	installsWithHelm(b)
	b.kubectl("apply", "--server-side", "-f", podMonitorCRD(t))
	b.wait("crd/podmonitors.monitoring.coreos.com", "condition=Established")
	b.followsSection(section{page: "monitoring.md", heading: "## Set it up"})
	b.kubectl("apply", "-f", "../../subject/backend.yaml", "-f", "../../subject/local.yaml")
	b.kubectl("-n", subject.LocalNamespace, "wait", "deployment/backend", "--for=condition=Available", patience)
	b.kubectl("-n", subject.LocalNamespace, "wait", "gateway/"+subject.LocalGateway, "--for=condition=Programmed",
		patience)

	config, err := json.Marshal(map[string]any{"scrape_configs": b.scrapeConfigs(),
		"global":     map[string]string{"scrape_interval": "4s", "evaluation_interval": "2s"},
		"rule_files": []string{prometheus.FastFiringRules(t, "5s")}})
	if err != nil {
		t.Fatal(err)
	}
	server := prometheus.StartIn(t, b.r, string(config))
	server.Await(t, `count(up{job="fleetgate-replicas"} == 1) == 3 and min(up{job="fleetgate-proxies"}) == 1`)
	server.Await(t, `absent(ALERTS{alertname="FleetgateNoMetrics"})`) // Prometheus takes 5 s to find its targets

	began, target := time.Now(), b.runsChurn()
	changes := server.Await(t, `sum(fleetgate_change_propagation_seconds_count) > 50`)
	requests := server.Await(t, `sum(fleetgate_gateway_requests_total{code_class="2xx"}) > 0`)
	if fired := server.FiredAlerts(t, fmt.Sprintf("%.0fs", time.Since(began).Seconds())); len(fired) > 0 {
		t.Errorf("during the study, these fired: %v", fired)
	}
	t.Logf("%v changes and %v requests in %v; by stage, half of the changes took at most\n%v", changes[0].Value,
		requests[0].Value, time.Since(began).Round(time.Second),
		server.Await(t, `histogram_quantile(0.5, sum by (stage, le) (fleetgate_change_stage_seconds_bucket))`))
	b.losesBackend(server, target.Address)
}

func (b bench) runsChurn() *study.Subject {
	check := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	text, err := studies.Files.ReadFile("churn.yaml")
	check(err)
	churn, err := study.Parse("churn.yaml", text, steps.Kinds)
	check(err)
	owner, err := load.Self()
	check(err)
	target, err := subject.Find(b.Context(), subject.Options{Local: b.r},
		load.Mark{Run: "alerts", Owner: owner, Until: time.Now().Add(time.Hour)})
	check(err)
	_, err = study.Run(b.Context(), churn, study.Options{Quick: true, Seed: 1, Subjects: []*study.Subject{target}})
	check(err)
	return target
}

// losesBackend sends requests to a backend without pods, until the alerts about traffic have fired.
func (b bench) losesBackend(server *prometheus.Server, address string) {
	b.applies(`apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: lost, namespace: loadtest}
spec:
  parentRefs: [{name: fleetgate}]
  hostnames: [lost.example]
  rules: [{backendRefs: [{name: backend, port: 80}]}]`)
	b.eventually("the route", address, "lost.example", isWelcome)
	b.kubectl("-n", subject.LocalNamespace, "scale", "deployment/backend", "--replicas=0")
	want := []string{"FleetgateBackendErrors", "FleetgateBackendUnavailable", "FleetgateGatewayErrors"}
	var fired []string
	defer func() { b.Logf("without pods, these fired: %v", fired) }()
	b.until("the alerts about traffic fire", func() bool {
		for range 10 {
			b.eventually("503", address, "lost.example", func(r *http.Response, _ string, err error) bool {
				return err == nil && r.StatusCode == http.StatusServiceUnavailable
			})
		}
		fired = server.FiredAlerts(b, "1m")
		return !slices.ContainsFunc(want, func(name string) bool { return !slices.Contains(fired, name) })
	})
}
