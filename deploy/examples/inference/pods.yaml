# `fleetgate dev` simulates these pods, and runs neither image.
apiVersion: apps/v1
kind: Deployment
metadata: {name: llama}
spec:
  replicas: 2
  selector: {matchLabels: {app: llama}}
  template:
    metadata: {labels: {app: llama}}
    spec:
      containers: [{name: main, image: registry.example/vllm}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: llama-picker}
spec:
  replicas: 1
  selector: {matchLabels: {app: llama-picker}}
  template:
    metadata: {labels: {app: llama-picker}}
    spec:
      containers: [{name: main, image: registry.example/endpoint-picker}]
---
apiVersion: v1
kind: Service
metadata: {name: llama-picker}
spec:
  selector: {app: llama-picker}
  ports: [{port: 9002}]
