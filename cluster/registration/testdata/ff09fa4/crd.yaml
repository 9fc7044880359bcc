apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: envoyfleets.fleetgate.io
spec:
  group: fleetgate.io
  names: {kind: EnvoyFleet, listKind: EnvoyFleetList, plural: envoyfleets, singular: envoyfleet, shortNames: [ef], categories: [gateway-api]}
  scope: Namespaced
  versions:
  - name: v1alpha1
    served: true
    storage: true
    additionalPrinterColumns:
    - {name: Kind, type: string, jsonPath: .spec.kind}
    - {name: Replicas, type: integer, jsonPath: .spec.replicas}
    - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
    schema:
      openAPIV3Schema:
        type: object
        description: >-
          EnvoyFleet says how the Envoys of a Gateway are run. A GatewayClass names one in spec.parametersRef, a Gateway one of its namespace in
          spec.infrastructure.parametersRef. Each field of the spec comes from the Gateway's EnvoyFleet where that sets it, else whole from the
          GatewayClass's, else it is Fleetgate's default; replicas, autoscaling and kind DaemonSet are one choice.
        properties:
          apiVersion: {type: string}
          kind: {type: string}
          metadata: {type: object}
          spec:
            type: object
            x-kubernetes-validations:
            - rule: "!(has(self.replicas) && has(self.autoscaling))"
              message: replicas and autoscaling exclude each other
            - rule: "!(has(self.kind) && self.kind == 'DaemonSet' && (has(self.replicas) || has(self.autoscaling)))"
              message: a DaemonSet has one Envoy on each node, without replicas and autoscaling
            properties:
              kind: {type: string, enum: [Deployment, DaemonSet], description: "Kind of workload: Deployment (the default), or DaemonSet, one Envoy on each node."}
              replicas: {type: integer, format: int32, minimum: 0, description: "Replicas of a Deployment; 2 where neither this nor autoscaling is set."}
              autoscaling:
                type: object
                description: Leaves the number of replicas to a HorizontalPodAutoscaler.
                required: [maxReplicas]
                x-kubernetes-validations:
                - rule: "!has(self.minReplicas) || self.minReplicas <= self.maxReplicas"
                  message: minReplicas is above maxReplicas
                properties:
                  minReplicas: {type: integer, format: int32, minimum: 1, description: 2 where it is not set.}
                  maxReplicas: {type: integer, format: int32, minimum: 1}
                  targetCPUUtilization: {type: integer, format: int32, minimum: 1, description: Percent of the requested CPU; 70 where it is not set.}
              image: {type: string, minLength: 1, description: Holds fleetgate and envoy; the control plane's own where it is not set.}
              resources:
                type: object
                description: Resources of the container; requests of 100m CPU and 256Mi where they are not set.
                properties:
                  limits:
                    type: object
                    additionalProperties:
                      anyOf: [{type: integer}, {type: string}]
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
                  requests:
                    type: object
                    additionalProperties:
                      anyOf: [{type: integer}, {type: string}]
                      pattern: ^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$
                      x-kubernetes-int-or-string: true
              service:
                type: object
                description: The Service in front of the Envoys.
                properties:
                  type: {type: string, enum: [LoadBalancer, NodePort, ClusterIP], description: LoadBalancer where it is not set.}
                  annotations: {type: object, additionalProperties: {type: string}, description: "Annotations, as the cloud's load balancers read them."}
                  loadBalancerClass: {type: string, description: Picks the load balancer.}
                  externalTrafficPolicy: {type: string, enum: [Cluster, Local], description: "Local keeps the client's address."}
              placement:
                type: object
                description: Where pods may run, as in a pod's spec.
                properties:
                  nodeSelector: {type: object, additionalProperties: {type: string}}
                  tolerations: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}}
                  affinity: {type: object, x-kubernetes-preserve-unknown-fields: true}
                  topologySpreadConstraints: {type: array, items: {type: object, x-kubernetes-preserve-unknown-fields: true}, description: Without it pods spread over nodes and zones where they can.}
                  priorityClassName: {type: string}
              concurrency: {type: integer, format: int32, minimum: 1, maximum: 1024, description: "Envoy's worker threads; as many as the CPUs of the limit, else of the request, and 2 where neither is set."}
              accessLog:
                type: object
                description: Access log of all HTTP listeners.
                required: [type]
                x-kubernetes-validations:
                - rule: "(self.type == 'OTLP') == has(self.collector)"
                  message: collector is for type OTLP, and required there
                - rule: "!has(self.format) || self.type == 'Text'"
                  message: format is for type Text
                - rule: "!has(self.fields) || self.type == 'JSON' || self.type == 'OTLP'"
                  message: fields are for types JSON and OTLP
                properties:
                  type: {type: string, enum: [Text, JSON, OTLP, "Off"], description: Text and JSON go to the standard output.}
                  format: {type: string, minLength: 1, description: "Line of a Text log, in Envoy's command language."}
                  fields: {type: object, additionalProperties: {type: string}, description: "Fields of a JSON log, attributes of an OTLP log: name to Envoy command."}
                  collector: {type: string, pattern: "^.+:[0-9]+$", description: "host:port of an OTLP/gRPC collector."}
              drain:
                type: object
                description: How an Envoy goes away.
                properties:
                  delay:
                    type: string
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    description: How long it serves on, unready, so that load balancers can take it out; 5s where it is not set.
                  timeout:
                    type: string
                    pattern: ^([0-9]{1,5}(h|m|s|ms)){1,4}$
                    description: How long its listeners drain at most; 30s where it is not set.
              admin: {type: string, enum: ["On", "Off"], description: "On opens Envoy's admin interface on 127.0.0.1:19000 of the pod."}
