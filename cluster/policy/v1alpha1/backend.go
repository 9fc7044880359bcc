package v1alpha1

// BackendSettings are the fields of a TrafficPolicy that concern connections to backends. For each field, the first of
// these targets that sets it wins: port, Service or XBackend, rule, route, Gateway.
type BackendSettings struct {
	// connectTimeout is how long Envoy waits for a connection to an endpoint, including the TLS handshake. The default
	// is 5s.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10ms') && duration(self) <= duration('2m')",message="must be between 10ms and 2m"
	ConnectTimeout BackendDuration `json:"connectTimeout,omitempty"`
	// connectionIdleTimeout is how long Envoy keeps an idle HTTP connection to an endpoint. It should be shorter than
	// the backend's keepalive timeout. The default is 1500ms, and 1m for HTTP/2.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('100ms') && duration(self) <= duration('1h')",message="must be between 100ms and 1h"
	ConnectionIdleTimeout BackendDuration `json:"connectionIdleTimeout,omitempty"`
	// tcpKeepalive configures the probes that detect dead connections to endpoints. Without it, an idle
	// connection is closed once its endpoint has not answered for 11 seconds.
	TCPKeepalive *BackendKeepalive `json:"tcpKeepalive,omitempty"`
	// healthCheck makes each Envoy check each endpoint actively. An unhealthy endpoint gets no traffic, unless all
	// endpoints are unhealthy. The default is no check.
	HealthCheck *HealthCheck `json:"healthCheck,omitempty"`
	// outlierDetection makes each Envoy eject endpoints for a while if their requests fail. By default, only
	// endpoints that stop answering are ejected.
	OutlierDetection *OutlierDetection `json:"outlierDetection,omitempty"`
	// circuitBreaker limits the concurrent connections and requests from each Envoy to a backend. Excess requests get
	// 503.
	CircuitBreaker *CircuitBreaker `json:"circuitBreaker,omitempty"`
	// loadBalancing sets how Envoy chooses an endpoint. The default is LeastRequest, and RoundRobin for TCP and TLS
	// routes.
	LoadBalancing *LoadBalancing `json:"loadBalancing,omitempty"`
	// proxyProtocol is the version of the PROXY protocol header that tells the backend the client's address. None
	// overrides a less specific policy, and sends no header. The default is None.
	// +kubebuilder:validation:Enum=V1;V2;None
	ProxyProtocol string `json:"proxyProtocol,omitempty"`
	// unverifiedTLS makes Envoy connect to a Service over TLS, and accept any certificate. An attacker on the network
	// can then pose as the Service. The Gateway's EnvoyFleet must have unverifiedBackendTLS: Allow, or requests get
	// 500. A BackendTLSPolicy takes precedence. All targets must be Services.
	UnverifiedTLS *UnverifiedTLS `json:"unverifiedTLS,omitempty"`
	// sendTo says whether Envoy connects to the Endpoints of a Service or to its ClusterIP. Some service meshes need
	// ClusterIP. All targets must be Services. The default is Endpoints.
	// +kubebuilder:validation:Enum=Endpoints;ClusterIP
	SendTo string `json:"sendTo,omitempty"`
}

// The values of SendTo.
const (
	SendToEndpoints = "Endpoints"
	SendToClusterIP = "ClusterIP"
)

// UnverifiedTLS configures TLS to a backend whose certificate is not checked.
// +structType=atomic
type UnverifiedTLS struct {
	// serverName is the server name (SNI) that Envoy sends in the handshake. The default is no name.
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$`
	// +kubebuilder:validation:MaxLength=253
	ServerName string `json:"serverName,omitempty"`
}

// BackendDuration is a duration such as 500ms or 1m30s.
// +kubebuilder:validation:Pattern=`^([0-9]{1,5}(h|m|s|ms)){1,4}$`
// +kubebuilder:validation:MaxLength=28
type BackendDuration string

// BackendKeepalive configures TCP keepalive. Durations are rounded down to seconds.
type BackendKeepalive struct {
	// idle is how long a connection is silent before the first probe. The default is 2m.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('2h')",message="must be between 1s and 2h"
	Idle BackendDuration `json:"idle,omitempty"`
	// interval is the time between probes. The default is 30s.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('2h')",message="must be between 1s and 2h"
	Interval BackendDuration `json:"interval,omitempty"`
	// probes is the number of unanswered probes after which the connection is closed. The default is 4.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	Probes *int32 `json:"probes,omitempty"`
}

// HealthCheck is an active check of endpoints, on the port that gets the traffic.
// +kubebuilder:validation:XValidation:rule="self.type == 'HTTP' || !(has(self.path) || has(self.statuses))",message="path and statuses need type HTTP"
// +kubebuilder:validation:XValidation:rule="self.type == 'GRPC' || !has(self.service)",message="service needs type GRPC"
// +kubebuilder:validation:XValidation:rule="self.type in ['HTTP', 'GRPC'] || !has(self.host)",message="host needs type HTTP or GRPC"
type HealthCheck struct {
	// type is HTTP for a GET request, GRPC for grpc.health.v1, or TCP for a connection attempt. None disables the check
	// of a less specific policy.
	// +kubebuilder:validation:Enum=HTTP;GRPC;TCP;None
	Type string `json:"type"`
	// path is the path of the request. The default is /.
	// +kubebuilder:validation:Pattern=`^/[!-~]*$`
	// +kubebuilder:validation:MaxLength=1024
	Path string `json:"path,omitempty"`
	// statuses are the HTTP status codes that mean healthy. The default is 200 to 399.
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:Minimum=200
	// +kubebuilder:validation:items:Maximum=599
	// +listType=set
	Statuses []int32 `json:"statuses,omitempty"`
	// service is the name of the gRPC service to check. The default is the whole server.
	// +kubebuilder:validation:Pattern=`^[!-~]+$`
	// +kubebuilder:validation:MaxLength=253
	Service string `json:"service,omitempty"`
	// host is the Host header. The default is the backend's hostname if it has one, else NAME.NAMESPACE.
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?$`
	// +kubebuilder:validation:MaxLength=259
	Host string `json:"host,omitempty"`
	// interval is the time between two checks of an endpoint by one Envoy. The default is 5s.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('1h')",message="must be between 1s and 1h"
	Interval BackendDuration `json:"interval,omitempty"`
	// timeout is how long a check may take. The default is 1s.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('10ms') && duration(self) <= duration('1500ms')",message="must be between 10ms and 1500ms"
	Timeout BackendDuration `json:"timeout,omitempty"`
	// unhealthyThreshold is the number of consecutive failures that mark an endpoint unhealthy. The default is 2.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	UnhealthyThreshold *int32 `json:"unhealthyThreshold,omitempty"`
	// healthyThreshold is the number of consecutive successes that mark an endpoint healthy again. The default is 1.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	HealthyThreshold *int32 `json:"healthyThreshold,omitempty"`
}

// OutlierDetection ejects endpoints whose requests fail.
type OutlierDetection struct {
	// consecutiveErrors is the number of consecutive 5xx responses or failed connections that eject an endpoint. 0
	// disables the outlier detection of a less specific policy. The default is 5.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1000
	ConsecutiveErrors *int32 `json:"consecutiveErrors,omitempty"`
	// ejectionTime is the length of the first ejection. Each consecutive ejection adds the same time again, up to ten
	// times this value. The default is 30s.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('1h')",message="must be between 1s and 1h"
	EjectionTime BackendDuration `json:"ejectionTime,omitempty"`
	// maxEjectedPercent is the largest percentage of endpoints that can be ejected at once. Envoy can always eject one
	// endpoint. The default is 50.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	MaxEjectedPercent *int32 `json:"maxEjectedPercent,omitempty"`
}

// CircuitBreaker holds limits for all endpoints of a backend together.
type CircuitBreaker struct {
	// maxConnections limits the number of open connections. Further HTTP requests wait, and further TCP connections are
	// closed. The default is no limit.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	MaxConnections *int32 `json:"maxConnections,omitempty"`
	// maxPendingRequests limits the number of requests that wait for a connection. The default is no limit.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	MaxPendingRequests *int32 `json:"maxPendingRequests,omitempty"`
	// maxRequests limits the number of requests in progress. The default is no limit.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	MaxRequests *int32 `json:"maxRequests,omitempty"`
	// maxRetries limits the number of retries in progress. The retry budget of an XBackendTrafficPolicy replaces this
	// limit. The default is 1024.
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=1024
	MaxRetries *int32 `json:"maxRetries,omitempty"`
}

// LoadBalancing says how an endpoint is chosen.
// +kubebuilder:validation:XValidation:rule="(self.type == 'ConsistentHash') == has(self.by)",message="type ConsistentHash needs by, and no other type has it"
// +kubebuilder:validation:XValidation:rule="self.type in ['LeastRequest', 'RoundRobin'] || !has(self.slowStart)",message="slowStart needs type LeastRequest or RoundRobin"
type LoadBalancing struct {
	// type is the load balancing algorithm.
	// +kubebuilder:validation:Enum=LeastRequest;RoundRobin;Random;ConsistentHash
	Type string `json:"type"`
	// by is the hash key for ConsistentHash. Requests with the same key go to the same endpoint. Requests without the
	// key go to a random endpoint.
	By *HashKey `json:"by,omitempty"`
	// slowStart is the time in which a new endpoint's share of the traffic grows from a tenth to a full share. The
	// default is no slow start.
	// +kubebuilder:validation:XValidation:rule="duration(self) >= duration('1s') && duration(self) <= duration('1h')",message="must be between 1s and 1h"
	SlowStart BackendDuration `json:"slowStart,omitempty"`
}

// HashKey is the part of a request that decides its endpoint.
// +kubebuilder:validation:XValidation:rule="(self.type == 'Address') != has(self.name)",message="type Address has no name, and all others need one"
// +kubebuilder:validation:XValidation:rule="self.type == 'Cookie' || !has(self.lifetime)",message="lifetime needs type Cookie"
type HashKey struct {
	// type is the source of the key. Address means the client's IP address.
	// +kubebuilder:validation:Enum=Header;Cookie;QueryParameter;Address
	Type string `json:"type"`
	// name is the name of the header, cookie or query parameter.
	// +kubebuilder:validation:Pattern=`^[-A-Za-z0-9!#$%&'*+.^_|~]+$`
	// +kubebuilder:validation:MaxLength=256
	Name string `json:"name,omitempty"`
	// lifetime makes Envoy set a cookie with this lifetime if a request lacks the cookie. 0s makes a session cookie. By
	// default, Envoy sets no cookie.
	// +kubebuilder:validation:XValidation:rule="duration(self) <= duration('9600h')",message="must be at most 9600h"
	Lifetime BackendDuration `json:"lifetime,omitempty"`
}
