# SPDX-License-Identifier: Apache-2.0
apiVersion: v1
kind: Namespace
metadata: {name: loadtest}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: backend, namespace: loadtest}
spec:
  replicas: 2
  selector:
    matchLabels: {app: backend}
  template:
    metadata:
      labels: {app: backend}
    spec:
      containers:
      - name: nginx
        image: nginx
        ports:
        - containerPort: 80
---
apiVersion: v1
kind: Service
metadata: {name: backend, namespace: loadtest}
spec:
  selector: {app: backend}
  ports:
  - port: 80
