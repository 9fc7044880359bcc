# One route under traffic gets another backend and another header, to and fro. No request may fail.
# On a new local cluster, the Envoys start before the 1,000 routes exist, and the connections are opened afterwards.
about: How long until a change is live, and does it cost requests?
steps:
- routes: {count: 1000}
- change-route: {count: 100, every: 200ms}
quick:
- change-route: {count: 50, every: 200ms}
