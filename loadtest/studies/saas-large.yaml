# The study saas with more tenants, for Fleetgate alone. At the end each replica is killed in turn, with a change after
# each, and a second Envoy starts, which must serve every tenant as soon as it reports that it is ready.
about: Does one Gateway serve 10,000 HTTPS tenants, with how much memory, and does losing each replica matter?
alone: true
steps:
- saas: {tenants: [10000], rounds: 1, changes: 10, additions: 2, round: 10s, patience: 10m, faults: true}
quick:
- saas: {tenants: [40], rounds: 1, changes: 1, additions: 1, round: 500ms, patience: 1m, faults: true}
