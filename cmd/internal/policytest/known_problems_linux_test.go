// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

// TestMeasureRequestsToALostNodeHang with the socket options for Linux before 6.15, which the rig's Envoy has by
// default. A timeout ends them. A health check notices the loss, but ends no request that is under way.
func TestMeasureRequestsToALostNodeHang(t *testing.T) {
	if !measuring() {
		t.Skip("it waits for two minutes: run make measure")
	}
	const checked = "healthCheck: {type: HTTP, path: /healthz, interval: 1s, unhealthyThreshold: 3}"
	pods, manifests := map[string]*losablePod{}, tuning("checked", "Service/checked", checked)
	for name, fields := range map[string]string{"http1": "", "http2": "", "checked": "",
		"timed": "timeouts: {backendRequest: 10s}, "} {
		pods[name] = serveLosably(t, listenLosably(t, 0))
		service := serviceAt(name, pods[name].Addr().(*net.TCPAddr).Port)
		if name != "http1" {
			service = saysH2C(service)
		}
		manifests += service + routeOfRules(name, fields+"backendRefs: [{name: "+name+", port: 80}]")
	}
	w, clients := &silentPods{rig: start(t, manifests)}, map[string]rawClient{}
	for name, pod := range pods {
		w.becomes("200", "GET "+name+".example/")
		clients[name] = w.post(name, "/hold", 4)
		fmt.Fprint(clients[name], "ab")
		<-pod.held
		pod.lose(w.rig)
		fmt.Fprint(clients[name], "cd")
	}
	limit := time.Now().Add(2 * time.Minute)
	for name, c := range clients {
		w.must(c.SetReadDeadline(time.Now().Add(max(time.Until(limit), time.Second))))
		status, err := c.in.ReadString('\n')
		switch {
		case name == "timed" && !strings.Contains(status, " 504 "):
			t.Errorf("with a timeout, the client gets %q, %v", status, err)
		case name != "timed" && !os.IsTimeout(err):
			t.Errorf("%s: %s gives %q, %v", ifCured, name, status, err)
		}
	}
	w.mentions(w.adminPage("/clusters"), "failed_active_hc")
}
