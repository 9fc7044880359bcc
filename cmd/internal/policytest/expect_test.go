// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

const answerExpect = "headers: {answerExpect: true}"

// uploadsWhenAsked sends a body only after it has received 100 Continue, and checks the final response: see matches.
func (r *rig) uploadsWhenAsked(want, host string) {
	r.t.Helper()
	c, body := r.rawClient(r.port), asksFor("a")
	c.SetDeadline(time.Now().Add(patience))
	fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n", host,
		asJSONBody, len(body))
	first, _, err := readHead(c.in)
	if err != nil || first[1] != "100" {
		r.t.Fatalf("a client that waits for 100 from %s gets %q: %v", host, first, err)
	}
	io.WriteString(c, body)
	resp, err := http.ReadResponse(c.in, nil)
	r.must(err)
	text, _ := io.ReadAll(resp.Body)
	if got := fmt.Sprintf("%d\n%s\n%s", resp.StatusCode, lines("", resp.Header), text); !matches(got, want) {
		r.t.Errorf("%s: want %s, got\n%s", host, want, got)
	}
}

func TestEnvoyAsksForTheBodiesThatItWaitsFor(t *testing.T) {
	t.Parallel()
	model := startModel(t, "a")
	const toModel = "backendRefs: [{name: model, port: 80}]"
	routes := startFirewall(t).service + startProcessor(t, processMock, false).service("processor") +
		startProcessor(t, pickerMock{}.pick, true).service("picker") + serviceAt("model", model.port) +
		poolWith("pool", "picker", "FailClose") + poolPods("pool", model.port) +
		routeWithRules("pool", "{"+toPool("pool")+"}") + processed("processor", "request: BufferedBody", toModel) +
		routeToService("firewall", "model") + policy("AccessPolicy", "firewall", "HTTPRoute/firewall", inspected("")) +
		routeWithRules("auth", "{filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, "+
			"backendRef: {name: web, port: 80}, forwardBody: {maxSize: 100}}}], "+toModel+"}")
	for _, setting := range []string{answerExpect, "modelRouting: {listeners: [http]}"} {
		r := start(t, fleetWith(setting)+edgeWith(httpListener, "")+routes)
		for host := range strings.FieldsSeq("firewall.example pool.example processor.example auth.example") {
			r.becomes("200", "GET "+host+"/")
			r.uploadsWhenAsked("200|<"+asksFor("a")+">|!expect:", host)
		}
	}
}

func TestAnImportedPoolAsksForTheBody(t *testing.T) {
	t.Parallel()
	w := startPoolClusters(t)
	w.clusters[0].sheds.Store(http.StatusTooManyRequests)
	w.apply(fleetWith(answerExpect+", path: {disableMergeSlashes: true}") + edgeWith(httpListener, ""))
	w.becomes("200|example//a", "GET llama.example//a")
	w.uploadsWhenAsked("200|<"+asksFor("a")+">|!x-model: "+w.cluster, "llama.example")
}
