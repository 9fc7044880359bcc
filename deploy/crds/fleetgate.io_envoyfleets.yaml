---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: envoyfleets.fleetgate.io
spec:
  group: fleetgate.io
  names:
    categories:
    - gateway-api
    kind: EnvoyFleet
    listKind: EnvoyFleetList
    plural: envoyfleets
    shortNames:
    - ef
    singular: envoyfleet
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.kind
      name: Kind
      type: string
    - jsonPath: .spec.replicas
      name: Replicas
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          EnvoyFleet configures how the Envoys of a Gateway run. A GatewayClass refers to one in spec.parametersRef, and a
          Gateway to one of its own namespace in spec.infrastructure.parametersRef. If both exist, each field of the spec is
          taken as a whole from the Gateway's EnvoyFleet if it is set there, otherwise from the GatewayClass's; replicas,
          autoscaling and kind DaemonSet count as one field. The fields image, service, pod, placement, scopedRoutes and
          allowed can only be set in the EnvoyFleet of a GatewayClass.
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
            properties:
              accessLog:
                description: |-
                  accessLog configures the access log of all HTTP listeners. The default is the setting --access-log, which is off
                  on Kubernetes.
                properties:
                  collector:
                    description: collector is host:port of an OTLP/gRPC collector.
                      It is required for type OTLP.
                    pattern: ^.+:[0-9]+$
                    type: string
                  fields:
                    additionalProperties:
                      type: string
                    description: |-
                      fields maps the names of a JSON log's fields, or of an OTLP log's attributes, to Envoy's command operators. By
                      default, Fleetgate's own fields are used.
                    type: object
                  format:
                    description: format is the line of a Text log, with Envoy's command
                      operators. The default is Fleetgate's own format.
                    minLength: 1
                    type: string
                  type:
                    description: type is Text, JSON, OTLP or Off. Text and JSON logs
                      are written to standard output.
                    enum:
                    - Text
                    - JSON
                    - OTLP
                    - "Off"
                    type: string
                required:
                - type
                type: object
                x-kubernetes-validations:
                - message: collector is required for type OTLP, and cannot be set
                    for other types
                  rule: (self.type == 'OTLP') == has(self.collector)
                - message: format can only be set for type Text
                  rule: '!has(self.format) || self.type == ''Text'''
                - message: fields can only be set for types JSON and OTLP
                  rule: '!has(self.fields) || self.type == ''JSON'' || self.type ==
                    ''OTLP'''
              admin:
                description: |-
                  admin opens Envoy's admin interface on 127.0.0.1:19000 of the pod, for kubectl port-forward: On or Off (the
                  default).
                enum:
                - "On"
                - "Off"
                type: string
              allowed:
                description: allowed lists what Gateways of the GatewayClass may request
                  in their own spec.
                properties:
                  addresses:
                    description: |-
                      addresses are the CIDRs that addresses in spec.addresses of a Gateway must be in. By default, no address is
                      allowed.
                    items:
                      type: string
                    type: array
                  annotations:
                    description: |-
                      annotations are the keys with a prefix that spec.infrastructure.annotations of a Gateway may have:
                      example.com/key, or example.com/* for all keys with that prefix. Keys without a prefix are always allowed,
                      because no controller may read them.
                    items:
                      pattern: ^[^/]+/[^/]+$
                      type: string
                    type: array
                  labels:
                    description: |-
                      labels are the keys that spec.infrastructure.labels of a Gateway may have: key, example.com/key, or example.com/*
                      for all keys with that prefix. The pods of the Gateway get these labels too, so Services and NetworkPolicies of
                      its namespace that select by one of them may select its pods. By default, all keys are allowed except those by
                      which applications are usually selected (app, app.kubernetes.io/*, ...). A list replaces that default, unless it
                      has the entry "*", which stands for the keys that the default allows.
                    items:
                      pattern: ^([^/*]+/)?[^/]+$
                      type: string
                    type: array
                  namespaces:
                    description: |-
                      namespaces are the namespaces whose Gateways get service.nodePorts, pod.hostPorts and pod.serviceAccountName.
                      Other Gateways of the class run without these fields, and are not accepted. Once any class of a cluster sets this
                      field, only the namespaces that some class lists can have default Gateways. The default is the namespace of this
                      EnvoyFleet, and no restriction of default Gateways.
                    items:
                      maxLength: 63
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?$
                      type: string
                    minItems: 1
                    type: array
                type: object
              allowedHostnames:
                description: |-
                  allowedHostnames says which hostnames the routes and ListenerSets of each namespace may use. A namespace that it
                  does not cover may use none, and the Gateway's own namespace may use all. The default is no restriction.
                properties:
                  byNamespace:
                    additionalProperties:
                      description: HostnamePatterns is a list of hostnames and wildcards.
                      items:
                        maxLength: 253
                        pattern: ^(\*|(\*\.)?([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\})(\.([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\}))*)$
                        type: string
                      maxItems: 256
                      type: array
                    description: |-
                      byNamespace maps the name of a namespace to its hostnames. "*.example.com" stands for all names below
                      example.com, and "*" for any name.
                    type: object
                  bySelector:
                    description: bySelector gives hostnames to all namespaces with
                      certain labels.
                    items:
                      description: SelectedHostnames gives hostnames to the namespaces
                        that a selector selects.
                      properties:
                        hostnames:
                          description: |-
                            hostnames are written as in byNamespace. The label {namespace} stands for the name of the namespace, as in
                            "*.{namespace}.example.com".
                          items:
                            maxLength: 253
                            pattern: ^(\*|(\*\.)?([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\})(\.([a-z0-9]([-a-z0-9]*[a-z0-9])?|\{namespace\}))*)$
                            type: string
                          maxItems: 256
                          type: array
                        selector:
                          description: selector selects namespaces by label. {} selects
                            all.
                          properties:
                            matchExpressions:
                              description: matchExpressions is a list of label selector
                                requirements. The requirements are ANDed.
                              items:
                                description: |-
                                  A label selector requirement is a selector that contains values, a key, and an operator that
                                  relates the key and values.
                                properties:
                                  key:
                                    description: key is the label key that the selector
                                      applies to.
                                    type: string
                                  operator:
                                    description: |-
                                      operator represents a key's relationship to a set of values.
                                      Valid operators are In, NotIn, Exists and DoesNotExist.
                                    type: string
                                  values:
                                    description: |-
                                      values is an array of string values. If the operator is In or NotIn,
                                      the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                      the values array must be empty. This array is replaced during a strategic
                                      merge patch.
                                    items:
                                      type: string
                                    type: array
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                type: object
                              type: array
                              x-kubernetes-list-type: atomic
                            matchLabels:
                              additionalProperties:
                                type: string
                              description: |-
                                matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                                map is equivalent to an element of matchExpressions, whose key field is "key", the
                                operator is "In", and the values array contains only "value". The requirements are ANDed.
                              type: object
                          type: object
                          x-kubernetes-map-type: atomic
                      required:
                      - hostnames
                      - selector
                      type: object
                    maxItems: 32
                    type: array
                type: object
              autoscaling:
                description: autoscaling leaves the number of replicas to a HorizontalPodAutoscaler.
                  It cannot be combined with replicas.
                properties:
                  maxReplicas:
                    description: maxReplicas is the maximum number of replicas.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  minReplicas:
                    description: minReplicas is the minimum number of replicas. The
                      default is 2.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                  targetCPUUtilization:
                    description: targetCPUUtilization is the target for the average
                      CPU usage, in percent of the requested CPU. The default is 70.
                    format: int32
                    maximum: 2147483647
                    minimum: 1
                    type: integer
                required:
                - maxReplicas
                type: object
                x-kubernetes-validations:
                - message: minReplicas must not exceed maxReplicas
                  rule: '!has(self.minReplicas) || self.minReplicas <= self.maxReplicas'
              clientIPDetection:
                description: |-
                  clientIPDetection lists the trusted proxies in front of the Envoys, such as a load balancer. The client's address
                  is taken from their X-Forwarded-For or another header, and their other X-Forwarded headers are kept. By default
                  no proxy is trusted, and these headers are removed from all requests. After a change, existing connections are
                  closed once their drain time is over.
                properties:
                  header:
                    description: header takes the client's address from another header,
                      and begins a new X-Forwarded-For with that address.
                    properties:
                      name:
                        description: |-
                          name is the name of the header, such as CF-Connecting-IP. If it does not hold exactly one address, the client is
                          unknown, and has the address 0.0.0.0.
                        pattern: ^[-A-Za-z0-9]{1,64}$
                        type: string
                      trustedCIDRs:
                        description: trustedCIDRs are the addresses of the proxies.
                          The header is removed from the requests of other addresses.
                        items:
                          pattern: ^[0-9a-fA-F.:]+/[0-9]{1,3}$
                          type: string
                        maxItems: 256
                        minItems: 1
                        type: array
                    required:
                    - name
                    - trustedCIDRs
                    type: object
                  trust:
                    description: |-
                      trust says what is taken from the proxies: AllHeaders (the default), or only the client's Address. With Address,
                      their other X-Forwarded headers, Forwarded and X-Real-IP are removed like those of a client.
                    enum:
                    - AllHeaders
                    - Address
                    type: string
                  xForwardedFor:
                    description: |-
                      xForwardedFor configures which entries of the X-Forwarded-For header are trusted. Exactly one of its fields must
                      be set.
                    properties:
                      numTrustedHops:
                        description: |-
                          numTrustedHops is the number of proxies that every request passes, each of which appends to the header. A client
                          that can reach an Envoy directly can claim any address, so prefer trustedCIDRs.
                        format: int32
                        maximum: 100
                        minimum: 1
                        type: integer
                      trustedCIDRs:
                        description: |-
                          trustedCIDRs are the addresses of the proxies, such as 10.0.0.0/8. The client is the last address in the header
                          that is not one of them. Headers from other addresses are not trusted.
                        items:
                          pattern: ^[0-9a-fA-F.:]+/[0-9]{1,3}$
                          type: string
                        maxItems: 256
                        minItems: 1
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - message: set exactly one of numTrustedHops and trustedCIDRs
                      rule: has(self.numTrustedHops) != has(self.trustedCIDRs)
                type: object
                x-kubernetes-validations:
                - message: set exactly one of xForwardedFor and header
                  rule: has(self.xForwardedFor) != has(self.header)
              clientTimeouts:
                description: |-
                  clientTimeouts limit how long the clients of HTTP and HTTPS listeners may take; 0s means no limit. After a
                  change, existing connections are closed once their drain time is over.
                properties:
                  idle:
                    description: |-
                      idle is how long a connection without requests stays open. It must exceed the idle timeout of a load balancer
                      that reuses connections. The default is 15m.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  maxConnectionAge:
                    description: |-
                      maxConnectionAge is the age of a connection at which Envoy asks the client to reconnect. Requests in progress
                      continue. The default is no limit.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  request:
                    description: |-
                      request is the time in which a client must send a whole request, unless the response begins first. The default is
                      no limit.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  requestHeaders:
                    description: requestHeaders is the time from the first byte of
                      a request to the end of its headers. The default is 30s.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  streamIdle:
                    description: |-
                      streamIdle ends a request that is idle in both directions for this long, unless its route has its own idle
                      timeout. The default is 5m.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                type: object
              concurrency:
                description: |-
                  concurrency is the number of Envoy's worker threads. The default is the CPU limit, else the CPU request, in whole
                  CPUs and at least 1; it is 2 if neither is set.
                format: int32
                maximum: 1024
                minimum: 1
                type: integer
              connectionLimit:
                description: |-
                  connectionLimit is the maximum number of client connections of one Envoy. The default is 50000. Connections above
                  the limit are closed.
                format: int32
                maximum: 2147483647
                minimum: 1
                type: integer
              drain:
                description: drain configures how an Envoy shuts down.
                properties:
                  delay:
                    description: |-
                      delay is how long an Envoy that shuts down keeps serving while it is not ready, so that load balancers can remove
                      it. The default is 30s with a Service of type LoadBalancer, and otherwise 5s.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                  timeout:
                    description: timeout is the maximum time for which the listeners
                      drain after that. The default is 30s.
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    type: string
                type: object
              forwardClientCertificate:
                description: |-
                  forwardClientCertificate sends backends the header X-Forwarded-Client-Cert if the client's certificate passed the
                  validation in tls.frontend of the Gateway. A client's own header is always removed. After a change, existing
                  connections are closed once their drain time is over.
                properties:
                  details:
                    description: |-
                      details lists what the header contains in addition to the certificate's SHA-256 hash. Subject, URI and DNS add
                      the certificate's names. Cert adds the whole certificate, and Chain adds the chain that the client sent. The
                      default is only the hash.
                    items:
                      enum:
                      - Subject
                      - URI
                      - DNS
                      - Cert
                      - Chain
                      type: string
                    maxItems: 5
                    type: array
                    x-kubernetes-list-type: set
                type: object
              headers:
                description: |-
                  headers configures which headers of requests are removed, kept and added. After a change, existing connections
                  are closed once their drain time is over.
                properties:
                  answerExpect:
                    description: |-
                      answerExpect makes Envoy answer Expect: 100-continue at once, so that no client waits where a firewall, a picker
                      or a processor needs the body first. Clients then get no 103, and upload their body before a refusal.
                    type: boolean
                  keepRequestID:
                    description: keepRequestID passes the X-Request-ID of a client
                      on instead of replacing it. A request without one gets one.
                    type: boolean
                  setForwarded:
                    description: |-
                      setForwarded sends backends X-Real-IP, X-Forwarded-Host, X-Forwarded-Port, X-Forwarded-Scheme and X-Scheme, and
                      behind trusted proxies X-Original-Forwarded-For and X-Original-Forwarded-Host. Those of a client are removed.
                    type: boolean
                  withUnderscoresAction:
                    description: |-
                      withUnderscoresAction applies to headers such as x_user: DropHeader (the default), RejectRequest or Allow. Many
                      backends (CGI, WSGI, PHP) treat x_user and X-User as the same header. With Allow, a client can therefore set
                      headers that only a filter, such as ExternalAuth, should set.
                    enum:
                    - DropHeader
                    - RejectRequest
                    - Allow
                    type: string
                type: object
              holdFailingEdits:
                description: |-
                  holdFailingEdits keeps serving a route as it was if an edit is known to make requests fail, until the edit would
                  work: On or Off (the default).
                enum:
                - "On"
                - "Off"
                type: string
              http3:
                description: |-
                  http3 serves each HTTPS port over QUIC too, on the UDP port with the same number, and tells clients so with the
                  header Alt-Svc. The condition fleetgate.io/HTTP3 of a listener says why it has none. A change keeps all TCP
                  connections.
                properties:
                  bypassProxies:
                    description: |-
                      bypassProxies serves HTTP/3 even if numTrustedHops is set. Over QUIC, Envoy uses the source address of the
                      connection, and does not trust X-Forwarded-For. TCP connections must still come only from the trusted proxies.
                    type: boolean
                  disabled:
                    description: disabled turns HTTP/3 off for one Gateway, even if
                      the EnvoyFleet of its GatewayClass turns it on.
                    type: boolean
                  ports:
                    description: |-
                      ports lists the listener ports that clients reach at another UDP port number, such as a node port. By default,
                      Alt-Svc names the port of the listener.
                    items:
                      description: HTTP3Port maps the port of a listener to the UDP
                        port that clients use.
                      properties:
                        advertisedPort:
                          description: advertisedPort is the UDP port that Alt-Svc
                            names.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        port:
                          description: port is the port of HTTPS listeners.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                      required:
                      - advertisedPort
                      - port
                      type: object
                    maxItems: 64
                    type: array
                    x-kubernetes-list-map-keys:
                    - port
                    x-kubernetes-list-type: map
                type: object
              image:
                description: |-
                  image is the container image, which must contain fleetgate and envoy, and have a numeric user other than root.
                  The default is the image of the control plane.
                minLength: 1
                type: string
              imagePullSecrets:
                description: |-
                  imagePullSecrets name the Secrets, in the namespace of the Gateway, with which nodes pull the image. The default
                  is the Secrets of the setting --proxy-image-pull-secret.
                items:
                  properties:
                    name:
                      description: name is the name of the Secret.
                      maxLength: 253
                      pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                  required:
                  - name
                  type: object
                type: array
              kind:
                description: 'kind is the kind of workload: Deployment (the default),
                  or DaemonSet, which runs one Envoy on each node.'
                enum:
                - Deployment
                - DaemonSet
                type: string
              minReadySeconds:
                description: |-
                  minReadySeconds is how long a new pod must be ready before a rollout goes on, so that load balancers can add it.
                  The default is 10 with a Service of type LoadBalancer, and otherwise 0.
                format: int32
                maximum: 300
                minimum: 0
                type: integer
              modelRouting:
                description: |-
                  modelRouting makes listeners copy the field model of a JSON body into the headers X-Gateway-Model-Name and
                  X-Gateway-Base-Model-Name before they choose a route. When a listener gains or loses it, existing connections are
                  closed once their drain time is over.
                properties:
                  listeners:
                    description: listeners names HTTP and HTTPS listeners of the Gateway
                      itself.
                    items:
                      maxLength: 253
                      minLength: 1
                      type: string
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  maxBody:
                    description: |-
                      maxBody is the size of the largest body that these listeners accept, from 1Ki to 64Mi. Envoy holds each body in
                      memory before any policy runs. The default is 4Mi.
                    pattern: ^([1-9][0-9]{0,3}Ki|([1-9]|[1-5][0-9]|6[0-4])Mi)$
                    type: string
                required:
                - listeners
                type: object
              path:
                description: |-
                  path configures how unusual paths of requests are handled before a route is selected. After a change, existing
                  connections are closed once their drain time is over.
                properties:
                  disableMergeSlashes:
                    description: disableMergeSlashes keeps repeated slashes, which
                      object storage needs. By default, they become one slash.
                    type: boolean
                  escapedSlashesAction:
                    description: |-
                      escapedSlashesAction applies to paths with %2F or %5C: UnescapeAndRedirect (the default), UnescapeAndForward,
                      RejectRequest or KeepUnchanged. GitLab, npm and RabbitMQ need KeepUnchanged. A backend that interprets %2F as a
                      slash may then serve a path that no route allows.
                    enum:
                    - UnescapeAndRedirect
                    - UnescapeAndForward
                    - KeepUnchanged
                    - RejectRequest
                    type: string
                type: object
              placement:
                description: placement restricts where pods may run, as in the spec
                  of a pod.
                properties:
                  affinity:
                    description: affinity contains the scheduling constraints of the
                      pods.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                  nodeSelector:
                    additionalProperties:
                      type: string
                    description: nodeSelector lists the labels that a node must have.
                    type: object
                  priorityClassName:
                    description: priorityClassName is the PriorityClass of the pods.
                    type: string
                  tolerations:
                    description: tolerations are the taints of nodes that the pods
                      tolerate.
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    type: array
                  topologySpreadConstraints:
                    description: |-
                      topologySpreadConstraints configure how pods are spread. By default, they are spread over nodes and zones if
                      possible.
                    items:
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                    type: array
                type: object
              pod:
                description: pod sets the labels, the annotations, the service account
                  and the host ports of the pods.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: annotations are added to the pods alone. They win
                      over the annotations of a Gateway's spec.infrastructure.
                    type: object
                  hostPorts:
                    description: |-
                      hostPorts opens ports of listeners on the nodes of the pods, for the Gateways of allowed.namespaces. A node then
                      runs at most one of the pods, and a rollout stops an old pod before the new one is ready.
                    items:
                      description: HostPort is a port of a pod's node that leads to
                        a listener.
                      properties:
                        hostPort:
                          description: hostPort is the port of the node.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        port:
                          description: port is the port of the listener.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        protocol:
                          description: protocol is TCP (the default) or UDP.
                          enum:
                          - TCP
                          - UDP
                          type: string
                      required:
                      - hostPort
                      - port
                      type: object
                    maxItems: 64
                    type: array
                  labels:
                    additionalProperties:
                      type: string
                    description: labels are added to the pods alone. They win over
                      the labels of a Gateway's spec.infrastructure.
                    maxProperties: 64
                    type: object
                  serviceAccountName:
                    description: |-
                      serviceAccountName names an existing service account in the Gateway's namespace, for the Gateways of
                      allowed.namespaces. The pods get no token for the Kubernetes API. The default is an account that Fleetgate
                      creates.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                type: object
              processorNamespaces:
                description: |-
                  processorNamespaces lists the namespaces whose external processors, endpoint pickers and XBackends with a
                  hostname the Gateway calls, besides its own. To allow no other, list only the Gateway's. "*" stands for all.
                  The default is all, with a notice once another namespace has one.
                items:
                  maxLength: 63
                  pattern: ^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$
                  type: string
                maxItems: 1024
                minItems: 1
                type: array
              proxyProtocol:
                description: |-
                  proxyProtocol requires that all TCP connections start with a PROXY header, version 1 or 2, which contains the
                  client's address. Other connections are closed. Whoever can reach an Envoy can claim any address with this
                  header, so only the load balancer should be able to. After a change, existing connections are closed once their
                  drain time is over.
                properties:
                  optional:
                    description: optional also accepts connections without the header.
                    type: boolean
                type: object
                x-kubernetes-map-type: atomic
              replicas:
                description: replicas is the number of pods of a Deployment. The default
                  is 2. It cannot be combined with autoscaling.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              resources:
                description: |-
                  resources are the requests and limits of the container. By default it requests 100m CPU and 256Mi of memory. If
                  there is a memory limit, Envoy starts to reject load before the container reaches it.
                properties:
                  limits:
                    additionalProperties:
                      pattern: ^\+?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: must not be negative
                        rule: type(self) == string || self >= 0 && self <= 9223372036854775807
                    description: limits are the most that the container may use.
                    maxProperties: 16
                    type: object
                  requests:
                    additionalProperties:
                      pattern: ^\+?([0-9]{1,30}(\.[0-9]{0,30})?|\.[0-9]{1,30})([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                      - message: must not be negative
                        rule: type(self) == string || self >= 0 && self <= 9223372036854775807
                    description: requests are what the node reserves for the container.
                    maxProperties: 16
                    type: object
                type: object
              routeMetrics:
                description: |-
                  routeMetrics makes the Envoys count and time the requests of each HTTPRoute and GRPCRoute. Without it, they have
                  metrics only for ports and backends. After a change, existing connections are closed once their drain time is
                  over.
                properties:
                  disabled:
                    description: disabled turns route metrics off for one Gateway,
                      even if the EnvoyFleet of its GatewayClass turns them on.
                    type: boolean
                  limit:
                    description: |-
                      limit is the number of route matches for which one Envoy keeps metrics. A match stops counting after one to two
                      hours without a request. The default is 1000.
                    format: int32
                    maximum: 100000
                    minimum: 1
                    type: integer
                type: object
              scopedRoutes:
                description: |-
                  scopedRoutes divides the routes of each HTTP listener by hostname: Auto (the default), On or Off. A changed route
                  then costs an Envoy some 3 ms instead of 250 ms for 10,000 hostnames, and each request some 10 us more. With
                  Auto, Envoys that start when a listener has 1,000 hostnames or more have it, except if more than 100 matches of
                  routes are for wildcards, since these are copied into each of the 128 parts. Running Envoys switch too, which
                  drains their HTTP connections once. They switch back only above 1,000 such matches. After a change of this field,
                  existing connections are closed once their drain time is over.
                enum:
                - Auto
                - "On"
                - "Off"
                type: string
              service:
                description: service configures the Service in front of the Envoys.
                properties:
                  annotations:
                    additionalProperties:
                      type: string
                    description: annotations are added to the Service, for example
                      to configure a cloud's load balancer.
                    type: object
                  externalTrafficPolicy:
                    description: |-
                      externalTrafficPolicy is Local, which preserves the client's address, or Cluster. If it is not set, a fleet that
                      already runs keeps its policy. The default is Local, but Cluster for a Deployment behind node ports or several
                      fixed IP addresses.
                    enum:
                    - Cluster
                    - Local
                    type: string
                  ipFamilies:
                    description: |-
                      ipFamilies are the address families of the Service, as in its spec. The default is the cluster's primary family.
                      Kubernetes does not change the first family of an existing Service: delete the Service to have it replaced.
                    items:
                      description: |-
                        IPFamily represents the IP Family (IPv4 or IPv6). This type is used
                        to express the family of an IP expressed by a type (e.g. service.spec.ipFamilies).
                      enum:
                      - IPv4
                      - IPv6
                      type: string
                    maxItems: 2
                    type: array
                  ipFamilyPolicy:
                    description: ipFamilyPolicy is SingleStack (the default), PreferDualStack
                      or RequireDualStack, as in the spec of a Service.
                    enum:
                    - SingleStack
                    - PreferDualStack
                    - RequireDualStack
                    type: string
                  labels:
                    additionalProperties:
                      type: string
                    description: |-
                      labels are added to all Services of the fleet, for example to choose an address pool. They win over the labels of
                      a Gateway's spec.infrastructure.
                    maxProperties: 64
                    type: object
                  loadBalancerClass:
                    description: loadBalancerClass selects the load balancer implementation.
                    type: string
                  loadBalancerIP:
                    description: |-
                      loadBalancerIP is On (the default) or Off. With On, the first address that a Gateway requests becomes the
                      loadBalancerIP of its Service, and the others its externalIPs. Off is for load balancers that refuse that field:
                      select the addresses with their annotations, and the Gateway has them once the load balancer reports them.
                    enum:
                    - "On"
                    - "Off"
                    type: string
                  loadBalancerSourceRanges:
                    description: |-
                      loadBalancerSourceRanges are the only CIDRs from which the load balancer accepts clients, if it supports that
                      field. They do not restrict node ports. The Service then gets no externalIPs. The default is no restriction.
                    items:
                      pattern: ^[0-9a-fA-F.:]+/[0-9]{1,3}$
                      type: string
                    maxItems: 256
                    minItems: 1
                    type: array
                  name:
                    description: |-
                      name is the name of the Service, which only one Gateway of a namespace can have. A change replaces the Service,
                      and so its load balancer. The default is the name of the fleet's other objects.
                    maxLength: 63
                    pattern: ^[a-z]([-a-z0-9]*[a-z0-9])?$
                    type: string
                  nodePorts:
                    description: |-
                      nodePorts fixes the node ports of listeners, for the Gateways of allowed.namespaces. By default, Kubernetes
                      chooses them.
                    items:
                      description: NodePort is a port of all nodes that leads to a
                        listener.
                      properties:
                        nodePort:
                          description: nodePort is the port of the nodes. It must
                            be in the cluster's range, which is usually 30000 to 32767.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        port:
                          description: port is the port of the listener.
                          format: int32
                          maximum: 65535
                          minimum: 1
                          type: integer
                        protocol:
                          description: protocol is TCP (the default) or UDP.
                          enum:
                          - TCP
                          - UDP
                          type: string
                      required:
                      - nodePort
                      - port
                      type: object
                    maxItems: 64
                    type: array
                  perProtocol:
                    description: |-
                      perProtocol gives the UDP listeners a Service of their own, for load balancers that refuse TCP and UDP together.
                      It applies only to type LoadBalancer.
                    type: boolean
                  type:
                    description: |-
                      type is LoadBalancer (the default), NodePort or ClusterIP. If all addresses of a Gateway have a routability, its
                      Service has type ClusterIP regardless of this field.
                    enum:
                    - LoadBalancer
                    - NodePort
                    - ClusterIP
                    type: string
                type: object
                x-kubernetes-validations:
                - message: ipFamilies has both families if ipFamilyPolicy is PreferDualStack
                    or RequireDualStack, and otherwise one
                  rule: '!has(self.ipFamilies) || size(self.ipFamilies) == 0 || (has(self.ipFamilyPolicy)
                    && self.ipFamilyPolicy != ''SingleStack'' ? ''IPv4'' in self.ipFamilies
                    && ''IPv6'' in self.ipFamilies : size(self.ipFamilies) == 1)'
                - message: loadBalancerSourceRanges needs type LoadBalancer
                  rule: '!has(self.loadBalancerSourceRanges) || !has(self.type) ||
                    self.type == ''LoadBalancer'''
                - message: nodePorts needs type NodePort or LoadBalancer
                  rule: '!has(self.nodePorts) || !has(self.type) || self.type != ''ClusterIP'''
              tcpKeepalive:
                description: |-
                  tcpKeepalive configures the probes on the TCP connections of clients. A change replaces the sockets of all TCP
                  ports, and their existing connections are closed once their drain time is over.
                properties:
                  idleSeconds:
                    description: idleSeconds is how long a connection is silent before
                      the first probe. The default is 120.
                    format: int32
                    maximum: 32767
                    minimum: 1
                    type: integer
                  intervalSeconds:
                    description: intervalSeconds is the time between probes. The default
                      is 30.
                    format: int32
                    maximum: 32767
                    minimum: 1
                    type: integer
                  probes:
                    description: probes is the number of unanswered probes after which
                      the connection is closed. The default is 4.
                    format: int32
                    maximum: 127
                    minimum: 1
                    type: integer
                type: object
              tls:
                description: |-
                  tls restricts the handshakes of clients with HTTPS listeners, and with TLS listeners that terminate. After a
                  change, their existing TCP connections are closed once their drain time is over.
                properties:
                  cipherSuites:
                    description: |-
                      cipherSuites lists the cipher suites for TLS 1.2 and older, in order of preference. The suites of TLS 1.3 cannot
                      be chosen. The default is the six suites with ECDHE and either GCM or CHACHA20.
                    items:
                      enum:
                      - ECDHE-ECDSA-AES128-GCM-SHA256
                      - ECDHE-RSA-AES128-GCM-SHA256
                      - ECDHE-ECDSA-AES256-GCM-SHA384
                      - ECDHE-RSA-AES256-GCM-SHA384
                      - ECDHE-ECDSA-CHACHA20-POLY1305
                      - ECDHE-RSA-CHACHA20-POLY1305
                      - ECDHE-ECDSA-AES128-SHA
                      - ECDHE-RSA-AES128-SHA
                      - ECDHE-ECDSA-AES256-SHA
                      - ECDHE-RSA-AES256-SHA
                      - AES128-GCM-SHA256
                      - AES256-GCM-SHA384
                      - AES128-SHA
                      - AES256-SHA
                      type: string
                    maxItems: 14
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  ecdhCurves:
                    description: ecdhCurves lists the groups for the key exchange,
                      in order of preference. The default is Envoy's own list.
                    items:
                      enum:
                      - X25519MLKEM768
                      - X25519
                      - P-256
                      - P-384
                      - P-521
                      type: string
                    maxItems: 5
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: set
                  maxVersion:
                    description: maxVersion is the newest version of TLS, in quotes.
                      The default is "1.3".
                    enum:
                    - "1.2"
                    - "1.3"
                    type: string
                  minVersion:
                    description: minVersion is the oldest version of TLS, in quotes.
                      The default is "1.2".
                    enum:
                    - "1.0"
                    - "1.1"
                    - "1.2"
                    - "1.3"
                    type: string
                type: object
                x-kubernetes-validations:
                - message: minVersion must not exceed maxVersion
                  rule: '!has(self.maxVersion) || !has(self.minVersion) || self.minVersion
                    <= self.maxVersion'
                - message: cipherSuites have no effect on TLS 1.3
                  rule: '!has(self.cipherSuites) || !has(self.minVersion) || self.minVersion
                    != ''1.3'''
                - message: TLS 1.0 and 1.1 need one of the cipherSuites that end in
                    -SHA
                  rule: '!has(self.minVersion) || self.minVersion >= ''1.2'' || has(self.cipherSuites)
                    && self.cipherSuites.exists(c, c.endsWith(''-SHA''))'
              unverifiedBackendTLS:
                description: |-
                  unverifiedBackendTLS says whether the TrafficPolicy of a Service may ask for TLS without a check of the backend's
                  certificate: Allow, or Refuse (the default), with which requests to such a Service get 500.
                enum:
                - Allow
                - Refuse
                type: string
            type: object
            x-kubernetes-validations:
            - message: replicas and autoscaling are mutually exclusive
              rule: '!(has(self.replicas) && has(self.autoscaling))'
            - message: a DaemonSet runs one Envoy on each node and cannot have replicas
                or autoscaling
              rule: '!(has(self.kind) && self.kind == ''DaemonSet'' && (has(self.replicas)
                || has(self.autoscaling)))'
            - message: http3 needs TLS 1.3
              rule: '!has(self.http3) || has(self.http3.disabled) && self.http3.disabled
                || !has(self.tls) || !has(self.tls.maxVersion) || self.tls.maxVersion
                == ''1.3'''
        type: object
    served: true
    storage: true
    subresources: {}
