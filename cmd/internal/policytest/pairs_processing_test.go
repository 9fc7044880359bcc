// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net/http"
)

// This file has the features that use Envoy's protocol for external processing.

// The picker tries to change what the other features have judged.
var pairProcessors = map[string]http.Handler{"processor": processFunc(processMock).server(),
	"picker": processFunc(pickerMock{name: "pairs", changes: forgeries}.pick).server()}

const forgeries = ":path=/admin :method=DELETE :authority=other.example host=other.example x-user=forged " +
	"x-role=forged x-subject=forged x-forwarded-for=203.0.113.9 content-length=1 authorization cookie"

// poolFeature makes the backends pools. Mirrors and servers stay Services.
var poolFeature = &pairFeature{name: "InferencePool", class: backendKind, takes: "kind", only: onlyHTTP,
	add: func(tr *trial, d dice) func() {
		tr.peerKind = "InferencePool"
		tr.declare = func(name, role string) tree {
			if role != "web" && role != "canary" {
				return tr.service("", false)(name, role)
			}
			oneOf(d, tr.service("", true), tr.service("appProtocol: kubernetes.io/h2c", false))(name+"-picker", "picker")
			tr.addFor(role, endpointsAt(name, "fleetgate.io/inferencepool", tr.ports[role][0]),
				objectOfKind("InferencePool", name, treeOf("selector: {matchLabels: {app: a}}, targetPorts: [{number: 80}], "+
					"appProtocol: %s, endpointPickerRef: {name: %s-picker, port: {number: 80}, failureMode: %s}",
					oneOf(d, "http", "kubernetes.io/h2c"), name, oneOf(d, "FailClose", "FailOpen"))))
			return refTo("InferencePool", name)
		}
		return tr.ifForwarded(func() {
			for _, address := range pairEndpoints {
				got := tr.passes(tr.base.with(fmt.Sprintf("x-pick: %[1]s:%[2]d,%[1]s:%[3]d", address, tr.ports["web"][0],
					tr.ports["canary"][0]))).reached[0]
				expect(got.endpoint == fmt.Sprint(address, ":", tr.ports[got.role][0]), "the picker's choice", got.endpoint)
				hasHeaders(got.Header, "x-llm-d-picker: pairs")
			}
		})
	}}

var processorFeature = &pairFeature{name: "externalProcessor", class: calledServer, add: addProcessor}

func addProcessor(tr *trial, d dice) func() {
	spec := d.fields("RouteFilter", "externalProcessor: {request: $, response: $, timeout: 2m}")
	name := tr.name + "-processor"
	if tr.peerKind == "Service" {
		spec["externalProcessor"].(tree)["backendRef"] = tr.peer("processor")
	} else {
		spec["externalProcessor"].(tree)["backendRef"] = tr.service("", false)(name, "processor")
	}
	tr.others = append(tr.others, objectOfKind("RouteFilter", name, spec))
	appendTo(tr.rule, "filters", tree{"type": "ExtensionRef", "extensionRef": refTo("RouteFilter", name)})
	return tr.ifForwarded(func() {
		x := tr.passes(tr.base)
		hasHeaders(x.reached[0].Header, "x-processed: request")
		hasHeaders(x.Header, "x-processed: response")
	})
}
