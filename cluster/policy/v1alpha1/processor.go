// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

// ExternalProcessor sends requests or responses to a gRPC server that may change them, by Envoy's protocol ext_proc.
// It is not access control: a request passes unchanged if the server ends the call without an error.
// +kubebuilder:validation:XValidation:rule="has(self.request) || has(self.response)",message="set request or response"
type ExternalProcessor struct {
	// backendRef is the server's Service. A Service in another namespace needs a ReferenceGrant from the kind
	// RouteFilter.
	BackendRef gatewayv1.BackendObjectReference `json:"backendRef"`
	// request says what the server gets of each request: its Headers, or these and its body. A BufferedBody is sent at
	// once, and may have 1 MiB. A StreamedBody is sent in pieces, as they arrive.
	// +optional
	Request ProcessedParts `json:"request,omitempty"`
	// response says the same for each response.
	// +optional
	Response ProcessedParts `json:"response,omitempty"`
	// timeout is how long Envoy waits for each answer of the server, before the client gets 504. The default is 10s.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10ms') && duration(self) <= duration('2m')",message="must be between 10ms and 2m"
	// +optional
	Timeout BackendDuration `json:"timeout,omitempty"`
}

// ProcessedParts names the parts of a request or a response that an ExternalProcessor gets.
// +kubebuilder:validation:Enum=Headers;BufferedBody;StreamedBody
type ProcessedParts string

// The values of ProcessedParts.
const (
	ProcessHeaders      ProcessedParts = "Headers"
	ProcessBufferedBody ProcessedParts = "BufferedBody"
	ProcessStreamedBody ProcessedParts = "StreamedBody"
)
