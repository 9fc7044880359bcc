package translate

import (
	"fmt"
	"slices"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Some fields of a TrafficPolicy say how a Service is reached at all. Only the owner of the Service may set them, so
// they count only on a Service or its ports. They are no patches: the compiler builds them into the backend's records.

// serviceField is such a field.
type serviceField struct {
	name  string
	level int
	isSet func(*policyv1.BackendSettings) bool
	// protects means that it counts even if its policy has lost the target to another one.
	protects bool
	// fault returns why the field does not do its job for a port of a Service, "" = it does.
	fault func(v *view, p *attach.Policy, service string, port servicePort) string
}

var serviceFields = []serviceField{unverifiedField, sendToField}

func backendSpec(p *attach.Policy) *policyv1.BackendSettings {
	return &specOf[policyv1.TrafficPolicySpec](p).BackendSettings
}

// policyOf returns the policy that sets the field for the port of a backend, or else for its Service; nil = none.
func (f serviceField) policyOf(v *view, k record.Key, port servicePort) *attach.Policy {
	target := attach.Target{Kind: "Service", Name: serviceOfKey(k), Section: port.name}
	all := v.candidates(kindTrafficPolicy, k.Namespace, target)
	policies := []*attach.Policy{all.Winner(target), all.Winner(target.Whole())}
	if f.protects {
		policies = slices.Concat(policies, all.All(target), all.All(target.Whole()))
	}
	for _, p := range policies {
		if p != nil && f.isSet(backendSpec(p)) {
			return p
		}
	}
	return nil
}

// listSetting adds a setting to the most specific entry that a backend has for a policy.
func listSetting(b *record.Backend, p *attach.Policy, s record.Setting) {
	for i, a := range slices.Backward(b.Policies) {
		if a.Policy == p.Object {
			b.Policies[i].Settings = append(a.Settings, s)
			return
		}
	}
}

// serviceFieldProblems returns a problem for each reason for which such a field of a policy does not do its job.
func serviceFieldProblems(v *view, p *attach.Policy) (out []record.Problem) {
	for _, f := range serviceFields {
		if !f.isSet(backendSpec(p)) {
			continue
		}
		for _, t := range p.Targets {
			for _, why := range f.faults(v, p, t) {
				problem := record.Problem{Condition: "PartiallyInvalid", Reason: "UnsupportedValue", Rule: -1,
					Message: f.name + ": " + why, Field: f.name}
				if why != "" && !slices.Contains(out, problem) {
					out = append(out, problem)
				}
			}
		}
	}
	return out
}

// faults returns the results of fault for the TCP ports of a target, or what is wrong with the whole target.
func (f serviceField) faults(v *view, p *attach.Policy, t attach.Target) (out []string) {
	switch {
	case !isService(t):
		return []string{fmt.Sprintf("no effect on %s: target a Service", t)}
	case !v.c.cfg.Allows(f.level):
		return []string{untilFinished}
	}
	for _, port := range fact[serviceFact](v, "Service", p.Object.Namespace, t.Name).named(t.Section) {
		if port.protocol == "TCP" {
			out = append(out, f.fault(v, p, t.Name, port))
		}
	}
	return out
}

const untilFinished = "it cannot be used until the upgrade is finished: run fleetgate upgrade finish"
