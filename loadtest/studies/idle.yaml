# CPU and memory of the control plane, and writes to the API server, while nothing changes.
about: What does an installation cost when nothing happens?
steps:
- rest: {for: 1m}
- routes: {count: 1000}
- rest: {for: 3m}
- routes: {count: 2000}
- rest: {for: 3m}
quick:
- routes: {count: 500}
- rest: {for: 20s}
