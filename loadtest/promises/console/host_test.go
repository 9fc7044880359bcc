// SPDX-License-Identifier: Apache-2.0

package console

import (
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/browser"
)

const (
	exportOfAPI = "---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, " +
		"metadata: {name: api, namespace: shop}}\n"
	toImport = "backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: api, port: 80}]"
	// globalBlock refuses the path /admin in all clusters.
	globalBlock = "{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: block, namespace: " +
		"fleetgate-system}, spec: {global: {emergency: true}, rules: [{action: Deny, match: {paths: " +
		"[{prefix: /admin}]}}, {action: Allow}]}}\n"
)

// TestHostnames follows a hostname that two clusters serve with an imported Service, behind a global policy.
func TestHostnames(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	dir, program := t.TempDir(), build(t)
	in := installation{browser: browser.Start(t), east: filepath.Join(dir, "east"), west: filepath.Join(dir, "west")}
	const class = "  gatewayClassName: envoy\n"
	in.eastPort = newCluster(t, in.east, class,
		class+"  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: measured}}\n")
	save(t, in.east, "fleet.yaml", "{apiVersion: fleetgate.io/v1alpha1, kind: EnvoyFleet, "+
		"metadata: {name: measured, namespace: shop}, spec: {routeMetrics: {limit: 10}}}")
	newCluster(t, in.west, class, class+"  allowedListeners: {namespaces: {from: Same}}\n")
	save(t, in.east, "block.yaml", globalBlock)
	save(t, in.east, "api.yaml", backend(t)+exportOfAPI+route("api", toImport)+
		strings.Replace(route("any", to("web")), "any.example.com", `"*.example.org"`, 1))
	save(t, in.west, "api.yaml", backend(t)+exportOfAPI+route("api", to("wbe")))
	save(t, in.west, "tenant.yaml", tenant("api", freeport.Take(t))+certificate(t, "api", "api.example.com", -2)+
		strings.NewReplacer("name: api,", "name: secure,", "{name: edge}", "{kind: ListenerSet, name: api}").
			Replace(route("api", to("web"))))
	in.direct, in.dev = serveConsole(t, program, "dev", "--dir", in.east, "--dir", in.west, "--envoys", "1",
		"--state", filepath.Join(dir, "state"))
	in.admin = strings.TrimSuffix(strings.TrimPrefix(in.direct, "http://"), "/ui/")
	in.proxy, _ = serveConsole(t, program, "console", "--no-browser", "--server", in.admin)
	until(t, "the route and the global policy are in force", 5*time.Minute, func() bool {
		return in.status(t, "api.example.com", "/") == http.StatusOK &&
			in.status(t, "api.example.com", "/admin") == http.StatusForbidden
	})

	t.Run("the commands show it", func(t *testing.T) { in.runHostCommands(t, program) })
	t.Run("the search leads to its page", in.showHostname)
	t.Run("a finding leads to its records", in.showRecords)
	t.Run("a global policy has its rules and clusters", in.showGlobalPolicy)
	t.Run("the graph has refusals and clusters", in.showClusterShares)
}

func (in installation) runHostCommands(t *testing.T, program string) {
	for args, wanted := range map[string][]string{
		"list":                         {"*.example.org east 1 Unmanaged", "api.example.com east,west 3 Unmanaged"},
		"show a.b.example.org":         {"Hostname *.example.org"},
		"show unknown.example":         {`no route serves "unknown.example"`},
		"prune --dry-run":              {"no --dns-domains"},
		"show api.example.com -o json": {`"reason": "BackendNotFound"`},
		"show api.example.com": {"west/shop/edge BackendNotFound", "CertificateExpired",
			"AccessPolicy fleetgate-system/block true false", "its ports, with all hostnames"},
	} {
		until(t, "fleetgate host "+args+" prints "+strings.Join(wanted, " and "), time.Minute, func() bool {
			out, _ := exec.Command(program, append([]string{"--server", in.admin, "host"},
				strings.Fields(args)...)...).CombinedOutput()
			said := strings.Join(strings.Fields(string(out)), " ")
			return !slices.ContainsFunc(wanted, func(text string) bool { return !strings.Contains(said, text) })
		})
	}
}

// refuseUntil sends requests, of which the global policy refuses half, until a page shows a text.
func (in installation) refuseUntil(t *testing.T, p *browser.Page, selector, text string) {
	t.Helper()
	until(t, selector+" shows "+text, time.Minute, func() (shown bool) {
		in.status(t, "api.example.com", "/")
		in.status(t, "api.example.com", "/admin")
		p.Eval("Boolean("+browser.Find(selector, text)+")", &shown)
		return shown
	})
}

func (in installation) showHostname(t *testing.T) {
	p := open(t, in.browser, in.proxy)
	p.WaitForText("h1", "error")
	p.Eval(`location.hash = "#/search?q=api"`, new(string))
	p.Click("td a", "api.example.com")
	p.WaitForText("h1", "Hostname api.example.com")
	p.WaitForText("td .badge.bad", "BackendNotFound")
	p.WaitForText("tr:has(a[href^='#/certificate']) .badge.bad", "CertificateExpired")
	p.WaitForText("td", "lacks the annotation fleetgate.io/dns")
	in.refuseUntil(t, p, ".refused", "with 401, 403 or 429")
	p.WaitForText(".refused", "by policies")
	p.WaitForText("tr:has(a[href$='name=west']) td", "no data") // Its fleet has no routeMetrics.
	p.Click(".links a", "All hostnames")
	p.Click("td a", "*.example.org")
	p.WaitForText("h1", "Hostname *.example.org")
	p.Eval(`location.hash = "#/host?name=a.b.example.org"`, new(string))
	p.WaitForText(".facts", "is served as *.example.org")
}

// showRecords adds what a leader knows about DNS to the answers, because directories of manifests have no DNSEndpoints.
func (in installation) showRecords(t *testing.T) {
	p := open(t, in.browser, in.direct)
	p.WaitForText("h1", "error")
	p.Eval(`{
		const finding = {severity: "Error", reason: "DeletionsHeld", message: `+browser.Quote(markup)+`,
			subject: {kind: "Hostname", name: "api.example.com"}, hostnames: ["api.example.com"]};
		const plain = fetch;
		window.fetch = async (url, options) => {
			const answer = await (await plain(url, options)).json();
			if (url.endsWith("/overview")) answer.findings.unshift(finding);
			if (url.includes("/host?")) {
				answer.dns = {state: "NotInZone", targets: ["192.0.2.7"], answer: {targets: ["198.51.100.1"]},
					findings: [finding]};
				answer.gateways[0].addresses = [{address: "192.0.2.7", inDNS: true, probe: "Dead"}];
			}
			return Response.json(answer);
		};
	}; true`, new(bool))
	p.WaitForText(".findings .command", "fleetgate host prune --dry-run")
	p.Click(".findings a", "Hostname api.example.com")
	p.WaitForText(".callout.bad", markup)
	p.WaitForText("dd", "198.51.100.1")
	p.WaitForText("td .badge.bad", "Dead")
}

func (in installation) showGlobalPolicy(t *testing.T) {
	p := open(t, in.browser, in.proxy)
	p.WaitForText("h1", "error")
	p.Eval(`location.hash = "#/host?name=api.example.com"`, new(string))
	p.Click("td a", "block (global)")
	p.Click("td a", "fleetgate-system/block")
	p.WaitForText("dd", "Enforce")
	p.WaitForText("dd", "/admin")
	p.WaitForText("dd", " requests (")
	p.WaitForText("tr:has(a[href$='name=west'])", "Programmed")
}

func (in installation) showClusterShares(t *testing.T) {
	p := open(t, in.browser, in.direct+"#/graph?cluster=east&kind=HTTPRoute&namespace=shop&name=api")
	p.WaitForText(".node:has(a[href$='name=east'])", "100%")
	in.refuseUntil(t, p, ".node .refused", "with 401, 403 or 429")
	p.WaitForText(".lane > .refused", "by policies on all of edge")
	_, err := (&client.Client{Servers: []string{in.admin}}).Change(t.Context(), "/v1/clusters/drain",
		api.ClusterDrainRequest{Cluster: "east", Percent: 30})
	must(t, err)
	p.WaitForText(".node:has(a[href$='name=east'])", "70%")
	p.WaitForText(".node:has(a[href$='name=west'])", "30%")
	p.Click(".links a", "Explain a request")
	p.WaitForText("main", "70% to cluster east, 30% to cluster west")
}
