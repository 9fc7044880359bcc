# One route for each kind of policy, and everyday requests without one. Sixteen clients send requests as fast as they are
# answered. Several subjects get them at the same time, and each alone. A local Fleetgate logs them, as its peer does.
# On a local subject, the route without a policy has a port of its own.
about: What does a request cost, alone or with an address list, a JWT, a limit, a password or an API key?
steps:
- request-cost: {rounds: 31, turn: 200ms, connections: 16}
quick:
- request-cost: {rounds: 2, turn: 200ms, connections: 16}
