// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// TestAnUploadWaitsForAContinueThatNeverComes: the first response is the idle timeout, which the test shortens.
// TestEnvoyAsksForTheBodiesThatItWaitsFor has the way around.
func TestAnUploadWaitsForAContinueThatNeverComes(t *testing.T) {
	t.Parallel()
	firewall := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		serveInRole(w, req)
	}))
	withH2C(firewall)
	t.Cleanup(func() { firewall.CloseClientConnections(); firewall.Close() })
	r := startPools(t, serviceAt("firewall", firewall.Listener.Addr().(*net.TCPAddr).Port)+
		protected("firewall", inspected(""))+startProcessor(t, processMock, false).service("processor")+
		processed("processor", "request: BufferedBody", toWeb)+tuning("edge", "Gateway/edge", "streamIdleTimeout: 200ms"))
	for host := range strings.FieldsSeq("firewall.example processor.example closed.example") {
		r.until("an upload to "+host+" times out; "+ifCured, func() bool {
			c := r.rawClient(r.port)
			defer c.Close()
			r.must(c.SetDeadline(time.Now().Add(patience)))
			fmt.Fprintf(c, "POST / HTTP/1.1\r\nHost: %s\r\n%s\r\nContent-Length: 2\r\nExpect: 100-continue\r\n\r\n",
				host, asJSONBody)
			status, _ := c.in.ReadString('\n')
			if strings.Contains(status, " 100 ") {
				t.Fatalf("%s: %s asks for the body", ifCured, host)
			}
			return strings.Contains(status, " 408 ")
		})
	}
}

// startOnePool returns a rig whose route a leads to a pool with a picker, one pod, and the failureMode FailOpen.
func startOnePool(t *testing.T, picker *processorPod, port int) *rig {
	r := start(t, picker.service("picker")+poolWith("a", "picker", "FailOpen")+poolPods("a", port)+
		routeWithRules("a", "{"+toPool("a")+"}"))
	r.becomes("200|x-llm-d-served", "GET a.example/")
	return r
}

// TestADyingPickerFailsARequestDespiteFailOpen, although the model has the whole request. The client's retry passes.
func TestADyingPickerFailsARequestDespiteFailOpen(t *testing.T) {
	t.Parallel()
	model, picker := startHoldingPod(t), startProcessor(t, pickerMock{}.pick, true)
	r := startOnePool(t, picker, model.port)
	hasNoCall := func() bool { return r.statSum("picker/h2.upstream_rq_active") == 0 }
	var answer <-chan string
	r.until("the model holds a request that has passed the picker", func() bool {
		r.until("no call is open", hasNoCall)
		answer = model.hold(transport, r.request("POST a.example/hold", "{}").WithContext(t.Context()))
		return len(answer) == 0 && !hasNoCall()
	})
	picker.Stop()
	r.until("the call has ended", hasNoCall)
	close(model.release)
	r.isFaulty(<-answer, "503")
	r.until("a retry passes", func() bool { return matches(send(r.request("POST a.example/", "{}")), "200") })
}

// TestAPickersEarlyEndLosesAFastResponse. The picker returns the request, and ends its call without an error. It delays
// that end until the response body has begun, which a fast model otherwise achieves only now and then.
func TestAPickersEarlyEndLosesAFastResponse(t *testing.T) {
	t.Parallel()
	endsLate := func(call processCall) error {
		err := pickerMock{}.pick(call)
		for begun := false; err == nil && !begun; {
			in, failed := call.Recv()
			begun, err = in.GetResponseBody() != nil, failed
		}
		return err
	}
	model, id := startModel(t, "a"), 0
	r := startOnePool(t, startProcessor(t, endsLate, true), model.port)
	r.until("the model's response is lost; "+ifCured, func() bool {
		id++
		got := send(r.request("POST a.example/", "{}", fmt.Sprint("X-Id: ", id), "X-Hang-Up: after-the-request"))
		return matches(got, "503") && len(model.received(fmt.Sprint(id))) == 1
	})
}
