# One installation serves tenants with policies in three clusters, under steady requests. Routes, endpoints,
# certificates, tenants, pods and Gateways change all the time, and something restarts every three minutes. The first
# replica and one Envoy of each cluster never restart, so that a leak has the whole run to show. loadtest/README.md has
# the method.
about: Do memory, goroutines, open files, the store and the log level off during hours of changes and restarts?
steps:
- long-run: {clusters: 3, tenants: 2000, for: 2h, rate: 6, restart: 3m, growth: 0.1}
quick:
- long-run: {clusters: 2, tenants: 24, for: 30s, rate: 6, restart: 10s}
