package lab

import "net/http"

const lockedPolicy = `
apiVersion: v1
kind: Secret
metadata: {name: users, namespace: default}
type: example.com/htpasswd
stringData: {auth: "alice:{SHA}tiY7sUhYKUwI5L3866kDY+ENcrQ="}
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: locked, namespace: default}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: locked}]
  authentication: {basic: {secretRef: {name: users}}}
`

// locksRoute creates a route that needs a password.
func (y yard) locksRoute() {
	y.Helper()
	y.applies(lockedPolicy)
	y.makeRoute("locked", "locked.example", "nginx-service")
	y.asksForPassword("a new policy")
}

// asksForPassword waits for the answer of an agent that has the credentials. Without them, the answer is 503.
func (y yard) asksForPassword(after string) {
	y.Helper()
	y.eventually(after, y.address, "locked.example", func(r *http.Response, _ string, err error) bool {
		return err == nil && r.StatusCode == http.StatusUnauthorized
	})
}
