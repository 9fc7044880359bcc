# One route for each kind of policy, on plain HTTP. Sixteen connections send requests as fast as they are answered.
# Several subjects get them at the same time, and each alone. Fleetgate is also measured behind trustedCIDRs.
about: What does a request cost with an address list, a JWT, a limit, a password or an API key?
steps:
- request-cost: {rounds: 21, turn: 1s, connections: 16}
quick:
- request-cost: {rounds: 2, turn: 500ms, connections: 16}
