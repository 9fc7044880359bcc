// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// beginsUpload sends the beginning of a form. The returned function sends the rest, and returns the response.
func (r *rig) beginsUpload(host string) (finish func() string) {
	const requests = "http.HTTP_[0-9]*.downstream_rq_total"
	before, answer := r.statSum(requests), make(chan string, 1)
	rest, write := io.Pipe()
	r.t.Cleanup(func() { write.Close() })
	req := r.request("POST "+host, "", asForm)
	req.Body, req.GetBody, req.ContentLength = io.NopCloser(io.MultiReader(strings.NewReader("a="), rest)), nil, -1
	go func() { answer <- send(req) }()
	r.until("Envoy has the request", func() bool { return r.statSum(requests) > before })
	return func() string {
		go func() { io.WriteString(write, "1"); write.Close() }()
		return <-answer
	}
}

func TestAWaitingRequestOutlastsItsRoute(t *testing.T) {
	t.Parallel()
	const toModel = "backendRefs: [{name: model, port: 80}]"
	plain, model := routeWithRules("a", "{"+toModel+"}"), startModel(t, "a")
	servers := serviceAt("model", model.port) + startFirewall(t).service +
		startProcessor(t, processMock, false).service("processor") +
		startProcessor(t, pickerMock{name: "one"}.pick, true).service("picker")
	for name, manifests := range map[string]string{
		"firewall":           plain + policy("AccessPolicy", "p", "HTTPRoute/a", inspected("")),
		"Gateway's firewall": plain + policy("AccessPolicy", "p", "Gateway/edge", inspected("")),
		"global firewall":    plain + everywhere("p", inspected("")),
		"processor":          processed("a", "request: BufferedBody", toModel),
		"picker": poolWith("a", "picker", "FailClose") + poolPods("a", model.port) +
			routeWithRules("a", "{"+toPool("a")+"}"),
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, servers+manifests)
			r.becomes("200|x-model", "GET a.example/")
			finish := r.beginsUpload("a.example/")
			r.remove("AccessPolicy", "p")
			r.apply(route("a"))
			r.becomes("200|!x-model", "GET a.example/")
			// Envoy applies clusters in order, so it has applied any removal once a later cluster works.
			r.apply(r.service("later", http.HandlerFunc(echo)) + routeToService("later", "later"))
			r.becomes("200", "GET later.example/")
			if got := finish(); !matches(got, "200|x-model|<a=1>") {
				t.Errorf("the request that has waited gets\n%s", got)
			}
		})
	}
}

func TestADeletedBackendGetsNoNewRequests(t *testing.T) {
	t.Parallel()
	r := startPools(t, poolWith("bare", "", "")+routeWithRules("bare", "{"+toPool("bare")+"}"),
		options{linger: 2 * patience})
	r.apply(poolPods("bare", r.a.port))
	for _, pool := range []string{"closed", "bare"} {
		r.becomes("200", "GET "+pool+".example/")
		r.remove("InferencePool", pool)
		r.becomes("500", "GET "+pool+".example/")
	}
	for _, leavesFirst := range []bool{false, true} {
		r.apply(serviceAt("model", r.a.port) + routeToService("a", "model"))
		r.becomes("200|x-model", "GET a.example/")
		if leavesFirst {
			r.apply(route("a"))
		}
		r.remove("Service", "model")
		r.apply(routeToService("a", "model"))
		r.becomes("500", "GET a.example/")
	}
}
