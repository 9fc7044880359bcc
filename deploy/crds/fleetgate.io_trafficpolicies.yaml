---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    gateway.networking.k8s.io/policy: inherited
  name: trafficpolicies.fleetgate.io
spec:
  group: fleetgate.io
  names:
    categories:
    - gateway-api
    kind: TrafficPolicy
    listKind: TrafficPolicyList
    plural: trafficpolicies
    singular: trafficpolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.ancestors[*].conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.ancestors[*].conditions[?(@.type=="Programmed")].status
      name: Programmed
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          TrafficPolicy configures how Envoy handles requests, responses and backends. For each field of the spec, the most
          specific policy that sets the field wins.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: TrafficPolicySpec holds independent settings.
            properties:
              circuitBreaker:
                description: |-
                  circuitBreaker limits the concurrent connections and requests from each Envoy to a backend. Excess requests get
                  503.
                properties:
                  maxConnections:
                    description: |-
                      maxConnections limits the number of open connections. Further HTTP requests wait, and further TCP connections are
                      closed. The default is no limit.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  maxPendingRequests:
                    description: maxPendingRequests limits the number of requests
                      that wait for a connection. The default is no limit.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  maxRequests:
                    description: maxRequests limits the number of requests in progress.
                      The default is no limit.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  maxRetries:
                    description: |-
                      maxRetries limits the number of retries in progress. The retry budget of an XBackendTrafficPolicy replaces this
                      limit. The default is 1024.
                    format: int32
                    maximum: 1024
                    minimum: 0
                    type: integer
                type: object
              compression:
                description: |-
                  compression lists the algorithms that compress responses, in order of preference. An empty list disables the
                  compression of a less specific policy. The default is no compression.
                items:
                  description: Compression is an algorithm that compresses responses.
                  enum:
                  - Brotli
                  - Gzip
                  - Zstd
                  type: string
                maxItems: 3
                type: array
                x-kubernetes-list-type: set
              connectTimeout:
                description: |-
                  connectTimeout is how long Envoy waits for a connection to an endpoint, including the TLS handshake. The default
                  is 5s.
                maxLength: 28
                pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                type: string
                x-kubernetes-validations:
                - message: must be between 10ms and 2m
                  rule: duration(self) >= duration('10ms') && duration(self) <= duration('2m')
              connectionIdleTimeout:
                description: |-
                  connectionIdleTimeout is how long Envoy keeps an idle HTTP connection to an endpoint. It should be shorter than
                  the backend's keepalive timeout. The default is 1500ms, and 1m for HTTP/2.
                maxLength: 28
                pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                type: string
                x-kubernetes-validations:
                - message: must be between 100ms and 1h
                  rule: duration(self) >= duration('100ms') && duration(self) <= duration('1h')
              errorPages:
                description: |-
                  errorPages replace the bodies of error responses, both from backends and from Envoy. All pages together have at
                  most 32 KiB. An empty list disables the pages of a less specific policy. The default is no pages.
                items:
                  description: ErrorPage replaces the body of responses with certain
                    status codes.
                  properties:
                    body:
                      description: body is the text of the response.
                      maxLength: 32768
                      type: string
                    codes:
                      description: codes are the status codes whose responses get
                        this page. The status code itself does not change.
                      items:
                        format: int32
                        maximum: 599
                        minimum: 400
                        type: integer
                      maxItems: 40
                      minItems: 1
                      type: array
                      x-kubernetes-list-type: set
                    configMapRef:
                      description: configMapRef names the ConfigMap key that holds
                        the body, in data or binaryData.
                      properties:
                        key:
                          description: key is the key in the object's data. It can
                            be left out if the object has only one key, except in
                            clientIDRef.
                          maxLength: 253
                          type: string
                        name:
                          description: name is the name of the object.
                          maxLength: 253
                          minLength: 1
                          type: string
                      required:
                      - name
                      type: object
                    contentType:
                      description: |-
                        contentType is the value of the Content-Type header. The default is text/html for an error page, and text/plain
                        for a direct response, both in UTF-8.
                      maxLength: 255
                      pattern: ^[-+.\w]+/[-+.\w]+( *;[ -~]*)?$
                      type: string
                  required:
                  - codes
                  type: object
                  x-kubernetes-validations:
                  - message: set either body or configMapRef
                    rule: has(self.body) != has(self.configMapRef)
                maxItems: 8
                type: array
                x-kubernetes-list-type: atomic
              grpcWeb:
                description: grpcWeb translates the gRPC-Web requests of browsers
                  to gRPC.
                type: boolean
              healthCheck:
                description: |-
                  healthCheck makes each Envoy check each endpoint actively. An unhealthy endpoint gets no traffic, unless all
                  endpoints are unhealthy. The default is no check.
                properties:
                  healthyThreshold:
                    description: healthyThreshold is the number of consecutive successes
                      that mark an endpoint healthy again. The default is 1.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                  host:
                    description: host is the Host header. The default is the backend's
                      hostname if it has one, else NAME.NAMESPACE.
                    maxLength: 259
                    pattern: ^[a-z0-9]([-a-z0-9.]*[a-z0-9])?(:[0-9]{1,5})?$
                    type: string
                  interval:
                    description: interval is the time between two checks of an endpoint
                      by one Envoy. The default is 5s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 1h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('1h')
                  path:
                    description: path is the path of the request. The default is /.
                    maxLength: 1024
                    pattern: ^/[!-~]*$
                    type: string
                  service:
                    description: service is the name of the gRPC service to check.
                      The default is the whole server.
                    maxLength: 253
                    pattern: ^[!-~]+$
                    type: string
                  statuses:
                    description: statuses are the HTTP status codes that mean healthy.
                      The default is 200 to 399.
                    items:
                      format: int32
                      maximum: 599
                      minimum: 200
                      type: integer
                    maxItems: 16
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  timeout:
                    description: timeout is how long a check may take. The default
                      is 1s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 10ms and 1500ms
                      rule: duration(self) >= duration('10ms') && duration(self) <=
                        duration('1500ms')
                  type:
                    description: |-
                      type is HTTP for a GET request, GRPC for grpc.health.v1, or TCP for a connection attempt. None disables the check
                      of a less specific policy.
                    enum:
                    - HTTP
                    - GRPC
                    - TCP
                    - None
                    type: string
                  unhealthyThreshold:
                    description: unhealthyThreshold is the number of consecutive failures
                      that mark an endpoint unhealthy. The default is 2.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: path and statuses need type HTTP
                  rule: self.type == 'HTTP' || !(has(self.path) || has(self.statuses))
                - message: service needs type GRPC
                  rule: self.type == 'GRPC' || !has(self.service)
                - message: host needs type HTTP or GRPC
                  rule: self.type in ['HTTP', 'GRPC'] || !has(self.host)
              loadBalancing:
                description: |-
                  loadBalancing sets how Envoy chooses an endpoint. The default is LeastRequest, and RoundRobin for TCP and TLS
                  routes.
                properties:
                  by:
                    description: |-
                      by is the hash key for ConsistentHash. Requests with the same key go to the same endpoint. Requests without the
                      key go to a random endpoint.
                    properties:
                      lifetime:
                        description: |-
                          lifetime makes Envoy set a cookie with this lifetime if a request lacks the cookie. 0s makes a session cookie. By
                          default, Envoy sets no cookie.
                        maxLength: 28
                        pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                        type: string
                        x-kubernetes-validations:
                        - message: must be at most 9600h
                          rule: duration(self) <= duration('9600h')
                      name:
                        description: name is the name of the header, cookie or query
                          parameter.
                        maxLength: 256
                        pattern: ^[-A-Za-z0-9!#$%&'*+.^_|~]+$
                        type: string
                      type:
                        description: type is the source of the key. Address means
                          the client's IP address.
                        enum:
                        - Header
                        - Cookie
                        - QueryParameter
                        - Address
                        type: string
                    required:
                    - type
                    type: object
                    x-kubernetes-validations:
                    - message: type Address has no name, and all others need one
                      rule: (self.type == 'Address') != has(self.name)
                    - message: lifetime needs type Cookie
                      rule: self.type == 'Cookie' || !has(self.lifetime)
                  slowStart:
                    description: |-
                      slowStart is the time in which a new endpoint's share of the traffic grows from a tenth to a full share. The
                      default is no slow start.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 1h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('1h')
                  type:
                    description: type is the load balancing algorithm.
                    enum:
                    - LeastRequest
                    - RoundRobin
                    - Random
                    - ConsistentHash
                    type: string
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: type ConsistentHash needs by, and no other type has it
                  rule: (self.type == 'ConsistentHash') == has(self.by)
                - message: slowStart needs type LeastRequest or RoundRobin
                  rule: self.type in ['LeastRequest', 'RoundRobin'] || !has(self.slowStart)
              maxRequestBody:
                description: |-
                  maxRequestBody is the maximum size of a request body, such as 10Mi, and at most 1Pi. A larger body gets 413. All
                  messages of a gRPC call count together, and WebSocket messages do not count. 0 removes the limit of a less
                  specific policy. The default is no limit.
                pattern: ^\+?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                x-kubernetes-int-or-string: true
                x-kubernetes-validations:
                - message: must be from 0 to 1Pi
                  rule: type(self) == string || self >= 0 && self <= 1125899906842624
              outlierDetection:
                description: |-
                  outlierDetection makes each Envoy eject endpoints for a while if their requests fail. By default, only
                  endpoints that stop answering are ejected.
                properties:
                  consecutiveErrors:
                    description: |-
                      consecutiveErrors is the number of consecutive 5xx responses or failed connections that eject an endpoint. 0
                      disables the outlier detection of a less specific policy. The default is 5.
                    format: int32
                    maximum: 1000
                    minimum: 0
                    type: integer
                  ejectionTime:
                    description: |-
                      ejectionTime is the length of the first ejection. Each consecutive ejection adds the same time again, up to ten
                      times this value. The default is 30s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 1h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('1h')
                  maxEjectedPercent:
                    description: |-
                      maxEjectedPercent is the largest percentage of endpoints that can be ejected at once. Envoy can always eject one
                      endpoint. The default is 50.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                type: object
              proxyProtocol:
                description: |-
                  proxyProtocol is the version of the PROXY protocol header that tells the backend the client's address. None
                  overrides a less specific policy, and sends no header. The default is None.
                enum:
                - V1
                - V2
                - None
                type: string
              responseHeaders:
                description: |-
                  responseHeaders changes the headers of the responses of a Gateway, a ListenerSet or a listener, both from
                  backends and from Envoy. A rule's ResponseHeaderModifier wins for the headers that it names. All names and values
                  together have at most 4 KiB. An empty object disables the changes of a less specific policy.
                properties:
                  add:
                    description: add appends values to headers.
                    items:
                      description: Header is a header with a fixed value.
                      properties:
                        name:
                          description: name is the name of the header.
                          maxLength: 256
                          minLength: 1
                          pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                          type: string
                        value:
                          description: value is the value of the header.
                          maxLength: 4096
                          minLength: 1
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  remove:
                    description: remove lists the headers to remove, such as Server.
                    items:
                      description: |-
                        HTTPHeaderName is the name of an HTTP header.

                        Valid values include:

                        * "Authorization"
                        * "Set-Cookie"

                        Invalid values include:

                          - ":method" - ":" is an invalid character. This means that HTTP/2 pseudo
                            headers are not currently supported by this type.
                          - "/invalid" - "/ " is an invalid character
                      maxLength: 256
                      minLength: 1
                      pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                      type: string
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                  set:
                    description: set replaces headers, or adds them if they are missing.
                    items:
                      description: Header is a header with a fixed value.
                      properties:
                        name:
                          description: name is the name of the header.
                          maxLength: 256
                          minLength: 1
                          pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                          type: string
                        value:
                          description: value is the value of the header.
                          maxLength: 4096
                          minLength: 1
                          type: string
                      required:
                      - name
                      - value
                      type: object
                    maxItems: 16
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              retry:
                description: |-
                  retry applies to the rules of HTTPRoutes and GRPCRoutes that have no retry of their own. It has no effect on a
                  ListenerSet or a single listener.
                properties:
                  attempts:
                    description: attempts is the number of retries after the first
                      attempt. 0 disables all retries. The default is 1.
                    format: int32
                    maximum: 100
                    minimum: 0
                    type: integer
                  backoff:
                    description: backoff is the base of an exponential backoff with
                      jitter. The default is 1ms.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  codes:
                    description: codes are the statuses to retry.
                    items:
                      format: int32
                      maximum: 599
                      minimum: 400
                      type: integer
                    maxItems: 32
                    type: array
                    x-kubernetes-list-type: set
                  safeMethodsOnly:
                    description: |-
                      safeMethodsOnly retries a request that a backend has received only if its method is GET, HEAD or OPTIONS. It
                      needs Gateways as targets.
                    type: boolean
                type: object
              sendTo:
                description: |-
                  sendTo says whether Envoy connects to the Endpoints of a Service or to its ClusterIP. Some service meshes need
                  ClusterIP. All targets must be Services. The default is Endpoints.
                enum:
                - Endpoints
                - ClusterIP
                type: string
              streamIdleTimeout:
                description: |-
                  streamIdleTimeout ends a request, gRPC stream or WebSocket that is idle in both directions for this long. 0s
                  disables the timeout. If a route rule has longer timeouts, they apply instead. The default is 5m.
                pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                type: string
              targetRefs:
                description: |-
                  targetRefs are Gateways, ListenerSets, HTTPRoutes, GRPCRoutes, Services and XBackends in the policy's namespace.
                  With sectionName, the policy applies to one listener, named rule or named port.
                items:
                  description: |-
                    LocalPolicyTargetReferenceWithSectionName identifies an API object to apply a
                    direct policy to. This should be used as part of Policy resources that can
                    target single resources. For more information on how this policy attachment
                    mode works, and a sample Policy resource, refer to the policy attachment
                    documentation for Gateway API.

                    Note: This should only be used for direct policy attachment when references
                    to SectionName are actually needed. In all other cases,
                    LocalPolicyTargetReference should be used.
                  properties:
                    group:
                      description: Group is the group of the target resource.
                      maxLength: 253
                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    kind:
                      description: Kind is kind of the target resource.
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                      type: string
                    name:
                      description: Name is the name of the target resource.
                      maxLength: 253
                      minLength: 1
                      type: string
                    sectionName:
                      description: |-
                        SectionName is the name of a section within the target resource. When
                        unspecified, this targetRef targets the entire resource. In the following
                        resources, SectionName is interpreted as the following:

                        * Gateway: Listener name
                        * ListenerSet: Listener name
                        * HTTPRoute: HTTPRouteRule name
                        * Service: Port name

                        If a SectionName is specified, but does not exist on the targeted object,
                        the Policy must fail to attach, and the policy implementation should record
                        a `ResolvedRefs` or similar Condition in the Policy's status.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required:
                  - group
                  - kind
                  - name
                  type: object
                maxItems: 16
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              tcpKeepalive:
                description: |-
                  tcpKeepalive configures the probes that detect dead connections to endpoints. Without it, an idle
                  connection is closed once its endpoint has not answered for 11 seconds.
                properties:
                  idle:
                    description: idle is how long a connection is silent before the
                      first probe. The default is 2m.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 2h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('2h')
                  interval:
                    description: interval is the time between probes. The default
                      is 30s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 1s and 2h
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('2h')
                  probes:
                    description: probes is the number of unanswered probes after which
                      the connection is closed. The default is 4.
                    format: int32
                    maximum: 100
                    minimum: 1
                    type: integer
                type: object
              timeouts:
                description: |-
                  timeouts applies to the rules of HTTPRoutes and GRPCRoutes that have no timeouts of their own. The default is no
                  limit.
                minProperties: 1
                properties:
                  backendRequest:
                    description: backendRequest is the time for each attempt. 0s means
                      no limit.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  request:
                    description: request is the time for the whole request, including
                      retries and a streamed response. 0s means no limit.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                type: object
              unverifiedTLS:
                description: |-
                  unverifiedTLS makes Envoy connect to a Service over TLS, and accept any certificate. An attacker on the network
                  can then pose as the Service. The Gateway's EnvoyFleet must have unverifiedBackendTLS: Allow, or requests get
                  500. A BackendTLSPolicy takes precedence. All targets must be Services.
                properties:
                  serverName:
                    description: serverName is the server name (SNI) that Envoy sends
                      in the handshake. The default is no name.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                type: object
                x-kubernetes-map-type: atomic
              upgrades:
                description: |-
                  upgrades lists the HTTP upgrade protocols that are allowed in addition to WebSocket. An empty list disables the
                  upgrades of a less specific policy. The default is only WebSocket.
                items:
                  description: Upgrade is a protocol that a request may switch to,
                    as named in the Upgrade header.
                  enum:
                  - SPDY/3.1
                  - tailscale-control-protocol
                  - DERP
                  type: string
                maxItems: 3
                type: array
                x-kubernetes-list-type: set
            required:
            - targetRefs
            type: object
            x-kubernetes-validations:
            - message: unverifiedTLS and sendTo need targets of the kind Service
              rule: '!has(self.unverifiedTLS) && !has(self.sendTo) || self.targetRefs.all(t,
                t.kind == ''Service'')'
            - message: retry.safeMethodsOnly needs targets of the kind Gateway
              rule: '!has(self.retry) || !has(self.retry.safeMethodsOnly) || !self.retry.safeMethodsOnly
                || self.targetRefs.all(t, t.kind == ''Gateway'')'
          status:
            description: |-
              PolicyStatus defines the common attributes that all Policies should include within
              their status.
            properties:
              ancestors:
                description: |-
                  Ancestors is a list of ancestor resources (usually Gateways) that are
                  associated with the policy, and the status of the policy with respect to
                  each ancestor. When this policy attaches to a parent, the controller that
                  manages the parent and the ancestors MUST add an entry to this list when
                  the controller first sees the policy and SHOULD update the entry as
                  appropriate when the relevant ancestor is modified.

                  Note that choosing the relevant ancestor is left to the Policy designers;
                  an important part of Policy design is designing the right object level at
                  which to namespace this status.

                  Note also that implementations MUST ONLY populate ancestor status for
                  the Ancestor resources they are responsible for. Implementations MUST
                  use the ControllerName field to uniquely identify the entries in this list
                  that they are responsible for.

                  Note that to achieve this, the list of PolicyAncestorStatus structs
                  MUST be treated as a map with a composite key, made up of the AncestorRef
                  and ControllerName fields combined.

                  A maximum of 16 ancestors will be represented in this list. An empty list
                  means the Policy is not relevant for any ancestors.

                  If this slice is full, implementations MUST NOT add further entries.
                  Instead they MUST consider the policy unimplementable and signal that
                  on any related resources such as the ancestor that would be referenced
                  here. For example, if this list was full on BackendTLSPolicy, no
                  additional Gateways would be able to reference the Service targeted by
                  the BackendTLSPolicy.
                items:
                  description: |-
                    PolicyAncestorStatus describes the status of a route with respect to an
                    associated Ancestor.

                    Ancestors refer to objects that are either the Target of a policy or above it
                    in terms of object hierarchy. For example, if a policy targets a Service, the
                    Policy's Ancestors are, in order, the Service, the HTTPRoute, the Gateway, and
                    the GatewayClass. Almost always, in this hierarchy, the Gateway will be the most
                    useful object to place Policy status on, so we recommend that implementations
                    SHOULD use Gateway as the PolicyAncestorStatus object unless the designers
                    have a _very_ good reason otherwise.

                    In the context of policy attachment, the Ancestor is used to distinguish which
                    resource results in a distinct application of this policy. For example, if a policy
                    targets a Service, it may have a distinct result per attached Gateway.

                    Policies targeting the same resource may have different effects depending on the
                    ancestors of those resources. For example, different Gateways targeting the same
                    Service may have different capabilities, especially if they have different underlying
                    implementations.

                    For example, in BackendTLSPolicy, the Policy attaches to a Service that is
                    used as a backend in a HTTPRoute that is itself attached to a Gateway.
                    In this case, the relevant object for status is the Gateway, and that is the
                    ancestor object referred to in this status.

                    Note that a parent is also an ancestor, so for objects where the parent is the
                    relevant object for status, this struct SHOULD still be used.

                    This struct is intended to be used in a slice that's effectively a map,
                    with a composite key made up of the AncestorRef and the ControllerName.
                  properties:
                    ancestorRef:
                      description: |-
                        AncestorRef corresponds with a ParentRef in the spec that this
                        PolicyAncestorStatus struct describes the status of.
                      properties:
                        group:
                          default: gateway.networking.k8s.io
                          description: |-
                            Group is the group of the referent.
                            When unspecified, "gateway.networking.k8s.io" is inferred.
                            To set the core API group (such as for a "Service" kind referent),
                            Group must be explicitly set to "" (empty string).

                            Support: Core
                          maxLength: 253
                          pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                        kind:
                          default: Gateway
                          description: |-
                            Kind is kind of the referent.

                            There are two kinds of parent resources with "Core" support:

                            * Gateway (Gateway conformance profile)
                            * Service (Mesh conformance profile, ClusterIP Services only)

                            Support for other resources is Implementation-Specific.
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                          type: string
                        name:
                          description: |-
                            Name is the name of the referent.

                            Support: Core
                          maxLength: 253
                          minLength: 1
                          type: string
                        namespace:
                          description: |-
                            Namespace is the namespace of the referent. When unspecified, this refers
                            to the local namespace of the Route.

                            Note that there are specific rules for ParentRefs which cross namespace
                            boundaries. Cross-namespace references are only valid if they are explicitly
                            allowed by something in the namespace they are referring to. For example:
                            Gateway has the AllowedRoutes field, and ReferenceGrant provides a
                            generic way to enable any other kind of cross-namespace reference.

                            <gateway:experimental:description>
                            ParentRefs from a Route to a Service in the same namespace are "producer"
                            routes, which apply default routing rules to inbound connections from
                            any namespace to the Service.

                            ParentRefs from a Route to a Service in a different namespace are
                            "consumer" routes, and these routing rules are only applied to outbound
                            connections originating from the same namespace as the Route, for which
                            the intended destination of the connections are a Service targeted as a
                            ParentRef of the Route.
                            </gateway:experimental:description>

                            Support: Core
                          maxLength: 63
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                          type: string
                        port:
                          description: |-
                            Port is the network port this Route targets. It can be interpreted
                            differently based on the type of parent resource.

                            When the parent resource is a Gateway, this targets all listeners
                            listening on the specified port that also support this kind of Route(and
                            select this Route). It's not recommended to set `Port` unless the
                            networking behaviors specified in a Route must apply to a specific port
                            as opposed to a listener(s) whose port(s) may be changed. When both Port
                            and SectionName are specified, the name and port of the selected listener
                            must match both specified values.

                            <gateway:experimental:description>
                            When the parent resource is a Service, this targets a specific port in the
                            Service spec. When both Port (experimental) and SectionName are specified,
                            the name and port of the selected port must match both specified values.
                            </gateway:experimental:description>

                            Implementations MAY choose to support other parent resources.
                            Implementations supporting other types of parent resources MUST clearly
                            document how/if Port is interpreted.

                            For the purpose of status, an attachment is considered successful as
                            long as the parent resource accepts it partially. For example, Gateway
                            listeners can restrict which Routes can attach to them by Route kind,
                            namespace, or hostname. If 1 of 2 Gateway listeners accept attachment
                            from the referencing Route, the Route MUST be considered successfully
                            attached. If no Gateway listeners accept attachment from this Route,
                            the Route MUST be considered detached from the Gateway.

                            Support: Extended
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        sectionName:
                          description: |-
                            SectionName is the name of a section within the target resource. In the
                            following resources, SectionName is interpreted as the following:

                            * Gateway: Listener name. When both Port (experimental) and SectionName
                            are specified, the name and port of the selected listener must match
                            both specified values.
                            * Service: Port name. When both Port (experimental) and SectionName
                            are specified, the name and port of the selected listener must match
                            both specified values.

                            Implementations MAY choose to support attaching Routes to other resources.
                            If that is the case, they MUST clearly document how SectionName is
                            interpreted.

                            When unspecified (empty string), this will reference the entire resource.
                            For the purpose of status, an attachment is considered successful if at
                            least one section in the parent resource accepts it. For example, Gateway
                            listeners can restrict which Routes can attach to them by Route kind,
                            namespace, or hostname. If 1 of 2 Gateway listeners accept attachment from
                            the referencing Route, the Route MUST be considered successfully
                            attached. If no Gateway listeners accept attachment from this Route, the
                            Route MUST be considered detached from the Gateway.

                            Support: Core
                          maxLength: 253
                          minLength: 1
                          pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                          type: string
                      required:
                      - name
                      type: object
                    conditions:
                      description: |-
                        Conditions describes the status of the Policy with respect to the given Ancestor.

                        <gateway:util:excludeFromCRD>

                        Notes for implementors:

                        Conditions are a listType `map`, which means that they function like a
                        map with a key of the `type` field _in the k8s apiserver_.

                        This means that implementations must obey some rules when updating this
                        section.

                        * Implementations MUST perform a read-modify-write cycle on this field
                          before modifying it. That is, when modifying this field, implementations
                          must be confident they have fetched the most recent version of this field,
                          and ensure that changes they make are on that recent version.
                        * Implementations MUST NOT remove or reorder Conditions that they are not
                          directly responsible for. For example, if an implementation sees a Condition
                          with type `special.io/SomeField`, it MUST NOT remove, change or update that
                          Condition.
                        * Implementations MUST always _merge_ changes into Conditions of the same Type,
                          rather than creating more than one Condition of the same Type.
                        * Implementations MUST always update the `observedGeneration` field of the
                          Condition to the `metadata.generation` of the Gateway at the time of update creation.
                        * If the `observedGeneration` of a Condition is _greater than_ the value the
                          implementation knows about, then it MUST NOT perform the update on that Condition,
                          but must wait for a future reconciliation and status update. (The assumption is that
                          the implementation's copy of the object is stale and an update will be re-triggered
                          if relevant.)

                        </gateway:util:excludeFromCRD>
                      items:
                        description: Condition contains details for one aspect of
                          the current state of this API Resource.
                        properties:
                          lastTransitionTime:
                            description: |-
                              lastTransitionTime is the last time the condition transitioned from one status to another.
                              This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                            format: date-time
                            type: string
                          message:
                            description: |-
                              message is a human readable message indicating details about the transition.
                              This may be an empty string.
                            maxLength: 32768
                            type: string
                          observedGeneration:
                            description: |-
                              observedGeneration represents the .metadata.generation that the condition was set based upon.
                              For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                              with respect to the current state of the instance.
                            format: int64
                            minimum: 0
                            type: integer
                          reason:
                            description: |-
                              reason contains a programmatic identifier indicating the reason for the condition's last transition.
                              Producers of specific condition types may define expected values and meanings for this field,
                              and whether the values are considered a guaranteed API.
                              The value should be a CamelCase string.
                              This field may not be empty.
                            maxLength: 1024
                            minLength: 1
                            pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                            type: string
                          status:
                            description: status of the condition, one of True, False,
                              Unknown.
                            enum:
                            - "True"
                            - "False"
                            - Unknown
                            type: string
                          type:
                            description: type of condition in CamelCase or in foo.example.com/CamelCase.
                            maxLength: 316
                            pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                            type: string
                        required:
                        - lastTransitionTime
                        - message
                        - reason
                        - status
                        - type
                        type: object
                      maxItems: 8
                      minItems: 1
                      type: array
                      x-kubernetes-list-map-keys:
                      - type
                      x-kubernetes-list-type: map
                    controllerName:
                      description: |-
                        ControllerName is a domain/path string that indicates the name of the
                        controller that wrote this status. This corresponds with the
                        controllerName field on GatewayClass.

                        Example: "example.net/gateway-controller".

                        The format of this field is DOMAIN "/" PATH, where DOMAIN and PATH are
                        valid Kubernetes names
                        (https://kubernetes.io/docs/concepts/overview/working-with-objects/names/#names).

                        Controllers MUST populate this field when writing status. Controllers should ensure that
                        entries to status populated with their ControllerName are cleaned up when they are no
                        longer necessary.
                      maxLength: 253
                      minLength: 1
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+$
                      type: string
                  required:
                  - ancestorRef
                  - conditions
                  - controllerName
                  type: object
                maxItems: 16
                type: array
                x-kubernetes-list-type: atomic
            required:
            - ancestors
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
