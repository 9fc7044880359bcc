# Three routes lead to the same pods, and each balances in another way.
apiVersion: inference.networking.k8s.io/v1
kind: InferencePool
metadata: {name: llama}
spec:
  selector: {matchLabels: {app: llama}}
  targetPorts: [{number: 8000}]
  endpointPickerRef: {name: llama-picker, port: {number: 9002}}
---
apiVersion: inference.networking.k8s.io/v1
kind: InferencePool
metadata: {name: least-requests}
spec:
  selector: {matchLabels: {app: llama}}
  targetPorts: [{number: 8000}]
---
apiVersion: v1
kind: Service
metadata: {name: round-robin}
spec:
  selector: {app: llama}
  ports: [{port: 8000}]
---
apiVersion: fleetgate.io/v1alpha1
kind: TrafficPolicy
metadata: {name: round-robin}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: round-robin}]
  loadBalancing: {type: RoundRobin}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: picker}
spec:
  parentRefs: [{name: fleetgate, namespace: loadtest}]
  hostnames: [picker.example.com]
  rules: [{backendRefs: [{group: inference.networking.k8s.io, kind: InferencePool, name: llama}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: least-requests}
spec:
  parentRefs: [{name: fleetgate, namespace: loadtest}]
  hostnames: [least-requests.example.com]
  rules: [{backendRefs: [{group: inference.networking.k8s.io, kind: InferencePool, name: least-requests}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: round-robin}
spec:
  parentRefs: [{name: fleetgate, namespace: loadtest}]
  hostnames: [round-robin.example.com]
  rules: [{backendRefs: [{name: round-robin, port: 8000}]}]
