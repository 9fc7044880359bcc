// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/model"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// installChart sets only the values that have no default, or that create the route. The route takes every hostname.
const installChart = `helm --kube-context %s install chart %q --set router.modelServers.matchLabels.app=llama \
	--set httpRoute.create=true --set httpRoute.inferenceGatewayName=edge`

// pickerCall is a kind of call that llm-d's picker tells apart. Each body has one %s for a prompt.
type pickerCall struct{ path, body, contentType string }

const (
	promptBody   = `{"model":"simulated","prompt":"%s"}`
	inputBody    = `{"model":"simulated","input":"%s"}`
	messagesBody = `{"model":"simulated","max_tokens":1,"messages":[{"role":"user","content":"%s"}]}`
	formBody     = "--b\r\nContent-Disposition: form-data; name=\"model\"\r\n\r\nsimulated\r\n" +
		"--b\r\nContent-Disposition: form-data; name=\"prompt\"\r\n\r\n%s\r\n--b--\r\n"
	jsonType = "application/json"
)

// pickerCalls has the paths of the picker's default parsers, apart from the completions that all steps send, and one
// path that no parser claims. The picker ends its call early for those that count or render.
var pickerCalls = []pickerCall{
	{"/v1/chat/completions", messagesBody, jsonType},
	{"/v1/chat/completions/render", messagesBody, jsonType},
	{"/v1/completions/render", promptBody, jsonType},
	{"/v1/embeddings", inputBody, jsonType},
	{"/v1/responses", inputBody, jsonType},
	{"/v1/conversations", `{"model":"simulated","items":[{"type":"message","role":"user","content":"%s"}]}`, jsonType},
	{"/v1/images/generations", promptBody, jsonType},
	{"/v1/images/edits", formBody, "multipart/form-data; boundary=b"},
	{"/v1/audio/speech", inputBody, jsonType},
	{"/v1/messages", messagesBody, jsonType},
	{"/v1/messages/count_tokens", messagesBody, jsonType},
	{"/v1/messages/render", messagesBody, jsonType},
	{"/inference/v1/generate", `{"model":"simulated","token_ids":[1,2],"request_id":"%s"}`, jsonType},
	{"/tokenize", promptBody, jsonType},
}

// servesChart installs llm-d's chart beside the lab's own picker, and sends every kind of call. It then breaks the
// picker's Service in two ways, which clients do not notice because the pool fails open. The pool must be in the home
// cluster.
func (p *modelPool) servesChart() {
	chart := filepath.Join(p.TempDir(), "chart")
	module, err := build.Source(p.Context(), "loadtest/kube/build/testdata/llmd", "github.com/llm-d/llm-d-router")
	p.must(err)
	charts := filepath.Join(module.Dir, "config", "charts")
	p.must(os.CopyFS(chart, os.DirFS(filepath.Join(charts, "llm-d-router-gateway"))))
	p.must(os.CopyFS(filepath.Join(chart, "charts", "router"), os.DirFS(filepath.Join(charts, "routerlib"))))
	p.helm(fmt.Sprintf(installChart, p.c.Name, chart))
	p.wait("deploy/chart-epp", "condition=Available")
	p.until("every Envoy asks the chart's picker", func() bool {
		for range 20 {
			if p.isPicked(pickerCalls[0], "Hello") != nil {
				return false
			}
		}
		return true
	})
	for _, call := range pickerCalls {
		for _, size := range []int{1, 1, 1, 100_000, largePrompt} {
			if err := p.isPicked(call, strings.Repeat("a", size)); err != nil {
				p.Errorf("%s with a prompt of %d bytes: %v", call.path, size, err)
			}
		}
	}
	client := p.client(p.gateway.Address, "chart.example.com")
	for i := range 4 {
		_, err := client.Complete(p.Context(), mixedRequest(i))
		p.must(err)
	}
	if r, body, err := p.callsChart(http.MethodGet, "/v1/models", "", ""); err != nil || r.StatusCode != http.StatusOK {
		p.Errorf("GET /v1/models gets %v %q, %v", r, body, err)
	}
	p.Logf("| llm-d's chart | %d kinds of calls |", len(pickerCalls)+2)
	p.allWell(3)
	p.reportsPickerAt(9090, "PickerUnreachable") // This port has the metrics.
	p.reportsPickerAt(9003, "NotPicked")         // This port has only gRPC's health service.
	p.setsPickerPort(9002)
	p.until("status finds all well", func() bool {
		_, err := p.replica("fleetgate-0", "status")
		return p.isPicked(pickerCalls[0], "Hello") == nil && err == nil
	})
	p.helm("helm --kube-context " + p.c.Name + " uninstall chart")
}

func (p *modelPool) helm(command string) {
	p.Helper()
	if out, err := p.shell(readmePrelude + operatorPrelude + command + "\nexits 0\n"); err != nil {
		p.Fatalf("%s: %v\n%s", command, err, out)
	}
}

func (p *modelPool) setsPickerPort(port int) {
	p.kubectl("patch", "service", "chart-epp", "-p",
		fmt.Sprintf(`{"spec":{"ports":[{"port":9002,"targetPort":%d}]}}`, port))
}

// reportsPickerAt points the picker's Service at port, and sends requests until `fleetgate status` reports reason.
func (p *modelPool) reportsPickerAt(port int, reason string) {
	p.setsPickerPort(port)
	began := time.Now()
	p.until("status reports "+reason, func() bool {
		for range 4 {
			p.callsChart(http.MethodGet, "/health", "", "")
		}
		out, err := p.replica("fleetgate-0", "status")
		return err != nil && strings.Contains(out, "Service default/chart-epp: "+reason)
	})
	p.Logf("| llm-d's chart | status reports %s after %.0f s |", reason, time.Since(began).Seconds())
}

func (p *modelPool) callsChart(method, path, contentType, body string) (*http.Response, string, error) {
	request, err := http.NewRequestWithContext(p.Context(), method, "http://"+p.gateway.Address+path,
		strings.NewReader(body))
	p.must(err)
	request.Host = "chart.example.com"
	if contentType != "" {
		request.Header.Set("Content-Type", contentType)
	}
	return pageOf((&http.Client{Transport: p.gateway.Transport, Timeout: bound}).Do(request))
}

// isPicked returns an error unless the picker has named a pod for a call, and the whole prompt has arrived.
func (p *modelPool) isPicked(call pickerCall, prompt string) error {
	r, body, err := p.callsChart(http.MethodPost, call.path, call.contentType, fmt.Sprintf(call.body, prompt))
	if err != nil {
		return err
	}
	var got model.Arrival
	if json.Unmarshal([]byte(body), &got) != nil || got.Path != call.path || got.Picked == "" ||
		!strings.Contains(got.Body, prompt) {
		return fmt.Errorf("status %d, picked %q: %.300s", r.StatusCode, got.Picked, body)
	}
	return nil
}
