apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    api-approved.kubernetes.io: https://github.com/kubernetes-sigs/gateway-api/pull/5371
    gateway.networking.k8s.io/bundle-version: v1.7.1
    gateway.networking.k8s.io/channel: experimental
  labels:
    gateway.networking.k8s.io/policy: Direct
  name: xtelemetrypolicies.gateway.networking.x-k8s.io
spec:
  group: gateway.networking.x-k8s.io
  names:
    categories:
    - gateway-api
    kind: XTelemetryPolicy
    listKind: XTelemetryPolicyList
    plural: xtelemetrypolicies
    shortNames:
    - xtelemetrypolicy
    singular: xtelemetrypolicy
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          TelemetryPolicy defines a Direct Attached Policy to configure
          telemetry/observability signals for Gateways.

          By applying a TelemetryPolicy, platform operators and developers can ensure
          consistent collection, formatting, and export of observability signals.

          <gateway:util:excludeFromCRD>
          Notes for implementors:

          TelemetryPolicy is a Direct Attached Policy. Implementing controllers MUST
          adhere to the Policy Attachment guidelines (GEP-713).

          Precedence and Conflict Resolution:
            - To prevent complex merging semantics, only a single TelemetryPolicy is
              permitted to apply to a specific Gateway resource at any given time.
            - If multiple TelemetryPolicy resources target the same Gateway, precedence
              MUST be determined using the following criteria, continuing on ties:
              1. The older policy by creation timestamp takes precedence.
              2. The policy appearing first in alphabetical order by {namespace}/{name}.
            - For any TelemetryPolicy that does not take precedence, the controller
              MUST set the `Accepted` condition on the policy status to `status: False` with
              Reason `Conflicted`.

          Conformance:
          Implementations MUST support the core resource structure and `targetRefs`.
          Support for the tracing block is Extended, but if supported,
          its respective conformance profile must be met.
          </gateway:util:excludeFromCRD>

          Support: Extended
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
            description: Spec defines the desired state of TelemetryPolicy.
            properties:
              targetRefs:
                description: |-
                  TargetRefs identifies the gateways to which this policy applies (GEP-713).

                  When configured, the telemetry settings defined in this policy are applied
                  uniformly to the referenced resources. In the absence of targetRefs, the policy is
                  invalid and will not be accepted.

                  TargetRefs must be distinct.

                  Support: Core for Gateway
                items:
                  description: |-
                    LocalObjectReference identifies an API object within the namespace of the
                    referrer.
                    The API object must be valid in the cluster; the Group and Kind must
                    be registered in the cluster for this reference to be valid.

                    References to objects with invalid Group and Kind are not valid, and must
                    be rejected by the implementation, with appropriate Conditions set
                    on the containing object.
                  properties:
                    group:
                      description: |-
                        Group is the group of the referent. For example, "gateway.networking.k8s.io".
                        When unspecified or empty string, core API group is inferred.
                      maxLength: 253
                      pattern: ^$|^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                      type: string
                    kind:
                      description: Kind is kind of the referent. For example "HTTPRoute"
                        or "Service".
                      maxLength: 63
                      minLength: 1
                      pattern: ^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$
                      type: string
                    name:
                      description: Name is the name of the referent.
                      maxLength: 253
                      minLength: 1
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
              tracing:
                description: |-
                  Tracing defines the configuration for distributed tracing.

                  When configured, distributed tracing spans are generated and exported. In the
                  absence of this configuration, tracing behavior is determined by implementation
                  defaults.

                  Support: Extended

                  Feature Name: TelemetryPolicyTracing
                properties:
                  attributes:
                    description: |-
                      Attributes is a list of custom key-value pairs (or variables) attached to every span.

                      When configured, these attributes are injected into every generated tracing span.
                      In the absence of attributes, only standard proxy-defined attributes are emitted.

                      Support: Extended
                    items:
                      description: |-
                        Attribute defines a single flat key-value pair to attach to traces.

                        This allows users to enrich spans with context like HTTP headers
                        (e.g., "X-User-ID"), static tags, or built-in variables.

                        Support: Core
                      properties:
                        attributeKey:
                          description: |-
                            AttributeKey refers to a standard OpenTelemetry attribute.
                            For example: "http.response.status_code" or "http.request.method".
                            This is required if SourceType is "Attribute".
                            See: https://opentelemetry.io/docs/specs/semconv/
                          maxLength: 256
                          minLength: 1
                          pattern: ^[a-z0-9_.-]+$
                          type: string
                        headerName:
                          description: |-
                            HeaderName specifies the HTTP header to extract the value from.
                            This is required if SourceType is "Header".
                          maxLength: 256
                          minLength: 1
                          pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                          type: string
                        literalValue:
                          description: |-
                            LiteralValue specifies a static string value to attach.
                            This is required if SourceType is "Literal".
                          maxLength: 1024
                          minLength: 1
                          type: string
                        name:
                          description: |-
                            Name is the key of the attribute as it will appear in the output
                            (i.e., as a span tag).
                          maxLength: 256
                          minLength: 1
                          pattern: ^[a-zA-Z0-9_.:/-]+$
                          type: string
                        sourceType:
                          description: |-
                            SourceType specifies where the attribute value comes from.
                            Valid values are "Header", "Literal", or "Attribute".
                          enum:
                          - Header
                          - Literal
                          - Attribute
                          type: string
                      required:
                      - name
                      - sourceType
                      type: object
                      x-kubernetes-validations:
                      - message: headerName is required when sourceType is Header,
                          and must be empty otherwise
                        rule: 'self.sourceType == ''Header'' ? has(self.headerName)
                          : !has(self.headerName)'
                      - message: literalValue is required when sourceType is Literal,
                          and must be empty otherwise
                        rule: 'self.sourceType == ''Literal'' ? has(self.literalValue)
                          : !has(self.literalValue)'
                      - message: attributeKey is required when sourceType is Attribute,
                          and must be empty otherwise
                        rule: 'self.sourceType == ''Attribute'' ? has(self.attributeKey)
                          : !has(self.attributeKey)'
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                  mode:
                    default: ImplementationDefault
                    description: |-
                      Mode explicitly controls if tracing is enabled. Valid values are "Enabled", "Disabled",
                      "ImplementationDefault".

                      In the absence of this field, it defaults to "ImplementationDefault".

                      Support: Core (within TelemetryPolicy feature)
                    enum:
                    - Enabled
                    - Disabled
                    - ImplementationDefault
                    type: string
                  parentBasedSampling:
                    description: |-
                      ParentBasedSampling configures whether to respect the sampling decision of the parent span.

                      * When Mode is "Enabled", the proxy will respect the upstream trace parent's sampling
                        decision.
                      * When Mode is "Disabled", the proxy ignores the upstream trace parent's sampling
                        decision and applies its own local sampling rate decision.
                      * When Mode is "ImplementationDefault" or absent, the implementation's default behavior
                        is used.

                      Support: Extended

                      Feature Name: TelemetryPolicyParentBasedSampling
                    properties:
                      mode:
                        default: ImplementationDefault
                        description: |-
                          Mode explicitly controls if parent-based sampling is enabled. Valid values are "Enabled",
                          "Disabled", "ImplementationDefault".

                          In the absence of this field, it defaults to "ImplementationDefault".

                          Support: Extended
                        enum:
                        - Enabled
                        - Disabled
                        - ImplementationDefault
                        type: string
                      samplingRate:
                        description: |-
                          SamplingRate is the sampling rate to apply when parent-based sampling is active.

                          This acts as a downsampling governor. It allows an operator to say: "I want to
                          respect the parent's decision, but only for 50% of those requests". Even if a
                          parent is already marked as "Sampled", this allows the Gateway to apply a secondary
                          filter so that it can respect the parent's intent while still controlling the volume
                          of spans reported.

                          When Mode is "Enabled" and this field is absent, a 100% sampling rate
                          ({numerator: 100, denominator: 100}) is used.

                          Support: Extended
                        properties:
                          denominator:
                            default: 100
                            format: int32
                            minimum: 1
                            type: integer
                          numerator:
                            format: int32
                            minimum: 0
                            type: integer
                        required:
                        - numerator
                        type: object
                        x-kubernetes-validations:
                        - message: numerator must be less than or equal to denominator
                          rule: self.numerator <= self.denominator
                    type: object
                    x-kubernetes-validations:
                    - message: samplingRate can only be set when mode is Enabled
                      rule: 'has(self.samplingRate) ? self.mode == ''Enabled'' : true'
                  provider:
                    description: |-
                      Provider specifies the tracing collector or backend endpoint receiving OTLP spans.

                      When configured, spans generated by the Gateway proxy are exported to this destination.
                      This field is required when Mode is "Enabled", and must not be set otherwise.

                      Support: Core (within Tracing feature)
                    properties:
                      backendRef:
                        description: |-
                          BackendRef is a reference to a Kubernetes Service or other supported
                          backend that receives OTLP traces.

                          When configured, tracing data is exported to the referenced backend.

                          Cross-namespace references are only valid if they are explicitly allowed
                          by ReferenceGrant in the target namespace.

                          If the reference is invalid (e.g., the Service does not exist, has an
                          unsupported Group or Kind, or is a cross-namespace reference not permitted
                          by a ReferenceGrant), the implementation MUST set the "ResolvedRefs"
                          condition on the Policy status to "status: False", with Reason
                          "BackendNotFound", "InvalidKind", or "RefNotPermitted" as appropriate.

                          TLS configuration for the connection to the backend is managed by the referenced
                          object. For example, if the BackendRef points to a Service, a BackendTLSPolicy
                          can be attached to configure TLS. Alternatively, the referenced backend could be a
                          custom resource (e.g., XBackend) that natively manages TLS.

                          Support: Core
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
                          rule: '(size(self.group) == 0 && self.kind == ''Service'')
                            ? has(self.port) : true'
                        - message: Must not have port for Backend reference
                          rule: '(self.group == ''gateway.networking.x-k8s.io'' &&
                            self.kind == ''XBackend'') ? !has(self.port) : true'
                      headers:
                        description: |-
                          Headers specifies a list of custom headers to be added to the telemetry
                          export requests (e.g., for authentication).

                          Support: Extended
                        items:
                          description: HTTPHeader represents an HTTP Header name and
                            value as defined by RFC 7230.
                          properties:
                            name:
                              description: |-
                                Name is the name of the HTTP Header to be matched. Name matching MUST be
                                case-insensitive. (See https://tools.ietf.org/html/rfc7230#section-3.2).

                                If multiple entries specify equivalent header names, the first entry with
                                an equivalent name MUST be considered for a match. Subsequent entries
                                with an equivalent header name MUST be ignored. Due to the
                                case-insensitivity of header names, "foo" and "Foo" are considered
                                equivalent.
                              maxLength: 256
                              minLength: 1
                              pattern: ^[A-Za-z0-9!#$%&'*+\-.^_\x60|~]+$
                              type: string
                            value:
                              description: |-
                                Value is the value of HTTP Header to be matched.

                                Must consist of printable US-ASCII characters, optionally separated
                                by single tabs or spaces. See: https://tools.ietf.org/html/rfc7230#section-3.2
                              maxLength: 4096
                              minLength: 1
                              pattern: ^[!-~]+([\t ]?[!-~]+)*$
                              type: string
                          required:
                          - name
                          - value
                          type: object
                        maxItems: 16
                        type: array
                        x-kubernetes-list-map-keys:
                        - name
                        x-kubernetes-list-type: map
                    required:
                    - backendRef
                    type: object
                  samplingRate:
                    description: |-
                      SamplingRate specifies the base probability of sampling new traces.

                      The sampling probability is represented as a fraction.

                      For example, a Numerator of 5 and Denominator of 100 represents a 5% sampling rate.
                      * If configured, only the specified percentage of new traces will be initiated.
                      * In the absence of this field, an implementation-defined default is used.


                      Support: Extended
                    properties:
                      denominator:
                        default: 100
                        format: int32
                        minimum: 1
                        type: integer
                      numerator:
                        format: int32
                        minimum: 0
                        type: integer
                    required:
                    - numerator
                    type: object
                    x-kubernetes-validations:
                    - message: numerator must be less than or equal to denominator
                      rule: self.numerator <= self.denominator
                  serviceName:
                    description: |-
                      ServiceName is the "service.name" attribute of the OpenTelemetry resource.
                      If absent, the implementation's default service name will be used.

                      Support: Extended

                      Feature Name: TelemetryPolicyTracing
                    maxLength: 253
                    minLength: 1
                    pattern: ^[a-zA-Z0-9_.:/-]+$
                    type: string
                  spanName:
                    description: |-
                      SpanName defines a custom name for the OTel span. By default, the name
                      is implementation-specific.

                      Support: Extended

                      Feature Name: TelemetryPolicyTracing
                    maxLength: 256
                    minLength: 1
                    pattern: ^[a-zA-Z0-9_.:/-]+( [a-zA-Z0-9_.:/-]+)*$
                    type: string
                type: object
                x-kubernetes-validations:
                - message: provider is required when mode is Enabled, and must be
                    empty otherwise
                  rule: 'self.mode == ''Enabled'' ? has(self.provider) : !has(self.provider)'
                - message: samplingRate can only be set when mode is Enabled
                  rule: 'has(self.samplingRate) ? self.mode == ''Enabled'' : true'
                - message: parentBasedSampling can only be set when mode is Enabled
                  rule: 'has(self.parentBasedSampling) ? self.mode == ''Enabled''
                    : true'
                - message: serviceName can only be set when mode is Enabled
                  rule: 'has(self.serviceName) ? self.mode == ''Enabled'' : true'
                - message: spanName can only be set when mode is Enabled
                  rule: 'has(self.spanName) ? self.mode == ''Enabled'' : true'
                - message: attributes can only be set when mode is Enabled
                  rule: 'has(self.attributes) ? self.mode == ''Enabled'' : true'
            required:
            - targetRefs
            type: object
            x-kubernetes-validations:
            - message: at least one of the fields in [tracing] must be set
              rule: has(self.tracing)
          status:
            description: Status defines the observed state of TelemetryPolicy.
            properties:
              ancestors:
                description: |-
                  For Policy Status API conventions, see:
                  https://gateway-api.sigs.k8s.io/geps/gep-713/#the-status-stanza-of-policy-objects

                  Ancestors is a list of ancestor resources (specifically Gateway resources)
                  that are associated with the policy, and the status of the policy with
                  respect to each ancestor. When this policy attaches to a parent, the
                  controller that manages the parent and the ancestors MUST add an entry
                  to this list when the controller first sees the policy and SHOULD update
                  the entry as appropriate when the relevant ancestor is modified.

                  For TelemetryPolicy, the ancestor MUST be the Gateway resource
                  referenced in spec.targetRefs.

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
                  here.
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


                            ParentRefs from a Route to a Service in the same namespace are "producer"
                            routes, which apply default routing rules to inbound connections from
                            any namespace to the Service.

                            ParentRefs from a Route to a Service in a different namespace are
                            "consumer" routes, and these routing rules are only applied to outbound
                            connections originating from the same namespace as the Route, for which
                            the intended destination of the connections are a Service targeted as a
                            ParentRef of the Route.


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


                            When the parent resource is a Service, this targets a specific port in the
                            Service spec. When both Port (experimental) and SectionName are specified,
                            the name and port of the selected port must match both specified values.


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
                      description: Conditions describes the status of the Policy with
                        respect to the given Ancestor.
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
