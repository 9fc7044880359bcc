---
apiVersion: v1
kind: Pod
metadata: {name: %q, labels: {app: llama}}
spec:
  restartPolicy: Never
  containers:
  - name: model
    image: simulated-model
    readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 1, timeoutSeconds: 10}
