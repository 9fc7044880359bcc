package survey

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// certificate returns the Secret tls, which is valid for a host between two days that count from today.
func certificate(t *testing.T, host string, from, until int) string {
	t.Helper()
	cert, key := issue(t, host, from, until)
	return fmt.Sprintf("\n---\n{apiVersion: v1, kind: Secret, type: kubernetes.io/tls, "+
		"metadata: {name: tls, namespace: default}, stringData: {tls.crt: %q, tls.key: %q}}\n", cert, key)
}

// issue returns the certificate and the key of such a Secret.
func issue(t *testing.T, host string, from, until int) (_, _ []byte) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{host},
		NotBefore: time.Now().AddDate(0, 0, from), NotAfter: time.Now().AddDate(0, 0, until)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
}

const (
	v1    = "gateway.networking.k8s.io/v1"
	https = "{name: tls, protocol: HTTPS, port: %d, hostname: %q, tls: {certificateRefs: [{name: tls}]}}"
)

// gateway returns the Gateway secure, which serves a host with the Secret tls.
func gateway(class, host string) string {
	return object(v1, "Gateway", "secure", "gatewayClassName: "+class+
		", allowedListeners: {namespaces: {from: Same}}, listeners: ["+fmt.Sprintf(https, 443, host)+"]")
}

// set returns the ListenerSet tenant of that Gateway.
func set(host string) string {
	return object(v1, "ListenerSet", "tenant",
		"parentRef: {name: secure}, listeners: ["+fmt.Sprintf(https, 8443, host)+"]")
}

func TestStatusAndOverviewShowFailuresAlike(t *testing.T) {
	ours, valid := gateway("envoy", "a.shop.example"), certificate(t, "*.shop.example", -1, 30)
	foreign := "\n---\n{apiVersion: " + v1 + ", kind: GatewayClass, metadata: {name: other}, " +
		"spec: {controllerName: example.com/other}}\n"
	wild, narrow := gateway("envoy", "*.shop.example")+web, certificate(t, "a.shop.example", -1, 30)
	at := func(name, host string) string {
		return object(v1, "HTTPRoute", name, "parentRefs: [{name: secure}], hostnames: ["+host+".shop.example], "+
			"rules: [{matches: [{path: {value: /"+name+"}}], "+toWeb+"}]")
	}
	three := at("one", "b") + at("two", "b") + at("three", "c")
	w := newWorld(t)
	for _, c := range []struct{ manifests, want string }{
		{wild + narrow + at("one", "a"), ""},
		{wild + narrow + three, "Gateway secure HostnameNotCovered"},
		{wild + valid + three, ""},
		{wild + certificate(t, "b.example", -1, 30) + three, "Gateway secure HostnameNotCovered"},
		{wild + narrow + three, "Gateway secure HostnameNotCovered"},
		{wild + narrow + at("two", "b"), "Gateway secure HostnameNotCovered"},
		{ours + web + narrow + at("two", "b"), "HTTPRoute two NoMatchingListenerHostname"},
		{wild + narrow + at("two", "b"), "Gateway secure HostnameNotCovered"},
		{wild + narrow, ""},
		{ours + valid, ""},
		{ours + certificate(t, "*.shop.example", -9, -1), "Secret tls CertificateExpired"},
		{ours + set("b.shop.example") + certificate(t, "*.shop.example", -9, -1), "Secret tls CertificateExpired"},
		{ours + certificate(t, "*.shop.example", 1, 9), "Secret tls CertificateNotYetValid"},
		{ours + certificate(t, "b.shop.example", -1, 9), "Gateway secure HostnameNotCovered"},
		{ours + set("x.b.shop.example") + valid, "ListenerSet tenant HostnameNotCovered"},
		{gateway("envoy", "*.shop.example") + certificate(t, "B.Shop.example", -1, 9), ""},
		{gateway("envyo", "a.shop.example") + valid, "Gateway secure ClassNotFound"},
		{gateway("other", "a.shop.example") + foreign + certificate(t, "b.example", -9, -1), ""},
		{gateway("other", "a.shop.example"), "Gateway secure ClassNotFound"},
		{"", ""},
		{strings.Replace(web, "[10.0.0.1]", "[10.0.0.1], conditions: {ready: false}", 1), "Service web NoEndpoints"},
	} {
		w.put("a", c.manifests)
		v := api.View{Leader: "one"}
		w.AddFailures(&v, api.Query{OmitLive: true})
		status := api.Summarize(v)
		if c.want == "" {
			w.expect("without a mistake")
			if !status.Healthy {
				t.Errorf("status finds %q", status.Findings)
			}
			continue
		}
		w.expect(c.want, "Error "+c.want)
		if strings.HasPrefix(c.want, "HTTPRoute") { // a condition shows it
			continue
		}
		if all := w.overview().Findings; len(all) != 1 || len(status.Findings) != 1 ||
			!strings.HasSuffix(status.Findings[0], all[0].Reason+": "+all[0].Message) {
			t.Errorf("%s: status finds %q, and the overview %v", c.want, status.Findings, all)
		}
	}
}

func TestACertificateExpiresWithoutAChange(t *testing.T) {
	w := newWorld(t)
	w.put("a", gateway("envoy", "a.example"), certificate(t, "a.example", -1, 89))
	w.expect("when it is new")
	for _, c := range []struct {
		days              int
		reason            string
		findings, notices int
	}{{74, "", 0, 0}, {76, "CertificateExpiresSoon", 0, 1}, {90, "CertificateExpired", 1, 0}} {
		s := api.Summarize(api.View{Leader: "one",
			Failures: mostUrgent(w.findingsNotInConditions(time.Now().AddDate(0, 0, c.days)))})
		if len(s.Findings) != c.findings || len(s.Notices) != c.notices ||
			!strings.Contains(fmt.Sprint(s.Findings, s.Notices), c.reason) {
			t.Errorf("after %d days: findings %q, notices %q", c.days, s.Findings, s.Notices)
		}
	}
}

func TestTheLastClientCACounts(t *testing.T) {
	w, own := newWorld(t), certificate(t, "*.example", -1, 900)
	apply := func(mode string, ends ...int) {
		var bundle []byte
		for _, until := range ends {
			ca, _ := issue(t, "ca", -90, until)
			bundle = append(bundle, ca...)
		}
		class := "envoy, tls: {frontend: {default: {validation: {mode: " + mode +
			`, caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}}}}`
		w.put("a", own, set("b.example"), strings.Replace(set("c.example"), "tenant", "second", 1),
			gateway(class, "a.example"), "\n---\n{apiVersion: v1, kind: ConfigMap, "+
				fmt.Sprintf("metadata: {name: ca, namespace: default}, data: {ca.crt: %q}}\n", bundle))
	}
	const ofOnePort = "Error Gateway secure ClientCAExpired"
	apply("AllowValidOnly", -2, -1)
	w.expect("when all have expired", ofOnePort, ofOnePort)
	apply("AllowValidOnly", -2, 60, -1)
	w.expect("after a rotation")
	for _, c := range []struct {
		days   int
		reason string
	}{{50, "ClientCAExpiresSoon"}, {61, "ClientCAExpired"}} {
		w.examineMu.Lock()
		found := mostUrgent(w.findingsNotInConditions(time.Now().AddDate(0, 0, c.days)))
		w.examineMu.Unlock()
		if len(found) != 2 || found[0].Reason != c.reason {
			t.Errorf("after %d days: %v", c.days, found)
		}
	}
	apply("AllowInsecureFallback", -1)
	if found := fmt.Sprint(w.overview().Findings); strings.Contains(found, "ClientCA") {
		t.Errorf("clients need no certificate, but the findings are %s", found)
	}
}

func TestStatusIsNotHealthyBeforeAllIsExamined(t *testing.T) {
	w := newWorld(t)
	for i := range maxBatchesPerView*examineBatchSize + 1 {
		w.markUnexamined([]record.Key{{Kind: record.KindRoute, Name: fmt.Sprint("HTTPRoute/", i)}})
	}
	for _, healthy := range []bool{false, true} {
		v := api.View{Leader: "one"}
		w.AddFailures(&v, api.Query{OmitLive: true})
		if api.Summarize(v).Healthy != healthy {
			t.Errorf("with %d objects left, status finds %q", v.Unexamined, api.Summarize(v).Findings)
		}
	}
}

func TestRoutesSayWhatTheirRequestsGet(t *testing.T) {
	valid := certificate(t, "*.shop.example", -1, 30)
	tenant := gateway("envoy", "a.shop.example") + set("b.shop.example")
	to := func(parent, backend string) string {
		return object(v1, "HTTPRoute", "shop", "parentRefs: [{"+parent+"}], rules: [{backendRefs: [{name: "+backend+
			", port: 80}]}]")
	}
	const ofSet = "kind: ListenerSet, name: tenant"
	unready := strings.Replace(web, "[10.0.0.1]", "[10.0.0.1], conditions: {ready: false}", 1)
	w := newWorld(t)
	for _, c := range []struct{ manifests, want, failure string }{
		{tenant + valid + to(ofSet, "web") + web, "Served [b.shop.example]", ""},
		{tenant + valid + to(ofSet, "wbe"), "500:BackendNotFound [b.shop.example]", ""},
		{tenant + valid + to(ofSet, "web") + unready, "503:NoEndpoints [b.shop.example]", "Service default/web"},
		{tenant + valid + to(ofSet, "web, port: 80, weight: 0}, {name: green") + unready +
			strings.ReplaceAll(web, "web", "green"), "Served [b.shop.example]", ""},
		{gateway("envoy", "*.shop.example") + certificate(t, "a.shop.example", -1, 9) + web + strings.Replace(
			to("name: secure", "web"), "rules:", "hostnames: [b.shop.example], rules:", 1),
			"Failed:HostnameNotCovered [b.shop.example]", "clients of b.shop.example"},
		{tenant + to(ofSet, "web") + web, "Failed:InvalidCertificateRef [b.shop.example]", "Secret default/tls"},
		{tenant + certificate(t, "*.shop.example", -9, -1) + to("name: secure, port: 443", "web") + unready,
			"Failed:CertificateExpired [a.shop.example]", "Secret default/tls"},
		{tenant + certificate(t, "a.shop.example", -1, 9) + to("name: secure", "web") + web,
			"Served [a.shop.example]", ""},
		{tenant + valid + to("name: secure, port: 1", "web") + web, "NotRouted:NoMatchingParent []", ""},
		{gateway("envyo", "a.shop.example") + valid + to("name: secure", "web") + web, "", `"envyo"`},
	} {
		w.put("a", c.manifests)
		r := api.Route{Cluster: "a", Kind: "HTTPRoute", Namespace: "default", Name: "shop"}
		s, _ := w.served.RouteStatus(keyOf(api.Ref{Cluster: "a", Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}))
		r.Parents = statusview.ParentsFromComputedStatus(s, assumeConverged)
		v := api.View{Routes: []api.Route{r}}
		w.Annotate(&v, api.Query{})
		got, failure := "", ""
		for _, p := range v.Routes[0].Parents {
			got += fmt.Sprint(p.Requests, " ", p.Hostnames)
		}
		if f := v.Routes[0].Failure; f != nil {
			failure = f.String()
		}
		if got != c.want || !strings.Contains(failure, c.failure) || (failure == "") != (c.failure == "") {
			t.Errorf("got %q and the failure %q, want %q and %q", got, failure, c.want, c.failure)
		}
	}
}

func TestGraphOfAClosedRouteBlamesOnlyTheRule(t *testing.T) {
	w := newWorld(t)
	w.put("a", gateway("envoy", "a.example"), certificate(t, "a.example", -9, -1), web,
		object(v1, "HTTPRoute", "shop", "parentRefs: [{name: secure}], rules: [{backendRefs: [{name: web, port: 80}]}]"),
		object("fleetgate.io/v1alpha1", "AccessPolicy", "admin", "authentication: {basic: {secretRef: {name: users}}}, "+
			"targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop}]"))
	g, err := w.Graph(t.Context(), api.GraphQuery{Cluster: "a", Kind: "HTTPRoute", Namespace: "default", Name: "shop"})
	if err != nil || len(g.Backends) != 1 {
		t.Fatalf("%+v, %v", g, err)
	}
	if b, rule := g.Backends[0], g.Routes[0].Rules[0]; b.Problem != "" || !b.Unused || len(rule.Problems) != 1 {
		t.Errorf("the backend is %#v, and the rule has the problems %q", b, rule.Problems)
	}
	if c := g.Gateways[0].Listeners[0].Certificates; len(c) != 1 || c[0].Problem != "CertificateExpired" {
		t.Errorf("the listener has the certificates %+v", c)
	}
}

func TestAnEmptyMirrorIsNoFailure(t *testing.T) {
	unready := object("v1", "Service", "copy", "ports: [{port: 80}]")
	mirroring := route("a", "a.example", toWeb+", "+
		"filters: [{type: RequestMirror, requestMirror: {backendRef: {name: copy, port: 80}}}]")
	w := newWorld(t)
	w.put("a", web, unready, mirroring)
	w.expect("while it is only a mirror")
	w.put("a", web, unready, mirroring, route("b", "b.example", "backendRefs: [{name: copy, port: 80}]"))
	w.expect("once a later route forwards to it", "Error Service copy NoEndpoints")
}

// mailbox is a member cluster that collects events.
type mailbox struct {
	member.Source
	events []string
}

func (m *mailbox) Notify(n member.Notice) {
	m.events = append(m.events, fmt.Sprint(n.Kind, " ", n.Name, " ", n.Reason))
}

func TestALastingFailureGetsOneEvent(t *testing.T) {
	w, box, events, leads := newWorld(t), &mailbox{}, &eventSender{}, true
	w.WritesAnyCluster, w.WrittenCluster = func() bool { return leads }, func(string) member.Source { return box }
	rounds := func(when string, n int, want ...string) {
		t.Helper()
		box.events = nil
		for range n {
			w.sendEvents(events)
		}
		if !slices.Equal(box.events, want) {
			t.Errorf("%s: events %q, want %q", when, box.events, want)
		}
	}
	secure := gateway("envoy", "a.example")
	w.put("a", secure, certificate(t, "a.example", -9, -1))
	rounds("at first", 1)
	rounds("while it lasts", 3, "Gateway secure CertificateExpired")
	var counted []string
	w.Count(func(cluster, severity, reason string) { counted = append(counted, cluster, severity, reason) })
	if !slices.Equal(counted, []string{"a", "Error", "CertificateExpired"}) {
		t.Errorf("the metric has %q", counted)
	}
	w.put("a", secure, certificate(t, "a.example", 1, 9))
	rounds("for another reason", 3, "Gateway secure CertificateNotYetValid")
	w.put("a", secure, certificate(t, "a.example", -1, 9))
	rounds("after the renewal", 3, "Gateway secure Resolved")
	w.put("a", secure, certificate(t, "a.example", -9, -1))
	leads = false
	rounds("on a follower", 3)
}

// BenchmarkFailures measures what each call of status adds with 10,000 tenants, whose certificates have been examined.
func BenchmarkFailures(b *testing.B) {
	state := assemble.New(assemble.Config{})
	s := &Survey{Source: Source{State: func() *assemble.State { return state }, Leads: func() bool { return true }}}
	s.examineBatch()
	for i := range 10000 {
		k := record.Key{Namespace: fmt.Sprint("tenant-", i), Kind: record.KindListenerSet}
		s.listenerOwners[k] = listenerOwner{listeners: []problems.Listener{{Certificates: []problems.Certificate{{Secret: k,
			From: time.Now().Add(-time.Hour), Until: time.Now().Add(time.Hour)}}}}}
		s.flagOwnerIfFailing(k, time.Now())
	}
	for b.Loop() {
		s.AddFailures(&api.View{}, api.Query{OmitLive: true})
	}
}
