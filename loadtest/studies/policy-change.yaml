# Each route has a policy with a JWT and a rate limit. One of them refuses and admits a token in turn.
about: How long until a changed policy is enforced, among a thousand?
steps:
- routes: {count: 1000}
- change-policy: {count: 30, every: 500ms}
quick:
- routes: {count: 50}
- change-policy: {count: 6, every: 200ms}
