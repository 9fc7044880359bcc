package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/loadtest/internal/browser"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
)

// markup would add an element and run a script if a page parsed it.
const markup = `<img src=x onerror=alert(1)>`

// installation is `fleetgate dev` with the clusters east and west, and `fleetgate console` for it.
type installation struct {
	browser       *browser.Browser
	dev           *devtest.Command
	east, west    string // directories of manifests
	eastPort      int    // of its Gateway
	admin         string // host:port
	direct, proxy string // addresses of the console
}

func TestConsole(t *testing.T) {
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
	for _, cluster := range []string{in.east, in.west} {
		save(t, cluster, "cart.yaml", route("cart", to("web")))
		save(t, cluster, "notes.yaml", route("notes", to("web")))
	}
	save(t, in.east, "checkout.yaml", route("checkout", to("web")))
	save(t, in.west, "checkout.yaml", route("checkout", to("wbe")))
	in.direct, in.dev = serveConsole(t, program, "dev", "--dir", in.east, "--dir", in.west, "--envoys", "1",
		"--state", filepath.Join(dir, "state"))
	in.admin = strings.TrimSuffix(strings.TrimPrefix(in.direct, "http://"), "/ui/")
	in.proxy, _ = serveConsole(t, program, "console", "--no-browser", "--server", in.admin)

	in.awaitStart(t)

	t.Run("a broken route is found in three clicks", in.findBrokenRoute)
	t.Run("lists lead to the page of each object", in.browseLists)
	t.Run("a certificate has a page", in.showCertificate)
	t.Run("a graph has the rates of requests and errors", in.showRates)
	t.Run("markup stays text", in.showMarkup)
	t.Run("commands are quoted", in.quoteCommands)
	t.Run("the keyboard is enough", in.useKeyboard)
	t.Run("another site neither reads nor acts", in.visitAnotherSite)
	t.Run("it updates by itself and says when it cannot", in.followAndGoStale) // last: it stops the replicas
}

// awaitStart waits until all is served, and the broken route is the only finding.
func (in installation) awaitStart(t *testing.T) {
	group := client.Client{Servers: []string{in.admin}}
	until(t, "both clusters are served", 5*time.Minute, func() bool {
		var o api.Overview
		return group.Read(t.Context(), "/v1/overview", &o) == nil && len(o.Findings) == 1 &&
			o.Routes == api.Count{Good: 5, Total: 6} && o.Proxies == api.Count{Good: 2, Total: 2}
	})
}

func (in installation) findBrokenRoute(t *testing.T) {
	p := open(t, in.browser, in.direct)
	arrived := func() {
		p.WaitForText("h1", "HTTPRoute shop/checkout")
		p.WaitForText(".title .tag", "west")
		p.WaitForText(".callout.bad", "BackendNotFound")
		p.WaitForText(".node.bad", "Service shop/wbe:80")
		p.WaitForText(".command", "fleetgate wait httproute/checkout -n shop --cluster west")
		p.Wait(`!document.body.innerText.includes("fleetgate rollback")`) // it has no earlier version
	}
	p.WaitForText("h1", "1 error")
	p.Click(".findings a", "shop/checkout")
	arrived()

	p.Navigate(in.direct + "#/") // and by way of the clusters, following what is marked
	p.Click(".tile.bad a", "west")
	p.Click("tr:has(.mark.bad) a", "shop/edge")
	p.WaitForText(".node.good", "2 ready")
	p.WaitForText(".node .chip", "AccessPolicy limits")
	p.Click(".node.bad a", "shop/checkout")
	arrived()

	var address string
	p.Eval("location.href", &address)
	p = open(t, in.browser, address) // the view has an address of its own
	arrived()
	p.WaitForText(".panel", "1 of 1 have this version")
	p.Wait(`document.querySelectorAll(".diagram path").length === 3`) // listener, rule, backend, pods
}

func (in installation) browseLists(t *testing.T) {
	p := open(t, in.browser, in.direct+"#/objects")
	p.WaitForText("h2", "6 on this page")
	p.WaitForText("tr:has(.badge.bad)", "BackendNotFound")
	p.Navigate(in.direct + "#/objects?cluster=east&name=checkout")
	p.WaitForText("h2", "1 on this page")
	p.WaitForText(".badge.good", "Served")
	p.Navigate(in.direct + "#/objects?cluster=east")
	p.WaitForText("h2", "3 on this page")
	p.Click(".links a", "Policies")
	p.Click("td a", "shop/limits")
	p.WaitForText("h1", "AccessPolicy shop/limits")
	p.WaitForText("td", "Accepted: True")

	save(t, in.east, "tenant.yaml", "{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, "+
		"metadata: {name: acme, namespace: shop}, spec: {parentRef: {name: edge}, "+
		"listeners: [{name: web, protocol: HTTP, port: 80}]}}\n---\n"+
		"{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: odd, namespace: shop}, "+
		"spec: {gatewayClassName: envyo, listeners: [{name: web, protocol: HTTP, port: 80}]}}")
	p.Navigate(in.direct + "#/graph?cluster=east&kind=Gateway&namespace=shop&name=odd")
	p.WaitForText(".callout.bad", "ClassNotFound") // it has no graph, but it exists
	p.Navigate(in.direct + "#/objects?list=tenants")
	p.WaitForText(".badge.bad", "NotAllowed") // the Gateway admits no ListenerSets
	p.Click("td a", "shop/acme")
	p.WaitForText("h1", "ListenerSet shop/acme")
	p.WaitForText(".callout.bad", "NotAllowed")
	p.WaitForText(".links a", "Gateway shop/edge")
	save(t, in.east, "tenant.yaml", "")
	p.WaitForText(".callout.warn", "no such object")
	in.awaitStart(t)
}

func (in installation) showMarkup(t *testing.T) {
	p := open(t, in.browser, in.direct)
	p.WaitForText(".tile", "east")
	header := fmt.Sprintf("{name: x-note, value: %q}", markup)
	save(t, in.east, "notes.yaml", route("notes", to("web")+", matches: [{headers: ["+header+"]}], "+
		"filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: ["+header+"]}}]"))
	save(t, in.east, markup+".yaml", route("odd", to("web")))
	for _, c := range []struct{ view, selector, text string }{
		{"graph?cluster=east&kind=HTTPRoute&namespace=shop&name=notes", ".node", "header x-note = " + markup},
		{"graph?cluster=east&kind=HTTPRoute&namespace=shop&name=odd", ".facts", markup + ".yaml"},
		{"history?name=notes", ".difference", "img src=x onerror=alert(1)"},
		{"drift?name=notes", ".difference", "img src=x onerror=alert(1)"},
		{"search?q=" + url.QueryEscape(markup), "h1", markup},
		{"cluster?name=" + url.QueryEscape("a\u202e"+markup), "main", `a\u{202e}` + markup},
	} {
		p.Navigate(in.direct + "#/" + c.view)
		p.WaitForText(c.selector, c.text)
		var images int
		p.Eval(`document.querySelectorAll("main img").length`, &images)
		if images > 0 {
			t.Errorf("%s has parsed the markup", c.view)
		}
	}
}

// quoteCommands lets a shell split a command that the console shows.
func (in installation) quoteCommands(t *testing.T) {
	request, header := "http://cart.example.com/?a=1&b=$HOME", "x-note: it's `echo a`; $(echo b)\n\\ \"!"
	p := open(t, in.browser, in.proxy)
	p.WaitForText("h1", "error")
	base, _, _ := strings.Cut(in.proxy, "#")
	p.Navigate(base + "#/explain?" + url.Values{"url": {request}, "header": {header}}.Encode())
	p.WaitForText(".command", "fleetgate explain")
	var line string
	p.Eval(`document.querySelector(".command code").textContent`, &line)
	out, err := exec.Command("bash", "-c", `fleetgate() { printf '%s\0' "$@"; }; `+line).Output()
	want := []string{"explain", request, "-H", header, "--server", in.admin, ""}
	got := strings.Split(string(out), "\x00")
	if err != nil || !slices.Equal(got, want) || strings.Contains(line, "\n") {
		t.Errorf("%s\npasses %q (%v), want %q", line, got, err, want)
	}
}

func (in installation) useKeyboard(t *testing.T) {
	p := open(t, in.browser, in.proxy)
	p.WaitForText("h1", "error")
	p.Press(slices.Concat([]string{"/"}, strings.Split("ca*.example.com", ""), []string{"Enter"})...)
	p.WaitForText("h2", "2 matches")
	p.Press("j", "j", "j", "Enter") // the route, and its clusters east and west
	p.WaitForText("h1", "HTTPRoute shop/cart")
	p.WaitForText(".title .tag", "west")
	p.WaitForText(".node.good", "192.0.2.2:8080")
	for key, title := range map[string]string{"2": "History", "3": "Explain", "4": "Drift", "5": "Replicas"} {
		p.Press(key)
		p.WaitForText("h1", title)
	}
	p.Press("3")
	p.WaitForText("h1", "Explain")
	p.Press("Tab", "Tab")
	p.Wait(`document.activeElement.name === "url"`)
	p.Press("Escape")

	const background = "getComputedStyle(document.body).backgroundColor"
	var before string
	p.Eval(background, &before)
	p.Press("t")
	p.Wait(background + " !== " + browser.Quote(before))
	p.Press("?")
	p.WaitForText("dialog", "Search by hostname")
}

// visitAnotherSite opens a page of another origin in a browser that has the console's secret.
func (in installation) visitAnotherSite(t *testing.T) {
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "<!doctype html><h1>Another site</h1>")
	}))
	defer site.Close()
	group := client.Client{Servers: []string{in.admin}}
	view, err := group.View(t.Context(), api.Query{Only: api.NoObjects})
	must(t, err)
	proxy, secret, _ := strings.Cut(in.proxy, "/ui/#secret=")

	p := in.browser.NewPage(t)
	p.Navigate(proxy + "/ui/")
	p.WaitForText("main", "lacks the secret")
	p.Navigate(in.proxy)
	p.WaitForText("h1", "error")
	p.Wait(`!location.href.includes("secret")`)
	p.Navigate(site.URL)
	p.WaitForText("h1", "Another site")
	for _, server := range []string{"http://" + in.admin, proxy} {
		var succeeded []string
		p.Eval(fmt.Sprintf(`(async (server, secret, body) => {
			const script = () => new Promise((onload, onerror) =>
				document.body.append(Object.assign(document.createElement("script"),
					{src: server + "/ui/dom.js", onload, onerror})));
			const json = {"Content-Type": "application/json"};
			await fetch(server + "/v1/replicas/drain", {method: "POST", mode: "no-cors", body}).catch(() => {});
			const attempts = {
				read: fetch(server + "/v1/overview"),
				"read with the secret": fetch(server + "/v1/overview", {headers: {"Fleetgate-Secret": secret}}),
				act: fetch(server + "/v1/replicas/drain", {method: "POST", headers: json, body}),
				script: script(),
			};
			const results = await Promise.allSettled(Object.values(attempts));
			return Object.keys(attempts).filter((_, i) => results[i].status === "fulfilled");
		})(%q, %q, '{"replica": %q, "drained": true}')`, server, secret, view.Replicas[0].ID), &succeeded)
		if len(succeeded) > 0 {
			t.Errorf("at %s, another site could: %q", server, succeeded)
		}
	}
	view, err = group.View(t.Context(), api.Query{Only: api.NoObjects})
	if err != nil || view.Replicas[0].Drained {
		t.Errorf("another site has drained a replica, or: %v", err)
	}
}

func (in installation) followAndGoStale(t *testing.T) {
	p := open(t, in.browser, in.proxy)
	p.WaitForText(".findings", "shop/checkout")
	save(t, in.west, "checkout.yaml", route("checkout", to("web")))
	p.WaitForText(".changes li", "wbe → web")
	p.WaitForText("h1", "No problems")
	p.WaitForText("#freshness", "Live")

	for _, offline := range []bool{true, false} {
		p.Call("Network.emulateNetworkConditions", browser.Params{"offline": offline, "latency": 0,
			"downloadThroughput": -1, "uploadThroughput": -1})
		p.WaitForText("#freshness", map[bool]string{true: "Stale", false: "Live"}[offline])
	}
	in.dev.Stop(syscall.SIGTERM)
	p.WaitForText("#notice", "no replica could be reached")
	p.WaitForText("#notice", "This page is stale")
	p.WaitForText(".tile", "west") // what was known stays
}
