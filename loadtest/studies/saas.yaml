# A tenant is a namespace with a ListenerSet (HTTPS on port 443, its own hostname), a certificate (ECDSA P-256), a
# Service with an endpoint, and a route. The Gateway redirects HTTP to HTTPS. Each subject gets a new cluster and one
# Envoy, which writes an access log. loadtest/README.md says how each figure is taken.
#
# The tenants up to each number are created at once, and 20 s later a few early ones, one by one. Then come rounds at
# rest, of renewals, of changed routes and of changed endpoints, then single new tenants, whose Secret is written
# when the subject has settled without it, then a few that are added like the early ones, and last the changes of one
# tenant's list of addresses.
#
# Times begin when the write of the last object has returned. CPU covers all objects of a change until the subject has
# settled, statuses included, less its CPU at rest.
about: What does one more HTTPS tenant cost among 200 and among 2,000, and a renewal, a changed route or endpoint?
steps:
- saas: {tenants: [200, 2000], rounds: 3, changes: 15, additions: 5, early: 5, round: 5s, patience: 3m}
quick:
- saas: {tenants: [20, 60], rounds: 1, changes: 3, additions: 2, early: 1, round: 1s, patience: 1m}
