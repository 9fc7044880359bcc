package v1alpha1

// Compression is an algorithm that compresses responses.
// +kubebuilder:validation:Enum=Brotli;Gzip;Zstd
type Compression string

// Upgrade is a protocol that a request may switch to, as named in the Upgrade header.
// +kubebuilder:validation:Enum="SPDY/3.1";"tailscale-control-protocol";"DERP"
type Upgrade string

// Content is the body of a response. It is sent as it is, and has at most 32 KiB.
type Content struct {
	// contentType is the value of the Content-Type header. The default is text/html for an error page, and text/plain
	// for a direct response, both in UTF-8.
	// +kubebuilder:validation:MaxLength=255
	// +kubebuilder:validation:Pattern=`^[-+.\w]+/[-+.\w]+( *;[ -~]*)?$`
	// +optional
	ContentType string `json:"contentType,omitempty"`
	// body is the text of the response.
	// +kubebuilder:validation:MaxLength=32768
	// +optional
	Body *string `json:"body,omitempty"`
	// configMapRef names the ConfigMap key that holds the body, in data or binaryData.
	// +optional
	ConfigMapRef *KeyRef `json:"configMapRef,omitempty"`
}

// ErrorPage replaces the body of responses with certain status codes.
// +kubebuilder:validation:XValidation:rule="has(self.body) != has(self.configMapRef)",message="set either body or configMapRef"
type ErrorPage struct {
	// codes are the status codes whose responses get this page. The status code itself does not change.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=40
	// +kubebuilder:validation:items:Minimum=400
	// +kubebuilder:validation:items:Maximum=599
	// +listType=set
	Codes []int32 `json:"codes"`

	Content `json:",inline"`
}

// DirectResponse is a fixed response.
// +kubebuilder:validation:XValidation:rule="!has(self.body) || !has(self.configMapRef)",message="set either body or configMapRef"
type DirectResponse struct {
	// status is the HTTP status code. gRPC clients get the corresponding gRPC status, with the body as its message.
	// +kubebuilder:validation:Minimum=200
	// +kubebuilder:validation:Maximum=599
	// +kubebuilder:default=200
	// +optional
	Status int32 `json:"status,omitempty"`

	Content `json:",inline"`
}
