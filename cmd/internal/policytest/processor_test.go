// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/assemble"
)

// processed returns a route whose rule calls the Service processor.
func processed(name, fields, backends string) string {
	return policy("RouteFilter", name, "", "externalProcessor: {backendRef: {name: processor, port: 80}, "+fields+"}") +
		routeWithRules(name, "{"+withFilters(name)+", "+backends+"}")
}

func startProcessing(t *testing.T, more ...string) poolRig {
	const toModel = "backendRefs: [{name: model, port: 80}]"
	r := startPools(t, startProcessor(t, processMock, false).service("processor")+route("other")+
		strings.Join(more, ""))
	r.apply(serviceAt("model", r.a.port) + processed("headers", "request: Headers, response: Headers", toModel) +
		processed("buffered", "request: BufferedBody, response: BufferedBody", toModel) +
		processed("streamed", "request: StreamedBody, response: StreamedBody", toModel) +
		processed("responses", "response: BufferedBody", toModel) +
		processed("hasty", "request: BufferedBody, timeout: 10ms", toModel) +
		processed("pool", "request: StreamedBody, response: StreamedBody", toPool("closed")))
	r.becomes("200", "GET headers.example/")
	return r
}

func TestAProcessorChangesWhatItGets(t *testing.T) {
	t.Parallel()
	r := startProcessing(t)
	r.posts("200|> x-processed: request|x-processed: response|> content-length: 1\n|<~>", "headers.example/", "~")
	r.posts("200|!> x-processed|x-processed: response|<~~>", "responses.example/", "~")
	for _, size := range []int{0, 70_000, 1_000_000} {
		r.posts(fmt.Sprintf("200|> content-length: %d\n|<%s~~~~>", size+2, prompt(size)), "buffered.example/",
			prompt(size)+"~")
		for _, host := range []string{"streamed.example/", "pool.example/"} {
			r.posts("200|<"+prompt(2*size)+"~~~~>", host, prompt(2*size)+"~")
		}
	}
	r.answers("500|/a~~b", "GET responses.example/a~b", "Connection: Upgrade", "Upgrade: websocket", "X-Status: 500")
	r.posts("413", "buffered.example/", prompt(1<<20+1))
	r.posts("500", "responses.example/", prompt(2<<20))
	r.posts("200|POST headers.example/a\n|!> x-forwarded-for: 203.|> x-user: forged|<ab>", "headers.example/a", "ab",
		"X-Change: "+forgeries)
	nextEvent := r.opensStream(r.b, "pool.example")
	for range 100 {
		nextEvent()
	}
}

// A check that waits for a request's body sets the size of the stream's buffer, for the response too.
func TestAProcessorKeepsItsBufferBehindAFirewall(t *testing.T) {
	t.Parallel()
	r := startProcessing(t)
	r.apply(startFirewall(t).service + policy("AccessPolicy", "all", "Gateway/edge", inspected("maxBody: 1Ki")))
	r.becomes("403", "GET responses.example/?"+traversal)
	for _, host := range []string{"responses.example/", "buffered.example/", "streamed.example/", "pool.example/"} {
		r.posts("200|<a=1>"+prompt(500_000), host, "a=1", asForm, "X-Padding: 500000")
	}
}

func TestAFailingProcessor(t *testing.T) {
	t.Parallel()
	r := startProcessing(t)
	for _, host := range []string{"buffered.example/", "streamed.example/"} {
		r.posts("403|refused by the server", host, "~", "X-Refuse: 403")
		r.posts("503", host, "~", "X-At-Body: fail")
	}
	for _, body := range []string{"~", prompt(300_000)} {
		r.posts("200|<"+body+">", "buffered.example/", body, "X-At-Body: hang-up")
	}
	r.posts("503", "streamed.example/", "~", "X-At-Body: hang-up")
	for range 20 { // The client may see a reset instead of the 503.
		send(r.request("POST streamed.example/", prompt(300_000), "X-At-Body: hang-up", "X-Id: cut"))
	}
	if sizes := r.a.received("cut"); len(sizes) > 0 {
		t.Errorf("the backend has got bodies of %v bytes, although the processor has ended early", sizes)
	}
	r.posts("504", "hasty.example/", "~", "X-At-Body: wait")
	dead := startProcessor(t, processMock, false)
	dead.Stop()
	r.apply(dead.beside("processor"))
	r.until("calls have met the dead pod", func() bool {
		r.posts("200|<"+prompt(300_000)+"~~~~>", "streamed.example/", prompt(300_000)+"~")
		return r.statSum("upstream_cx_connect_fail") > 5 || t.Failed()
	})
	r.remove("EndpointSlice", "processor")
	r.remove("EndpointSlice", "processor-pods")
	r.explainsAsEnvoy(503, "GET headers.example/")
	r.explainsAsEnvoy(503, "GET responses.example/")
	r.apply(routeWithRules("twice", "{"+withFilters("headers", "buffered")+", "+toWeb+"}"))
	if got := r.ruleProblems("HTTPRoute", "twice"); !strings.Contains(got, "IncompatibleFilters") {
		t.Errorf("a rule with two processors has the problems %q", got)
	}
	r.remove("Service", "processor")
	r.explainsAsEnvoy(500, "GET headers.example/")
}

// TestLargeAnswersPassOnOtherSystems than Linux, where the script that weighs a processor's answers cannot ask the
// heap.
func TestLargeAnswersPassOnOtherSystems(t *testing.T) {
	t.Parallel()
	r, edited := start(t, startProcessor(t, processMock, false).service("processor")), false
	r.onDelta = func(d assemble.Delta) {
		for _, f := range d.Fleets {
			for i, each := range f.Resources {
				before, after, found := bytes.Cut(slices.Concat(each.Bytes...), []byte(`ffi.os == "Linux"`))
				if found {
					after = bytes.ReplaceAll(after, []byte(`ffi.os == "Linux"`), []byte(`ffi.os ~= "Linux"`))
					f.Resources[i].Bytes, edited = [][]byte{before, []byte(`ffi.os ~= "Linux"`), after}, true
				}
			}
		}
	}
	r.apply(processed("a", "request: StreamedBody", toWeb))
	r.becomes("200", "GET a.example/")
	const size = 8 << 20
	r.posts(fmt.Sprint("200|", size, " bytes"), "a.example", strings.Repeat("x", size))
	if !edited || strings.Contains(r.log(), "[error][lua]") {
		t.Errorf("the script was edited: %t, and Envoy logs\n%s", edited, r.log())
	}
}
