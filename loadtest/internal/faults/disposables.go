// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

// disposableHost has only the routes of disposables, so a request for a deleted route gets 404.
const disposableHost = "disposable.faults.test"

// A disposable is a set of objects that one trial creates and may partly delete. Most include a route.
type disposable struct {
	*tenants
	kind   *disposableKind
	name   string // of all its objects
	tenant int

	objects   []object // in the order of their creation
	doomed    []string // the API paths of the objects to delete, in that order
	dependent string   // the API path of the object whose status shows the deletion; "" if there is none
	requests  []witnessRequest
	witnesses []*judge.Witness // one for each request
	deleted   bool
}

// witnessRequest is a request whose answer depends on a disposable.
type witnessRequest struct {
	url         string
	credentials bool // it has a valid password or client certificate
	effect      judge.Effect
}

// disposableKind is a kind of deletion.
type disposableKind struct {
	name         string
	deletesRoute bool
	revokes      bool // the deletion revokes access, so it must never wait for an operator
	opens        bool // the deletion unprotects a route, so Fleetgate may ask the API server first
	finalized    bool // a finalizer keeps the route until the faults have ended
	single       bool // a rig can have only one of this kind
	build        func(*disposable)
}

const (
	passes, denied, notFound = http.StatusOK, http.StatusUnauthorized, http.StatusNotFound
	invalid, unavailable     = http.StatusInternalServerError, http.StatusServiceUnavailable
)

var (
	plainRoute = &disposableKind{name: "route", deletesRoute: true, build: func(d *disposable) {
		d.doom(d.addRoute("{name: app, port: 80}"))
		d.ask(false, judge.Effect{Before: passes, After: []int{notFound}})
	}}
	referenceGrant = &disposableKind{name: "grant", revokes: true, build: (*disposable).buildGrant}
)

var disposableKinds = []*disposableKind{
	plainRoute,
	{name: "protected-route", deletesRoute: true, build: (*disposable).buildProtectedRoute},
	{name: "finalized-route", deletesRoute: true, finalized: true, build: (*disposable).buildProtectedRoute},
	{name: "service", build: func(d *disposable) {
		d.doom(d.addService(d.tenant, d.ports[0]))
		d.dependent = d.addRoute("{name: " + d.name + ", port: 80}")
		d.ask(false, judge.Effect{Before: passes, After: []int{invalid}, Meanwhile: []int{unavailable}})
	}},
	referenceGrant,
	{name: "route-and-grant", deletesRoute: true, revokes: true, build: (*disposable).buildGrant},
	{name: "passwords", revokes: true, build: (*disposable).buildPasswords},
	{name: "route-and-passwords", deletesRoute: true, revokes: true, build: (*disposable).buildPasswords},
	{name: "backend-ca", revokes: true, build: (*disposable).buildBackendCA},
	{name: "client-ca", revokes: true, single: true, build: (*disposable).buildClientCA},
	{name: "policy", opens: true, build: func(d *disposable) {
		d.doom(d.add(d.policy(d.tenant, d.name, d.name)))
		d.addRoute("{name: app, port: 80}")
		d.ask(false, judge.Effect{Before: denied, After: []int{passes}, Protected: true,
			Meanwhile: []int{http.StatusForbidden, unavailable}})
	}},
}

// add adds an object, and returns its API path.
func (d *disposable) add(o object) string {
	d.objects = append(d.objects, o)
	return o[0] + "/" + d.name
}

func (d *disposable) doom(paths ...string) { d.doomed = append(d.doomed, paths...) }

// ask adds a request for the disposable's route.
func (d *disposable) ask(password bool, effect judge.Effect) {
	url := fmt.Sprintf("http://%s:%d/%s", disposableHost, httpPort, d.name)
	d.requests = append(d.requests, witnessRequest{url, password, effect})
}

func (d *disposable) addRoute(backend string) string {
	finalizers := "[]"
	if d.kind.finalized {
		finalizers = "[faults.test/keep]"
	}
	return d.add(object{d.path(gatewayAPI, d.tenant, "httproutes"), fmt.Sprintf(
		`{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %[1]s, finalizers: %s},
  spec: {parentRefs: [{namespace: %s, name: web, sectionName: http}], hostnames: [%s],
    rules: [{matches: [{path: {value: /%[1]s}}], backendRefs: [%[5]s]}]}}`,
		d.name, finalizers, d.namespaces[0], disposableHost, backend)})
}

func (d *disposable) addService(tenant int, port uint16) string {
	objects := d.service(tenant, d.name, port)
	d.add(objects[1])
	return d.add(objects[0])
}

// buildProtectedRoute deletes the route before its policy, so the route must never be served unprotected.
func (d *disposable) buildProtectedRoute() {
	policy := d.add(d.policy(d.tenant, d.name, d.name))
	d.doom(d.addRoute("{name: app, port: 80}"), policy)
	d.ask(false, judge.Effect{Before: denied, After: []int{notFound}, Protected: true,
		Meanwhile: []int{http.StatusForbidden, invalid, unavailable}})
}

func (d *disposable) buildPasswords() {
	d.doom(d.add(object{d.path(coreAPI, d.tenant, "secrets"), fmt.Sprintf(
		`{apiVersion: v1, kind: Secret, metadata: {name: %s}, stringData: {auth: %q}}`, d.name, htpasswd(1))}))
	d.dependent = d.add(d.policyWithSecret(d.tenant, d.name, d.name, d.name))
	closed := d.revokeFrom(d.addRoute("{name: app, port: 80}"))
	// The agent loses the passwords before Envoy gets the route that fails closed. A held route stays as it is.
	if d.kind.deletesRoute {
		closed = append(closed, unavailable)
	}
	d.ask(true, judge.Effect{Before: passes, After: closed, Protected: true,
		Meanwhile: []int{denied, http.StatusForbidden, unavailable}})
	d.ask(false, judge.Effect{Before: denied, After: slices.Concat(closed, []int{denied}), Protected: true,
		Meanwhile: []int{http.StatusForbidden, unavailable}})
}

// revokeFrom returns the statuses of a route that has lost its grant or its passwords. Some kinds delete the route too.
// The revocation must then take effect even if Fleetgate keeps the route.
func (d *disposable) revokeFrom(route string) (statuses []int) {
	if !d.kind.deletesRoute {
		return []int{invalid}
	}
	d.doomed, d.dependent = append([]string{route}, d.doomed...), ""
	return []int{invalid, notFound}
}

// buildGrant puts all grants into the first tenant's namespace, so that they share a watch in a rig of any scope.
func (d *disposable) buildGrant() {
	d.tenant = max(1, d.tenant)
	d.addService(0, d.ports[0])
	d.doom(d.add(object{d.path(gatewayAPI, 0, "referencegrants"), fmt.Sprintf(
		`{apiVersion: gateway.networking.k8s.io/v1, kind: ReferenceGrant, metadata: {name: %[1]s}, spec: {
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: %s}],
  to: [{group: "", kind: Service, name: %[1]s}]}}`, d.name, d.namespaces[d.tenant])}))
	d.dependent = d.addRoute(fmt.Sprintf("{namespace: %s, name: %s, port: 80}", d.namespaces[0], d.name))
	d.ask(false, judge.Effect{Before: passes, After: d.revokeFrom(d.dependent)})
}

func (d *disposable) buildBackendCA() {
	d.addService(d.tenant, d.tlsPort)
	d.doom(d.add(d.caBundle(d.tenant, d.name)))
	d.dependent = d.add(object{d.path(gatewayAPI, d.tenant, "backendtlspolicies"), fmt.Sprintf(
		`{apiVersion: gateway.networking.k8s.io/v1, kind: BackendTLSPolicy, metadata: {name: %[1]s}, spec: {
  targetRefs: [{group: "", kind: Service, name: %[1]s}],
  validation: {hostname: %s, caCertificateRefs: [{group: "", kind: ConfigMap, name: %[1]s}]}}}`,
		d.name, disposableHost)})
	d.addRoute("{name: " + d.name + ", port: 80}")
	d.ask(false, judge.Effect{Before: passes, After: []int{invalid, unavailable}})
}

// buildClientCA uses the Gateway's listener with client certificates, and a route that always exists.
func (d *disposable) buildClientCA() {
	d.doom(d.path(coreAPI, 0, "configmaps/"+clientCAName))
	d.dependent = d.gatewayPath()
	url := fmt.Sprintf("https://%s:%d/", tenantHost(0), mutualTLSPort)
	closed := []int{judge.NoResponse, notFound, http.StatusMisdirectedRequest}
	d.requests = []witnessRequest{{url, true, judge.Effect{Before: passes, After: closed}},
		{url, false, judge.Effect{Before: judge.NoResponse, After: closed}}}
}

// hasRoute reports whether the disposable has a route in the cluster, once its finalizer is gone.
func (d *disposable) hasRoute() bool {
	return len(d.objects) > 0 && (!d.deleted || !d.kind.deletesRoute)
}

func (d *disposable) deletesPolicy() bool {
	return slices.ContainsFunc(d.doomed, func(path string) bool { return resourceOf(path) == "accesspolicies" })
}

// resourceOf returns the resource in an object's API path.
func resourceOf(path string) string {
	parts := strings.Split(path, "/")
	return parts[len(parts)-2]
}
