package translation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/suggest"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Unchecked describes an object, a part of an object, or a file that could not be checked.
type Unchecked struct {
	Object  string `json:"object"` // Kind namespace/name, or a file
	Part    string `json:"part,omitempty"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Bad     bool   `json:"bad,omitempty"`  // the cause is probably invalid configuration
	Code    string `json:"code,omitempty"` // as in api.Finding
}

// Values of Unchecked.Reason.
const (
	reasonOtherController  = "OtherController"
	reasonUnknownClass     = "UnknownClass"
	reasonMissingParent    = "MissingParent"
	reasonInvalidParent    = "InvalidParent"
	reasonNoParent         = "NoParent"
	reasonCreatedElsewhere = "Elsewhere"
	reasonNotRendered      = "NotRendered"
	reasonUnused           = "Unused"
)

// uncheckedAuditor explains why objects received no status from the compiler.
type uncheckedAuditor struct {
	*inputs
	translation   *Translation
	hasConditions map[string]bool // objects with conditions
	// belongsToOtherController is true for an object that only other controllers serve, and for a backend that only
	// such objects use.
	belongsToOtherController map[member.Ref]bool
	mayHaveOwnGateway        bool // at least one Gateway or route parent may belong to Fleetgate
	hasForeignGateway        bool // at least one Gateway belongs to another controller
}

// audit fills in t.Unchecked, and returns the problems in the manifests that concern Fleetgate.
func (t *Translation) audit(in *inputs) []member.Problem {
	a := &uncheckedAuditor{inputs: in, translation: t, hasConditions: map[string]bool{},
		belongsToOtherController: map[member.Ref]bool{}}
	t.Each(func(object, _ string, _ []api.Condition) { a.hasConditions[object] = true })
	// The objects are sorted: GatewayClasses, then Gateways, then ListenerSets and routes.
	for _, o := range in.Objects {
		switch ref := refOf(o); {
		case ref.Kind == "GatewayClass" || ref.Kind == "Gateway":
			a.auditClassOrGateway(ref)
		case ref.Kind == "ListenerSet" || strings.HasSuffix(ref.Kind, "Route"):
			a.auditParents(ref)
		}
	}
	a.mayHaveOwnGateway = a.mayHaveOwnGateway || slices.ContainsFunc(in.Deferred, func(d gitops.Deferred) bool {
		return d.Ref.Kind == "Gateway"
	})
	a.pruneMissingParents()
	a.auditPolicies()
	a.auditReferences()
	for _, s := range in.Deferred {
		// Skip kinds that can have placeholders: auditReferences reports those objects where they are referenced.
		if _, usable := apiGroupByStandInKind[s.Ref.Kind]; !usable {
			a.addUnchecked(cmp.Or(s.Problems[0].Object, s.Problems[0].File), "",
				Unchecked{Reason: reasonNotRendered, Message: s.Why})
		}
	}
	for _, u := range in.Unrendered {
		a.addUnchecked(u.File, "", Unchecked{Reason: reasonNotRendered, Message: u.Message})
	}
	return a.relevantProblems()
}

func (a *uncheckedAuditor) addUnchecked(object, part string, u Unchecked) {
	u.Object, u.Part = object, part
	a.translation.Unchecked = append(a.translation.Unchecked, u)
}

// auditClassOrGateway records a GatewayClass or a Gateway as unchecked if Fleetgate does not serve it.
func (a *uncheckedAuditor) auditClassOrGateway(ref member.Ref) {
	u := a.whyNotServed(ref)
	a.belongsToOtherController[ref] = u.Reason == reasonOtherController
	a.mayHaveOwnGateway = a.mayHaveOwnGateway || ref.Kind == "Gateway" && !a.belongsToOtherController[ref]
	a.hasForeignGateway = a.hasForeignGateway || ref.Kind == "Gateway" && a.belongsToOtherController[ref]
	if u.Reason != "" {
		a.addUnchecked(ref.String(), "", u)
	}
}

// whyNotServed returns why Fleetgate does not serve a GatewayClass, a Gateway or a ListenerSet. The Reason is empty if
// Fleetgate serves the object.
func (a *uncheckedAuditor) whyNotServed(ref member.Ref) Unchecked {
	switch o := cmp.Or(a.declaredObjects[ref], a.standIns[ref]).(type) {
	case *gatewayv1.GatewayClass:
		if controller := string(o.Spec.ControllerName); !slices.Contains(a.ControllerNames, controller) {
			return Unchecked{Reason: reasonOtherController, Message: fmt.Sprintf("%s belongs to %s", ref, controller)}
		}
	case *gatewayv1.Gateway:
		return a.whyNotServed(member.Ref{Kind: "GatewayClass", Name: string(o.Spec.GatewayClassName)})
	case *gatewayv1.ListenerSet:
		if parents := referencesWithRole(a.references[ref], roleParent); len(parents) > 0 && parents[0].Kind == "Gateway" {
			return a.whyParentNotServed(parents[0])
		}
	default:
		return a.whyAbsent(ref)
	}
	return Unchecked{}
}

func (a *uncheckedAuditor) whyAbsent(ref member.Ref) Unchecked {
	switch origin := a.whyAssumedToExist(ref); {
	case origin != "":
		return Unchecked{Reason: reasonCreatedElsewhere, Message: fmt.Sprintf("%s: %s", ref, origin)}
	case a.Refused[ref]:
		return Unchecked{Reason: reasonInvalidParent, Bad: true, Message: fmt.Sprintf("%s is invalid: correct it", ref)}
	case ref.Kind != "GatewayClass":
		return Unchecked{Reason: reasonMissingParent, Bad: true,
			Message: fmt.Sprintf("the manifests contain no %s: correct the name or add its manifest", ref)}
	}
	remedy := "add its manifest"
	if guess := suggest.Nearest(ref.Name, a.classNames()); guess != "" {
		remedy = fmt.Sprintf("write %q", guess)
	}
	return Unchecked{Reason: reasonUnknownClass, Code: record.CodeClassNotFound, Bad: true, Message: fmt.Sprintf(
		"the manifests contain no %s: %s, or name it with --gateway-class if it is installed elsewhere", ref, remedy)}
}

func (a *uncheckedAuditor) classNames() (names []string) {
	for _, class := range a.Classes {
		name, _, _ := strings.Cut(class, "=")
		names = append(names, name)
	}
	for _, class := range a.translation.Classes {
		names = append(names, class.Name)
	}
	return names
}

var parentKinds = []string{"Gateway", "ListenerSet"}

// whyParentNotServed is like whyNotServed, for the object that a parentRef names.
func (a *uncheckedAuditor) whyParentNotServed(r reference) Unchecked {
	ours := suggest.Nearest(r.group, []string{gatewayv1.GroupName}) != "" || r.group == "" && r.Kind != "Service"
	switch {
	case r.group == gatewayv1.GroupName && slices.Contains(parentKinds, r.Kind):
		return a.whyNotServed(r.Ref)
	case ours:
		return Unchecked{Reason: reasonInvalidParent, Bad: true, Message: fmt.Sprintf("kind %s of group %q cannot be a "+
			"parent: name a Gateway or a ListenerSet of %s, or a Service of group \"\"", r.Kind, r.group,
			gatewayv1.GroupName)}
	default:
		return Unchecked{Reason: reasonOtherController,
			Message: fmt.Sprintf("the parent is a %s, and Fleetgate is not a service mesh", r.Kind)}
	}
}

// auditParents records each parent of a route or a ListenerSet that Fleetgate does not serve.
func (a *uncheckedAuditor) auditParents(ref member.Ref) {
	parents, said := referencesWithRole(a.references[ref], roleParent), map[member.Ref]bool{}
	foreign := len(parents) > 0
	for _, r := range parents {
		u := a.whyParentNotServed(r)
		foreign = foreign && u.Reason == reasonOtherController
		// A route's missing parents are already listed in its MissingParents field.
		own := u.Reason == reasonMissingParent && ref.Kind != "ListenerSet" && a.declaredObjects[r.Ref] == nil
		if u.Reason != "" && !own && !said[r.Ref] {
			a.addUnchecked(ref.String(), "parent "+r.Namespace+"/"+r.Name, u)
		}
		if u.Reason != "" {
			said[r.Ref] = true
		}
	}
	if len(said) == 0 && !a.hasConditions[ref.String()] {
		a.addUnchecked(ref.String(), "", Unchecked{Reason: reasonNoParent,
			Message: "no Gateway serves it: name one as its parent"})
	}
	a.belongsToOtherController[ref], a.mayHaveOwnGateway = foreign, a.mayHaveOwnGateway || !foreign && len(parents) > 0
	for _, r := range referencesWithRole(a.references[ref], roleDependency) {
		before, used := a.belongsToOtherController[r.Ref]
		a.belongsToOtherController[r.Ref] = foreign && (before || !used)
	}
}

// pruneMissingParents removes from each route's MissingParents the parents that are not really missing. The compiler
// never sees the Gateways of other controllers, so it lists them as missing too.
func (a *uncheckedAuditor) pruneMissingParents() {
	for i := range a.translation.Routes {
		r := &a.translation.Routes[i]
		parents := referencesWithRole(a.references[member.Ref{Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}],
			roleParent)
		r.MissingParents = slices.DeleteFunc(r.MissingParents, func(name string) bool {
			return !slices.ContainsFunc(parents, func(p reference) bool {
				return p.Namespace+"/"+p.Name == name && a.declaredObjects[p.Ref] == nil &&
					a.whyParentNotServed(p).Reason == reasonMissingParent
			})
		})
	}
}

// isForeignPolicy reports whether a policy with the given references affects only the traffic of other controllers.
func (a *uncheckedAuditor) isForeignPolicy(all []reference) bool {
	named := slices.Concat(referencesWithRole(all, roleTarget), referencesWithRole(all, roleParent))
	if len(named) > 0 && !slices.ContainsFunc(named,
		func(r reference) bool { return !a.belongsToOtherController[r.Ref] }) {
		return true
	}
	return !a.mayHaveOwnGateway && a.hasForeignGateway
}

var foreignPolicyResult = Unchecked{Reason: reasonOtherController,
	Message: "it applies only to traffic of other controllers"}

// auditPolicies records two kinds of objects as unchecked: policies that Fleetgate does not apply, and unused backends
// of a kind for which Fleetgate writes a status.
func (a *uncheckedAuditor) auditPolicies() {
	a.translation.Policies = slices.DeleteFunc(a.translation.Policies, func(p Policy) bool {
		ref := member.Ref{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
		others := len(p.Ancestors) == 0 && !record.HasTargets(p.Kind) && a.isForeignPolicy(a.references[ref])
		a.hasConditions[ref.String()] = !others
		return others
	})
	for i := range a.translation.Policies {
		a.auditUnservedPolicy(&a.translation.Policies[i])
	}
	for _, o := range a.Objects {
		switch ref := refOf(o); {
		case a.hasConditions[ref.String()]:
		case !strings.HasSuffix(ref.Kind, "Policy") && !kinds.Named(ref.Kind).Is(kinds.Backend|kinds.Status):
		case a.isForeignPolicy(a.references[ref]):
			a.addUnchecked(ref.String(), "", foreignPolicyResult)
		default:
			a.addUnchecked(ref.String(), "", Unchecked{Reason: reasonUnused, Message: "no Gateway of Fleetgate uses it"})
		}
	}
}

// auditUnservedPolicy handles a valid policy whose targets exist in the manifests but are not served. It records the
// policy as unchecked, and removes the policy's NotServed condition, because a target that ought to be served reports
// the error itself.
//
// An AccessPolicy on the Gateway of another controller keeps the condition, because the policy protects nothing there.
func (a *uncheckedAuditor) auditUnservedPolicy(p *Policy) {
	bad, ref := api.FirstBad(p.Conditions), member.Ref{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
	if bad == nil || bad.Reason != assemble.ReasonNotServed ||
		p.Kind == record.AccessPolicy && a.isForeignPolicy(a.references[ref]) {
		return
	}
	a.addUnchecked(ref.String(), "", Unchecked{Reason: reasonUnused, Message: bad.Message})
	p.Conditions = slices.DeleteFunc(p.Conditions, func(c api.Condition) bool {
		return c.Reason == assemble.ReasonNotServed
	})
}

// auditReferences records as unchecked each reference from a checked object to an object that has only a placeholder.
// It also collects the referenced objects that are missing, for the hint about --assume.
func (a *uncheckedAuditor) auditReferences() {
	lacking := map[string]bool{}
	for _, o := range a.Objects {
		ref, said := refOf(o), map[member.Ref]bool{}
		for _, r := range a.references[ref] {
			if !a.hasConditions[ref.String()] || !a.refersToMissingObject(r) || said[r.Ref] {
				continue
			}
			said[r.Ref] = true
			if origin := a.origins[r.Ref]; origin != "" {
				a.addUnchecked(ref.String(), r.String(), Unchecked{Reason: reasonCreatedElsewhere, Message: origin})
			} else if a.standIns[r.Ref] != nil {
				// This Service is missing, but has a stand-in because a ServiceImport of the same name needed one. So
				// the compiler found it, and no condition reports it as missing.
				a.addUnchecked(ref.String(), r.String(), Unchecked{Reason: "NotFound", Bad: true,
					Message: "it does not exist: create it"})
			} else if !a.Refused[r.Ref] {
				lacking[assumePattern(r.Ref)] = true
			}
		}
	}
	a.translation.lacking = slices.Sorted(maps.Keys(lacking))
}

// relevantProblems returns the problems in the manifests, except for problems with policies that other controllers
// implement for their own Gateways.
func (a *uncheckedAuditor) relevantProblems() []member.Problem {
	others := map[member.Problem]bool{}
	for _, s := range a.Contents.ForeignPolicies {
		if a.isForeignPolicy(referencesIn(s.Spec, 0, s.Ref.Namespace)) {
			a.addUnchecked(s.Ref.String(), "", foreignPolicyResult)
			others[s.Problems[0]] = true
		}
	}
	return slices.DeleteFunc(a.Problems, func(p member.Problem) bool { return others[p] })
}
