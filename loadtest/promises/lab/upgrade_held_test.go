// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
)

// heldTenant is a route in a namespace of its own, which only the policy of its Gateway protects.
const heldTenant = `
---
{apiVersion: v1, kind: Namespace, metadata: {name: %[1]s}}
---
{apiVersion: gateway.networking.k8s.io/v1beta1, kind: ReferenceGrant, metadata: {name: %[1]s}, spec: {
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: %[1]s}], to: [{group: "", kind: Service}]}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: held, namespace: %[1]s}, spec: {
  parentRefs: [{name: nginx-gateway, namespace: default}], hostnames: [%[1]s.example],
  rules: [{backendRefs: [{name: nginx-service, namespace: default, port: 8080}]}]}}`

const policyOfHeldTenants = `
---
{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: gateway}, spec: {
  rules: [{action: Deny, match: {paths: [{prefix: /admin}]}}, {action: Allow}],
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: nginx-gateway}]}}`

// TestMeasureUpgradeDuringAHold: all routes and policies are deleted while the replicas of the last release cannot see
// it. Each request keeps its answer throughout the upgrade. A grant and the passwords can still be revoked afterwards,
// and one confirmation ends the hold.
func TestMeasureUpgradeDuringAHold(t *testing.T) {
	if !measuring {
		t.Skip("takes minutes: make measure runs it")
	}
	u := installsEarlier(t, lastRelease, "experimental", 1)
	acceptsClass(u.bench)
	programs(u.bench)
	y := yardOf(u.bench)
	u.yards = []yard{y}
	answers := func(host string, status int) {
		t.Helper()
		y.eventually(fmt.Sprint(status, " for ", host), y.address, host, func(r *http.Response, _ string, err error) bool {
			return err == nil && r.StatusCode == status
		})
	}
	u.createProtectedRoutes(protectedRoutes)
	y.kubectl("patch", "gtw/nginx-gateway", "--type=json", "-p",
		`[{"op": "add", "path": "/spec/listeners/0/allowedRoutes", "value": {"namespaces": {"from": "All"}}}]`)
	routes, manifests := slices.Clone(protectedRoutes), policyOfHeldTenants
	for i := range 12 {
		name := fmt.Sprint("tenant-", i)
		manifests += fmt.Sprintf(heldTenant, name)
		// The request's URL is this name and ".example/".
		routes = append(routes, protectedRoute{name: name, status: http.StatusOK},
			protectedRoute{name: name + ".example/admin/", status: http.StatusForbidden})
	}
	u.appliesEverywhere(manifests)
	y.awaitsSuccess("", "status", "--timeout=5s")
	for _, d := range routes[len(protectedRoutes):] {
		answers(d.name+".example", d.status)
	}
	stopRequests := u.sendRequests(routes, &atomic.Bool{})
	defer stopRequests()

	y.deletesUnseen("httproutes,accesspolicies", "--all", "-A")
	y.awaitsSuccess("HTTPRoute", "deletions", "list")
	u.must(u.follows("## Upgrade"))
	u.must(u.follows("## Finish"))
	u.says(upgradeFinished, "upgrade", "status")
	y.serves("new")
	u.says("routes would be deleted", "status")
	stopRequests()

	y.kubectl("delete", "referencegrant/tenant-0", "secret/users")
	answers("tenant-0.example", http.StatusInternalServerError)
	y.until("the password is revoked", func() bool { return y.checkRequest(protectedRoutes[0]) != nil })
	answers("tenant-1.example", http.StatusOK)
	answers("new.example/admin", http.StatusForbidden)
	u.operator("cluster", "resume", "home", "--yes")
	answers("tenant-1.example", http.StatusNotFound)
	answers("new.example/admin", http.StatusNotFound) // from nginx
	y.allWell(3)
}

// deletesUnseen deletes objects so that the replicas learn of it only from a list. An API server that has restarted
// cannot continue an earlier watch.
func (y yard) deletesUnseen(objects ...string) {
	signalAll := func(name string) {
		for i := range 3 {
			y.signal(name, fmt.Sprint("fleetgate-", i))
		}
	}
	restart := func() { y.withoutAPIServer(); y.withAPIServer() }
	signalAll("STOP")
	restart()
	y.kubectl(append([]string{"delete"}, objects...)...)
	restart()
	signalAll("CONT")
}
