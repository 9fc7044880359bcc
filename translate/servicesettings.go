package translate

import (
	"fmt"
	"slices"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Some TrafficPolicy fields define how proxies connect to a Service. Only the Service's owner may set them, so they
// take effect only in a policy that targets a Service or its ports. Other backend fields are stored as patches to the
// Envoy cluster. These fields are instead compiled directly into the backend and endpoints records.

// serviceOnlyField describes a TrafficPolicy field that takes effect only on a Service or its ports.
type serviceOnlyField struct {
	name           string
	minFormatLevel int
	isSet          func(*policyv1.BackendSettings) bool
	// appliesDespiteConflict means that the field applies even if its policy has lost to another TrafficPolicy with the
	// same target.
	appliesDespiteConflict bool
	// checkPort returns why the field does not work for a port of a Service, or "" if it works.
	checkPort func(v *view, p *attach.Policy, service string, port servicePort) string
}

var serviceOnlyFields = []serviceOnlyField{unverifiedTLSField, sendToField}

func backendSpec(p *attach.Policy) *policyv1.BackendSettings {
	return &specOf[policyv1.TrafficPolicySpec](p).BackendSettings
}

// policyOf returns the policy that sets the field for a backend's port, or else for its Service. It returns nil if no
// policy sets the field.
func (f serviceOnlyField) policyOf(v *view, k record.Key, port servicePort) *attach.Policy {
	target := attach.Target{Kind: "Service", Name: serviceOfKey(k), Section: port.name}
	all := v.candidates(kindTrafficPolicy, k.Namespace, target)
	policies := []*attach.Policy{all.Winner(target), all.Winner(target.WithoutSection())}
	if f.appliesDespiteConflict {
		policies = slices.Concat(policies, all.ForTarget(target), all.ForTarget(target.WithoutSection()))
	}
	for _, p := range policies {
		if p != nil && f.isSet(backendSpec(p)) {
			return p
		}
	}
	return nil
}

// listSetting appends a setting to the given policy's entry in a backend record. If the policy has several entries, it
// uses the most specific one.
func listSetting(b *record.Backend, p *attach.Policy, s record.Setting) {
	for i, a := range slices.Backward(b.Policies) {
		if a.Policy == p.Object {
			b.Policies[i].Settings = append(a.Settings, s)
			return
		}
	}
}

// serviceFieldProblems returns a problem for each reason why one of a policy's serviceOnlyFields does not work.
func serviceFieldProblems(v *view, p *attach.Policy) (out []record.Problem) {
	for _, f := range serviceOnlyFields {
		if !f.isSet(backendSpec(p)) {
			continue
		}
		for _, t := range p.Targets {
			for _, why := range f.checkTarget(v, p, t) {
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

// checkTarget returns the result of checkPort for each TCP port of a target, or one message if the field cannot apply
// to the target at all.
func (f serviceOnlyField) checkTarget(v *view, p *attach.Policy, t attach.Target) (out []string) {
	switch {
	case !isService(t):
		return []string{fmt.Sprintf("no effect on %s: target a Service", t)}
	case !v.c.cfg.Allows(f.minFormatLevel):
		return []string{msgUpgradeUnfinished}
	}
	for _, port := range fact[serviceFact](v, "Service", p.Object.Namespace, t.Name).portsNamed(t.Section) {
		if port.protocol == "TCP" {
			out = append(out, f.checkPort(v, p, t.Name, port))
		}
	}
	return out
}

const msgUpgradeUnfinished = "it cannot be used until the upgrade is finished: run fleetgate upgrade finish"
