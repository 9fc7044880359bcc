// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

// objectStatus has the fields that the study needs from the status of a Gateway, a route or a policy.
type objectStatus struct {
	Conditions []metav1.Condition
	// These have conditions of their own.
	Parents, Ancestors, Listeners []objectStatus
	// These are the fields of a listener.
	Name           string
	AttachedRoutes int
}

// verdicts returns all conditions that say whether the object works.
func (s objectStatus) verdicts() (found []metav1.Condition) {
	for _, kind := range []string{"Accepted", "ResolvedRefs", "Programmed"} {
		if c := meta.FindStatusCondition(s.Conditions, kind); c != nil {
			found = append(found, *c)
		}
	}
	for _, part := range slices.Concat(s.Parents, s.Ancestors, s.Listeners) {
		found = append(found, part.verdicts()...)
	}
	return found
}

// check returns an error unless the status of the given generation agrees with works, which requests have shown.
func (s objectStatus) check(works bool, generation int) error {
	all := s.verdicts()
	if !works {
		return expect(slices.ContainsFunc(all, func(c metav1.Condition) bool { return c.Status == metav1.ConditionFalse }),
			"its requests fail, but no condition is False")
	}
	for _, c := range all {
		if c.Status != metav1.ConditionTrue || c.ObservedGeneration < int64(generation) {
			return fmt.Errorf("generation %d is served, but %s is %s for generation %d: %s", generation, c.Type, c.Status,
				c.ObservedGeneration, c.Message)
		}
	}
	return expect(len(all) > 0, "it is served, but has no conditions")
}

// compareStatuses waits until the statuses of the tenants and of the given disposables agree with what the requests to
// all Envoys have shown.
func (t *trial) compareStatuses(disposables ...*disposable) {
	served := t.judge.NewestVersions()
	t.awaitChanges()
	began := time.Now()
	await := func(object string, check func(objectStatus) error) {
		t.awaitWithin(began, t.limits.heal, judge.WrongStatus, object, func() error {
			var o struct{ Status objectStatus }
			if err := t.cluster.do(t.ctx, "GET", object, "", &o); err != nil {
				return err
			}
			return check(o.Status)
		})
	}
	works, generations := map[string]bool{t.tenants.gatewayPath(): true}, map[string]int{}
	for tenant := range tenantCount {
		for _, route := range tenantRoutes {
			works[t.tenants.path(gatewayAPI, tenant, "httproutes/"+route)] = true
		}
		// Each version of the route is one edit, and so one generation.
		generations[t.tenants.path(gatewayAPI, tenant, "httproutes/site")] =
			served[judge.TenantSetting{Tenant: tenant, Setting: judge.Route}]
		works[t.tenants.path(policyAPI, tenant, "accesspolicies/vault")] = true
		if v := served[judge.TenantSetting{Tenant: tenant, Setting: judge.Policy}]; judge.RequiresPassword(tenant, v) {
			works[t.tenants.path(policyAPI, tenant, "accesspolicies/"+judge.ToggledPolicyName(v))] = true
		}
	}
	for _, d := range disposables {
		if d.dependent != "" {
			works[d.dependent] = !d.deleted
		}
	}
	for object, want := range works {
		await(object, func(s objectStatus) error { return s.check(want, max(1, generations[object])) })
	}
	routes := tenantCount*len(tenantRoutes) + countDisposables(disposables, (*disposable).hasRoute)
	await(t.tenants.gatewayPath(), func(s objectStatus) error {
		return expect(slices.ContainsFunc(s.Listeners, func(l objectStatus) bool {
			return l.Name == "http" && l.AttachedRoutes == routes
		}), "the listener http does not count its %d routes", routes)
	})
}
