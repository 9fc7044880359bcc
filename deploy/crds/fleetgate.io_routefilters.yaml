---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: routefilters.fleetgate.io
spec:
  group: fleetgate.io
  names:
    categories:
    - gateway-api
    kind: RouteFilter
    listKind: RouteFilterList
    plural: routefilters
    singular: routefilter
  scope: Namespaced
  versions:
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          RouteFilter is a filter that a route rule names with the type ExtensionRef. While the filter is missing or invalid,
          the rule answers 500, and the route's status says why.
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
            description: RouteFilterSpec is exactly one filter.
            maxProperties: 1
            minProperties: 1
            properties:
              cors:
                description: |-
                  cors sets the CORS policy for the gRPC-Web requests of a GRPCRoute. It has the fields of an HTTPRoute's CORS
                  filter.
                properties:
                  allowCredentials:
                    description: |-
                      AllowCredentials indicates whether the actual cross-origin request allows
                      to include credentials.

                      When set to true, the gateway will include the `Access-Control-Allow-Credentials`
                      response header with value true (case-sensitive).

                      When set to false or omitted the gateway will omit the header
                      `Access-Control-Allow-Credentials` entirely (this is the standard CORS
                      behavior).

                      Support: Extended
                    type: boolean
                  allowHeaders:
                    description: |-
                      AllowHeaders indicates which HTTP request headers are supported for
                      accessing the requested resource.

                      Header names are not case-sensitive.

                      Multiple header names in the value of the `Access-Control-Allow-Headers`
                      response header are separated by a comma (",").

                      When the `allowHeaders` field is configured with one or more headers, the
                      gateway must return the `Access-Control-Allow-Headers` response header
                      which value is present in the `allowHeaders` field.

                      If any header name in the `Access-Control-Request-Headers` request header
                      is not included in the list of header names specified by the response
                      header `Access-Control-Allow-Headers`, it will present an error on the
                      client side.

                      If any header name in the `Access-Control-Allow-Headers` response header
                      does not recognize by the client, it will also occur an error on the
                      client side.

                      A wildcard indicates that the requests with all HTTP headers are allowed.

                      If the configuration contains the wildcard `*` in `allowHeaders` and
                      `allowCredentials` is set to `false`, the `Access-Control-Allow-Headers`
                      response header may either contain the wildcard `*` or echo the value
                      of the `Access-Control-Request-Headers` request header.

                      If the configuration contains the wildcard `*` in `allowHeaders` and
                      `allowCredentials` is set to `true`, the gateway must not return `*`
                      in the `Access-Control-Allow-Headers` response header. Instead, it must
                      return one or more header names matching the value of the
                      `Access-Control-Request-Headers` request header.
                      If the `Access-Control-Request-Headers` header is not present in the
                      request, the gateway must omit the `Access-Control-Allow-Headers`
                      response header.

                      Support: Extended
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
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                    x-kubernetes-validations:
                    - message: AllowHeaders cannot contain '*' alongside other methods
                      rule: '!(''*'' in self && self.size() > 1)'
                  allowMethods:
                    description: |-
                      AllowMethods indicates which HTTP methods are supported for accessing the
                      requested resource.

                      Valid values are any method defined by RFC9110, along with the special
                      value `*`, which represents all HTTP methods are allowed.

                      Method names are case-sensitive, so these values are also case-sensitive.
                      (See https://www.rfc-editor.org/rfc/rfc2616#section-5.1.1)

                      Multiple method names in the value of the `Access-Control-Allow-Methods`
                      response header are separated by a comma (",").

                      A CORS-safelisted method is a method that is `GET`, `HEAD`, or `POST`.
                      (See https://fetch.spec.whatwg.org/#cors-safelisted-method) The
                      CORS-safelisted methods are always allowed, regardless of whether they
                      are specified in the `allowMethods` field.

                      When the `allowMethods` field is configured with one or more methods, the
                      gateway must return the `Access-Control-Allow-Methods` response header
                      which value is present in the `allowMethods` field.

                      If the HTTP method of the `Access-Control-Request-Method` request header
                      is not included in the list of methods specified by the response header
                      `Access-Control-Allow-Methods`, it will present an error on the client
                      side.

                      If the configuration contains the wildcard `*` in `allowMethods` and
                      `allowCredentials` is set to `false`, the `Access-Control-Allow-Methods`
                      response header may either contain the wildcard `*` or echo the value
                      of the `Access-Control-Request-Method` request header.

                      If the configuration contains the wildcard `*` in `allowMethods` and
                      `allowCredentials` is set to `true`, the gateway must not return `*`
                      in the `Access-Control-Allow-Methods` response header. Instead, it must
                      return a single HTTP method matching the value of the
                      `Access-Control-Request-Method` request header.
                      If the `Access-Control-Request-Method` header is not present in the request,
                      the gateway must omit the `Access-Control-Allow-Methods` response header.

                      Support: Extended
                    items:
                      enum:
                      - GET
                      - HEAD
                      - POST
                      - PUT
                      - DELETE
                      - CONNECT
                      - OPTIONS
                      - TRACE
                      - PATCH
                      - '*'
                      type: string
                    maxItems: 9
                    type: array
                    x-kubernetes-list-type: set
                    x-kubernetes-validations:
                    - message: AllowMethods cannot contain '*' alongside other methods
                      rule: '!(''*'' in self && self.size() > 1)'
                  allowOrigins:
                    description: |-
                      AllowOrigins indicates whether the response can be shared with requested
                      resource from the given `Origin`.

                      The `Origin` consists of a scheme and a host, with an optional port, and
                      takes the form `<scheme>://<host>(:<port>)`.

                      Valid values for scheme are: `http` and `https`.

                      Valid values for port are any integer between 1 and 65535 (the list of
                      available TCP/UDP ports). Note that, if not included, port `80` is
                      assumed for `http` scheme origins, and port `443` is assumed for `https`
                      origins. This may affect origin matching.

                      The host part of the origin may contain the wildcard character `*`. These
                      wildcard characters behave as follows:

                      * `*` is a greedy match to the _left_, including any number of
                        DNS labels to the left of its position. This also means that
                        `*` will include any number of period `.` characters to the
                        left of its position.
                      * A wildcard by itself matches all hosts.

                      An origin value that includes _only_ the `*` character indicates requests
                      from all `Origin`s are allowed.

                      When the `allowOrigins` field is configured with multiple origins, it
                      means the server supports clients from multiple origins. If the request
                      `Origin` matches the configured allowed origins, the gateway must return
                      the given `Origin` and sets value of the header
                      `Access-Control-Allow-Origin` same as the `Origin` header provided by the
                      client.

                      The status code of a successful response to a "preflight" request is
                      always an OK status (i.e., 204 or 200).

                      If the request `Origin` does not match the configured allowed origins,
                      the gateway returns 204/200 response but doesn't set the relevant
                      cross-origin response headers. Alternatively, the gateway responds with
                      403 status to the "preflight" request is denied, coupled with omitting
                      the CORS headers. The cross-origin request fails on the client side.
                      Therefore, the client doesn't attempt the actual cross-origin request.

                      Conversely, if the request `Origin` matches one of the configured
                      allowed origins, the gateway sets the response header
                      `Access-Control-Allow-Origin` to the same value as the `Origin`
                      header provided by the client.

                      If the configuration contains the wildcard `*` in `allowOrigins` and
                      `allowCredentials` is set to `false`, the `Access-Control-Allow-Origin`
                      response header may either contain the wildcard `*` or echo the value
                      of the `Origin` request header.

                      If the configuration contains the wildcard `*` in `allowOrigins` and
                      `allowCredentials` is set to `true`, the gateway must not return `*`
                      in the `Access-Control-Allow-Origin` response header. Instead, it must
                      return a single origin matching the value of the `Origin` request header.

                      Support: Extended
                    items:
                      description: |-
                        The CORSOrigin MUST NOT be a relative URI, and it MUST follow the URI syntax and
                        encoding rules specified in RFC3986.  The CORSOrigin MUST include both a
                        scheme ("http" or "https") and a scheme-specific-part, or it should be a single '*' character.
                        URIs that include an authority MUST include a fully qualified domain name or
                        IP address as the host.
                      maxLength: 253
                      minLength: 1
                      pattern: (^\*$)|(^(http(s)?):\/\/(((\*\.)?([a-zA-Z0-9\-]+\.)*[a-zA-Z0-9-]+|\*)(:([0-9]{1,5}))?)$)
                      type: string
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                    x-kubernetes-validations:
                    - message: AllowOrigins cannot contain '*' alongside other origins
                      rule: '!(''*'' in self && self.size() > 1)'
                  exposeHeaders:
                    description: |-
                      ExposeHeaders indicates which HTTP response headers can be exposed
                      to client-side scripts in response to a cross-origin request.

                      A CORS-safelisted response header is an HTTP header in a CORS response
                      that it is considered safe to expose to the client scripts.
                      The CORS-safelisted response headers include the following headers:
                      `Cache-Control`
                      `Content-Language`
                      `Content-Length`
                      `Content-Type`
                      `Expires`
                      `Last-Modified`
                      `Pragma`
                      (See https://fetch.spec.whatwg.org/#cors-safelisted-response-header-name)
                      The CORS-safelisted response headers are exposed to client by default.

                      When an HTTP header name is specified using the `exposeHeaders` field,
                      this additional header will be exposed as part of the response to the
                      client.

                      Header names are not case-sensitive.

                      Multiple header names in the value of the `Access-Control-Expose-Headers`
                      response header are separated by a comma (",").

                      A wildcard indicates that the responses with all HTTP headers are exposed
                      to clients.

                      If the configuration contains the wildcard `*` in `exposeHeaders` and
                      `allowCredentials` is set to `false`, the `Access-Control-Expose-Headers`
                      response header can contain the wildcard `*`.

                      If the configuration contains the wildcard `*` in `exposeHeaders` and
                      `allowCredentials` is set to `true`, the gateway cannot use the `*`
                      in the `Access-Control-Expose-Headers` response header.

                      Support: Extended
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
                    maxItems: 64
                    type: array
                    x-kubernetes-list-type: set
                  maxAge:
                    default: 5
                    description: |-
                      MaxAge indicates the duration (in seconds) for the client to cache the
                      results of a "preflight" request.

                      The information provided by the `Access-Control-Allow-Methods` and
                      `Access-Control-Allow-Headers` response headers can be cached by the
                      client until the time specified by `Access-Control-Max-Age` elapses.

                      The default value of `Access-Control-Max-Age` response header is 5
                      (seconds).

                      When the `MaxAge` field is unspecified, the gateway sets the response
                      header "Access-Control-Max-Age: 5" by default.
                    format: int32
                    minimum: 1
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: maxAge must be at most 2147483647
                  rule: '!has(self.maxAge) || self.maxAge <= 2147483647'
              directResponse:
                description: directResponse answers requests in place of the rule's
                  backends.
                properties:
                  body:
                    description: body is the text of the response.
                    maxLength: 32768
                    type: string
                  configMapRef:
                    description: configMapRef names the ConfigMap key that holds the
                      body, in data or binaryData.
                    properties:
                      key:
                        description: key is the key in the object's data. It can be
                          left out if the object has only one key, except in clientIDRef.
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
                  status:
                    default: 200
                    description: status is the HTTP status code. gRPC clients get
                      the corresponding gRPC status, with the body as its message.
                    format: int32
                    maximum: 599
                    minimum: 200
                    type: integer
                type: object
                x-kubernetes-validations:
                - message: set either body or configMapRef
                  rule: '!has(self.body) || !has(self.configMapRef)'
              externalProcessor:
                description: externalProcessor sends requests or responses to a gRPC
                  server that may change them. It is not access control.
                properties:
                  backendRef:
                    description: |-
                      backendRef is the server's Service. A Service in another namespace needs a ReferenceGrant from the kind
                      RouteFilter.
                    properties:
                      group:
                        default: ""
                        description: |-
                          Group is the group of the referent. For example, "gateway.networking.k8s.io".
                          When unspecified or empty string, core API group is inferred.
                        maxLength: 253
                        pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                        type: string
                      kind:
                        default: Service
                        description: |-
                          Kind is the Kubernetes resource kind of the referent. For example
                          "Service".

                          Defaults to "Service" when not specified.

                          ExternalName services can refer to CNAME DNS records that may live
                          outside of the cluster and as such are difficult to reason about in
                          terms of conformance. They also may not be safe to forward to (see
                          CVE-2021-25740 for more information). Implementations SHOULD NOT
                          support ExternalName Services.

                          Support: Core (Services with a type other than ExternalName)

                          Support: Implementation-specific (Services with type ExternalName)
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                        type: string
                      name:
                        description: Name is the name of the referent.
                        maxLength: 253
                        minLength: 1
                        type: string
                      namespace:
                        description: |-
                          Namespace is the namespace of the backend. When unspecified, the local
                          namespace is inferred.

                          Note that when a namespace different than the local namespace is specified,
                          a ReferenceGrant object is required in the referent namespace to allow that
                          namespace's owner to accept the reference. See the ReferenceGrant
                          documentation for details.

                          Support: Core
                        maxLength: 63
                        minLength: 1
                        pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                        type: string
                      port:
                        description: |-
                          Port specifies the destination port number to use for this resource.
                          Port is required when the referent is a Kubernetes Service. In this
                          case, the port number is the service port number, not the target port.
                          For other resources, destination port might be derived from the referent
                          resource or this field.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                    required:
                    - name
                    type: object
                    x-kubernetes-validations:
                    - message: Must have port for Service reference
                      rule: '(size(self.group) == 0 && self.kind == ''Service'') ?
                        has(self.port) : true'
                  request:
                    description: |-
                      request says what the server gets of each request: its Headers, or these and its body. A BufferedBody is sent at
                      once, and may have 1 MiB. A StreamedBody is sent in pieces, as they arrive.
                    enum:
                    - Headers
                    - BufferedBody
                    - StreamedBody
                    type: string
                  response:
                    description: response says the same for each response.
                    enum:
                    - Headers
                    - BufferedBody
                    - StreamedBody
                    type: string
                  timeout:
                    description: timeout is how long Envoy waits for each answer of
                      the server, before the client gets 504. The default is 10s.
                    maxLength: 28
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                    x-kubernetes-validations:
                    - message: must be between 10ms and 2m
                      rule: duration(self) >= duration('10ms') && duration(self) <=
                        duration('2m')
                required:
                - backendRef
                type: object
                x-kubernetes-validations:
                - message: set request or response
                  rule: has(self.request) || has(self.response)
              regexRewrite:
                description: regexRewrite rewrites the path that the backend gets,
                  or the path of a redirect.
                properties:
                  pattern:
                    description: pattern is an RE2 expression that matches from the
                      beginning of the path, such as ^/api/(.*).
                    maxLength: 1024
                    minLength: 1
                    type: string
                  replacement:
                    description: |-
                      replacement replaces the matched part of the path. It begins with a slash, and has no query. $1 to $9 stand for
                      the groups of the pattern; write ${1} if a digit follows. $$ is a dollar sign.
                    maxLength: 1024
                    pattern: ^/[^?#]*$
                    type: string
                required:
                - pattern
                - replacement
                type: object
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
