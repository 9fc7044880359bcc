# Each route has a policy with a JWT and a rate limit. One of them refuses and admits a token in turn.
# The changes are timed on a new connection, and on one from when the Gateway had ten routes. Then the proxies' pods are
# replaced, and their CPU time for a change is measured.
about: How long until a changed policy is enforced, among a thousand?
steps:
- routes: {count: 10}
- change-policy: {routes: 990, count: 30, every: 500ms}
quick:
- routes: {count: 10}
- change-policy: {routes: 40, count: 6, every: 200ms}
