// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/loadtest/internal/prometheus"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// The module with the CRD of PodMonitors, and its checksum.
const (
	operatorModule = "github.com/prometheus-operator/prometheus-operator@v0.95.2"
	operatorSum    = "h1:34HaXsNvu5XvAtm0cjzSeRLZOtNugag/HBOfL7lsjXE="
)

// withMember adds the cluster c2, with edge replicas.
const withMember = `
set -ex
helm --kube-context c1 upgrade fleetgate deploy/chart -n fleetgate-system --reuse-values \
	--set xdsService.enabled=true
address='jsonpath={.status.loadBalancer.ingress[0].ip}'
kubectl --context c1 -n fleetgate-system wait service/fleetgate-elsewhere --for "$address" --timeout 4m
xds=$(kubectl --context c1 -n fleetgate-system get service/fleetgate-elsewhere -o "$address"):18000
kubectl --context c2 apply --server-side -f deploy/crds
fleetgate --context c1 cluster add c2 --yes --api-server MEMBER --xds "$xds"
fleetgate --context c1 cluster edge c2 | kubectl --context c2 apply -f -
kubectl --context c2 -n fleetgate-system rollout status statefulset/fleetgate-edge --timeout 4m
`

// TestMeasureMonitoring: a real Prometheus, configured from the PodMonitors in two clusters, scrapes all replicas, edge
// replicas and Envoys. Every query of the dashboards in the chart's ConfigMaps then has data.
func TestMeasureMonitoring(t *testing.T) {
	if !measuring {
		t.Skip("takes some minutes: make measure runs it")
	}
	home, away := installsMonitoring(t)
	configs := append(home.scrapeConfigs(), away.scrapeConfigs()...)
	config, err := json.Marshal(map[string]any{"global": map[string]string{"scrape_interval": "5s"},
		"scrape_configs": configs})
	if err != nil {
		t.Fatal(err)
	}
	server := prometheus.StartIn(t, home.r, string(config))
	for job, pods := range map[string]int{"replicas": 3, "edge": 2, "proxies": 2} {
		server.Await(t, fmt.Sprintf(`count(up{job="fleetgate-%s"} == 1) == %d`, job, pods))
	}
	t.Log("\n" + server.DescribeTargets())
	home.admitsPrometheus()

	queries := append(home.dashboardQueries(nil), home.dashboardQueries(map[string]string{
		"cluster": "home|c2", "namespace": "default", "gateway": "nginx-gateway", "route_namespace": "default",
		"route": "a|broken", "backend": "nginx-service"})...)
	// These metrics exist only with --dns-domains, or with a policy in Report mode. This installation has neither.
	queries = slices.DeleteFunc(queries, func(q prometheus.DashboardQuery) bool {
		return strings.Contains(q.Expr, "fleetgate_dns_") || strings.Contains(q.Expr, "fleetgate_policy_reported_")
	})
	for _, route := range []string{"a", "b"} {
		queries = append(queries, prometheus.DashboardQuery{Source: "one of two routes to a Service", Expr: fmt.Sprintf(
			`rate(fleetgate_route_requests_total{gateway="nginx-gateway", route=%q, backend="nginx-service"}[1m]) > 0`,
			route)})
	}
	home.worksUntilShown(server, queries)
	t.Logf("all %d queries have data", len(queries))
}

// installsMonitoring follows the manual. Each cluster gets one Envoy, and the home cluster also what some panels need:
// an HTTPS listener, and a route that is not live.
func installsMonitoring(t *testing.T) (home, away yard) {
	b := startClusters(t, 2)
	member, crd := bench{t, b.r, b.r.Cluster(1)}, podMonitorCRD(t)
	installsWithHelm(b)
	script := strings.ReplaceAll(withMember, "MEMBER", "https://"+member.c.NodeIP.String()+":6443")
	if out, err := b.shell(readmePrelude + operatorPrelude + script); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, c := range []bench{b, member} {
		c.kubectl("apply", "--server-side", "-f", crd)
		c.wait("crd/podmonitors.monitoring.coreos.com", "condition=Established")
		acceptsClass(c)
		c.kubectl("patch", "envoyfleet/lab", "--type=merge", "-p", `{"spec": {"replicas": 1, "routeMetrics": {}}}`)
		programs(c)
	}
	b.followsSection(section{page: "monitoring.md", heading: "## Set it up"})
	b.followsSection(section{page: "monitoring.md", heading: "### Member clusters",
		replace: []string{"prod-eu", member.c.Name}})

	home, away = yardOf(b), yardOf(member)
	home.hasCertificate("shop")
	home.kubectl("patch", "gtw", "nginx-gateway", "--type=json", "-p", `[{"op": "add", "path": "/spec/listeners/-",
		"value": {"name": "https", "protocol": "HTTPS", "port": 8443,
			"tls": {"certificateRefs": [{"name": "shop"}]}}}]`)
	home.makeRoute("broken", "broken.example", "missing")
	home.serves("a")
	home.serves("b")
	away.serves("a")
	return home, away
}

// podMonitorCRD returns the file of the Prometheus Operator's own CRD, against which API servers validate.
func podMonitorCRD(t *testing.T) string {
	cmd := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", operatorModule)
	cmd.Dir = t.TempDir()
	out, err := cmd.Output()
	var module struct{ Dir, Sum string }
	if err = errors.Join(err, json.Unmarshal(out, &module)); err != nil || module.Sum != operatorSum {
		t.Fatalf("want the checksum %s: %v\n%s", operatorSum, err, out)
	}
	return filepath.Join(module.Dir, "example/prometheus-operator-crd/monitoring.coreos.com_podmonitors.yaml")
}

// scrapeConfigs converts the PodMonitors of the cluster, with the Secrets and ConfigMaps that they name.
func (b bench) scrapeConfigs() (all []any) {
	var monitors struct {
		Items []struct {
			Metadata metav1.ObjectMeta
			Spec     json.RawMessage
		}
	}
	b.read(&monitors, "podmonitors")
	cluster := prometheus.Cluster{Name: b.c.Name, Kubeconfig: b.c.NodeKubeconfig, File: b.fileWithEntry}
	for _, m := range monitors.Items {
		configs, err := cluster.ScrapeConfigs(m.Metadata.Namespace, m.Metadata.Name, m.Spec)
		if err != nil {
			b.Fatal(err)
		}
		all = append(all, configs...)
	}
	return all
}

func (b bench) fileWithEntry(kind, namespace, name, key string) string {
	path := "jsonpath={.data." + strings.ReplaceAll(key, ".", `\.`) + "}"
	b.kubectl("-n", namespace, "wait", kind+"/"+name, "--for="+path, patience)
	content := []byte(b.kubectl("-n", namespace, "get", kind, name, "-o", path))
	var err error
	if kind == "secret" {
		content, err = base64.StdEncoding.AppendDecode(nil, content)
	}
	file := filepath.Join(b.TempDir(), key)
	if err = errors.Join(err, os.WriteFile(file, content, 0o600)); err != nil {
		b.Fatal(err)
	}
	return file
}

// admitsPrometheus evaluates the NetworkPolicies, which the local clusters do not enforce. It also checks that the
// token of the PodMonitors opens nothing but metrics.
func (b bench) admitsPrometheus() {
	var policies networkingv1.NetworkPolicyList
	var replica corev1.Pod
	b.read(&policies, "networkpolicies")
	b.read(&replica, "pod", "fleetgate-0")
	for namespace, want := range map[string]bool{"monitoring": true, "shop": false} {
		admits := func(r networkingv1.NetworkPolicyIngressRule) bool {
			return b.lets(r, 9901, nil, map[string]string{corev1.LabelMetadataName: namespace})
		}
		if got := slices.ContainsFunc(policies.Items, func(p networkingv1.NetworkPolicy) bool {
			return selects(b, &p.Spec.PodSelector, replica.Labels) && slices.ContainsFunc(p.Spec.Ingress, admits)
		}); got != want {
			b.Errorf("the namespace %s reaches the admin port = %v", namespace, got)
		}
	}
	account := "--as=system:serviceaccount:" + install.Namespace + ":fleetgate-metrics"
	if out, _ := b.try("auth", "can-i", "get", "/v1/view", account); out != "no" {
		b.Errorf("may the scraper get /v1/view? %s", out)
	}
}

// dashboardQueries finds the dashboards as Grafana's sidecar does.
func (b bench) dashboardQueries(variables map[string]string) (all []prometheus.DashboardQuery) {
	var maps corev1.ConfigMapList
	b.read(&maps, "configmaps", "-l", "grafana_dashboard=1")
	if len(maps.Items) != 2 {
		b.Fatalf("%d ConfigMaps have dashboards, want 2", len(maps.Items))
	}
	for _, m := range maps.Items {
		for file, text := range m.Data {
			queries, err := prometheus.DashboardQueries([]byte(text), variables)
			if err != nil || len(queries) == 0 {
				b.Fatalf("%s has %d queries: %v", file, len(queries), err)
			}
			all = append(all, queries...)
		}
	}
	return all
}

// worksUntilShown sends requests and changes a route, until all queries have data in the same round.
func (y yard) worksUntilShown(server *prometheus.Server, queries []prometheus.DashboardQuery) {
	pace := time.NewTicker(2 * time.Second)
	defer pace.Stop()
	for round, start := 0, time.Now(); ; round++ {
		for _, host := range []string{"a.example", "b.example", "broken.example"} {
			if _, _, err := y.curl(y.Context(), y.address, host); err != nil {
				y.Fatal(err)
			}
		}
		if _, err := y.call(y.address, "broken.example", "/com.example/Login"); err == nil {
			y.Fatal("a gRPC call to a route without a backend succeeds")
		}
		y.kubectl("patch", "httproute", "b", "--type=merge", "-p",
			fmt.Sprintf(`{"spec": {"hostnames": ["b.example", "round-%d.example"]}}`, round))
		var empty error
		for _, q := range queries {
			empty = errors.Join(empty, server.CheckHasData(q))
		}
		if empty == nil {
			return
		}
		if time.Since(start) > bound {
			y.Fatalf("%v\n%s", empty, server.DescribeTargets())
		}
		<-pace.C
	}
}
