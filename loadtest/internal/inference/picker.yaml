---
apiVersion: v1
kind: ServiceAccount
metadata: {name: llama-picker}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: llama-picker}
rules:
- {apiGroups: [""], resources: [pods], verbs: [get, list, watch]}
- {apiGroups: [inference.networking.k8s.io], resources: [inferencepools], verbs: [get, list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: llama-picker}
subjects: [{kind: ServiceAccount, name: llama-picker}]
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: llama-picker}
---
apiVersion: v1
kind: Service
metadata: {name: llama-picker}
spec:
  selector: {app: llama-picker}
  ports: [{port: 9002, appProtocol: http2}]
---
apiVersion: v1
kind: Pod
metadata: {name: %q, labels: {app: llama-picker}}
spec:
  restartPolicy: Never
  serviceAccountName: llama-picker
  containers:
  - name: picker
    image: llm-d-router-endpoint-picker
    args: [--pool-name=llama, --pool-namespace=$(NAMESPACE), --tracing=false, --metrics-endpoint-auth=false,
      --config-text, %q]
    env: [{name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}]
    # The picker's health service can report success before this port is open.
    readinessProbe: {tcpSocket: {port: 9002}, periodSeconds: 1, timeoutSeconds: 10}
