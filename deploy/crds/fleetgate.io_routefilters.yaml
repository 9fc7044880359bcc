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
          RouteFilter is a filter that a rule names with the type ExtensionRef. The rule answers 500 while it is missing or
          invalid, and the status of the route says why.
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
              regexRewrite:
                description: regexRewrite changes the path of requests.
                properties:
                  pattern:
                    description: pattern is an RE2 expression.
                    type: string
                  replacement:
                    description: replacement may refer to the groups of the pattern
                      as $1 to $9.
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
