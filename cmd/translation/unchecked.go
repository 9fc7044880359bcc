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

// Unchecked is an object, a part of one, or a file, of which it is unknown whether it would work.
type Unchecked struct {
	Object  string `json:"object"` // Kind namespace/name, or a file
	Part    string `json:"part,omitempty"`
	Reason  string `json:"reason"`
	Message string `json:"message"`
	Bad     bool   `json:"bad,omitempty"`  // the reason is probably a mistake
	Code    string `json:"code,omitempty"` // as in api.Finding
}

// Values of Unchecked.Reason.
const (
	otherController = "OtherController"
	unknownClass    = "UnknownClass"
	missingParent   = "MissingParent"
	invalidParent   = "InvalidParent"
	noParent        = "NoParent"
	elsewhere       = "Elsewhere"
	notRendered     = "NotRendered"
	unused          = "Unused"
)

// auditor accounts for everything that the compiler gave no status.
type auditor struct {
	*inputs
	t             *Translation
	checked       map[string]bool     // objects with conditions
	foreign       map[member.Ref]bool // whether an object, or all uses of a backend, belong to other controllers
	mayBeOurs     bool                // some Gateway, or the parent of some route, may be Fleetgate's
	othersGateway bool                // some Gateway belongs to another controller
}

// audit fills in what was not checked, and returns the problems of the manifests that concern Fleetgate.
func (t *Translation) audit(in *inputs) []member.Problem {
	a := &auditor{inputs: in, t: t, checked: map[string]bool{}, foreign: map[member.Ref]bool{}}
	t.Each(func(object, _ string, _ []api.Condition) { a.checked[object] = true })
	for _, o := range in.Objects { // classes come before Gateways, and those before ListenerSets and routes
		switch ref := refOf(o); {
		case ref.Kind == "GatewayClass" || ref.Kind == "Gateway":
			a.auditOwner(ref)
		case ref.Kind == "ListenerSet" || strings.HasSuffix(ref.Kind, "Route"):
			a.auditParents(ref)
		}
	}
	a.mayBeOurs = a.mayBeOurs || slices.ContainsFunc(in.Deferred, func(d gitops.Deferred) bool {
		return d.Ref.Kind == "Gateway"
	})
	a.dropExplainedParents()
	a.auditPolicies()
	a.auditReferences()
	for _, s := range in.Deferred {
		if _, usable := standInGroups[s.Ref.Kind]; !usable { // those are named where something refers to them
			a.add(cmp.Or(s.Problems[0].Object, s.Problems[0].File), "", Unchecked{Reason: notRendered, Message: s.Why})
		}
	}
	for _, u := range in.Unrendered {
		a.add(u.File, "", Unchecked{Reason: notRendered, Message: u.Message})
	}
	return a.relevantProblems()
}

func (a *auditor) add(object, part string, u Unchecked) {
	u.Object, u.Part = object, part
	a.t.Unchecked = append(a.t.Unchecked, u)
}

// auditOwner accounts for a GatewayClass or a Gateway.
func (a *auditor) auditOwner(ref member.Ref) {
	u := a.why(ref)
	a.foreign[ref] = u.Reason == otherController
	a.mayBeOurs = a.mayBeOurs || ref.Kind == "Gateway" && !a.foreign[ref]
	a.othersGateway = a.othersGateway || ref.Kind == "Gateway" && a.foreign[ref]
	if u.Reason != "" {
		a.add(ref.String(), "", u)
	}
}

// why returns why Fleetgate does not serve a GatewayClass, a Gateway or a ListenerSet, with no reason if it does.
func (a *auditor) why(ref member.Ref) Unchecked {
	switch o := cmp.Or(a.declared[ref], a.standIns[ref]).(type) {
	case *gatewayv1.GatewayClass:
		if controller := string(o.Spec.ControllerName); !slices.Contains(a.ControllerNames, controller) {
			return Unchecked{Reason: otherController, Message: fmt.Sprintf("%s belongs to %s", ref, controller)}
		}
	case *gatewayv1.Gateway:
		return a.why(member.Ref{Kind: "GatewayClass", Name: string(o.Spec.GatewayClassName)})
	case *gatewayv1.ListenerSet:
		if parents := withRole(a.references[ref], parent); len(parents) > 0 && parents[0].Kind == "Gateway" {
			return a.whyParent(parents[0])
		}
	default:
		return a.whyAbsent(ref)
	}
	return Unchecked{}
}

func (a *auditor) whyAbsent(ref member.Ref) Unchecked {
	switch origin := a.origin(ref); {
	case origin != "":
		return Unchecked{Reason: elsewhere, Message: fmt.Sprintf("%s: %s", ref, origin)}
	case a.Refused[ref]:
		return Unchecked{Reason: invalidParent, Bad: true, Message: fmt.Sprintf("%s is invalid: correct it", ref)}
	case ref.Kind != "GatewayClass":
		return Unchecked{Reason: missingParent, Bad: true,
			Message: fmt.Sprintf("the manifests contain no %s: correct the name or add its manifest", ref)}
	}
	remedy := "add its manifest"
	if guess := suggest.Nearest(ref.Name, a.classNames()); guess != "" {
		remedy = fmt.Sprintf("write %q", guess)
	}
	return Unchecked{Reason: unknownClass, Code: record.CodeClassNotFound, Bad: true, Message: fmt.Sprintf(
		"the manifests contain no %s: %s, or name it with --gateway-class if it is installed elsewhere", ref, remedy)}
}

func (a *auditor) classNames() (names []string) {
	for _, class := range a.Classes {
		name, _, _ := strings.Cut(class, "=")
		names = append(names, name)
	}
	for _, class := range a.t.Classes {
		names = append(names, class.Name)
	}
	return names
}

var parentKinds = []string{"Gateway", "ListenerSet"}

// whyParent is why for the object that a parentRef names.
func (a *auditor) whyParent(r reference) Unchecked {
	ours := suggest.Nearest(r.group, []string{gatewayv1.GroupName}) != "" || r.group == "" && r.Kind != "Service"
	switch {
	case r.group == gatewayv1.GroupName && slices.Contains(parentKinds, r.Kind):
		return a.why(r.Ref)
	case ours:
		return Unchecked{Reason: invalidParent, Bad: true, Message: fmt.Sprintf("kind %s of group %q cannot be a "+
			"parent: name a Gateway or a ListenerSet of %s, or a Service of group \"\"", r.Kind, r.group,
			gatewayv1.GroupName)}
	default:
		return Unchecked{Reason: otherController,
			Message: fmt.Sprintf("the parent is a %s, and Fleetgate is not a service mesh", r.Kind)}
	}
}

// auditParents accounts for each parent of a route or a ListenerSet.
func (a *auditor) auditParents(ref member.Ref) {
	parents, said := withRole(a.references[ref], parent), map[member.Ref]bool{}
	foreign := len(parents) > 0
	for _, r := range parents {
		u := a.whyParent(r)
		foreign = foreign && u.Reason == otherController
		// A route names its own missing parents in MissingParents.
		own := u.Reason == missingParent && ref.Kind != "ListenerSet" && a.declared[r.Ref] == nil
		if u.Reason != "" && !own && !said[r.Ref] {
			a.add(ref.String(), "parent "+r.Namespace+"/"+r.Name, u)
		}
		if u.Reason != "" {
			said[r.Ref] = true
		}
	}
	if len(said) == 0 && !a.checked[ref.String()] {
		a.add(ref.String(), "", Unchecked{Reason: noParent, Message: "no Gateway serves it: name one as its parent"})
	}
	a.foreign[ref], a.mayBeOurs = foreign, a.mayBeOurs || !foreign && len(parents) > 0
	for _, r := range withRole(a.references[ref], uses) {
		before, used := a.foreign[r.Ref]
		a.foreign[r.Ref] = foreign && (before || !used)
	}
}

// dropExplainedParents leaves in MissingParents only the parents that are really missing. The compiler does not know
// the Gateways of other controllers either.
func (a *auditor) dropExplainedParents() {
	for i := range a.t.Routes {
		r := &a.t.Routes[i]
		parents := withRole(a.references[member.Ref{Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}], parent)
		r.MissingParents = slices.DeleteFunc(r.MissingParents, func(name string) bool {
			return !slices.ContainsFunc(parents, func(p reference) bool {
				return p.Namespace+"/"+p.Name == name && a.declared[p.Ref] == nil &&
					a.whyParent(p).Reason == missingParent
			})
		})
	}
}

// concernsOthers reports whether a policy with these references affects only the traffic of other controllers.
func (a *auditor) concernsOthers(all []reference) bool {
	named := slices.Concat(withRole(all, targets), withRole(all, parent))
	if len(named) > 0 && !slices.ContainsFunc(named, func(r reference) bool { return !a.foreign[r.Ref] }) {
		return true
	}
	return !a.mayBeOurs && a.othersGateway
}

var forOthers = Unchecked{Reason: otherController, Message: "it applies only to traffic of other controllers"}

// auditPolicies accounts for policies, and for backends that have a status.
func (a *auditor) auditPolicies() {
	a.t.Policies = slices.DeleteFunc(a.t.Policies, func(p Policy) bool {
		ref := member.Ref{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
		others := len(p.Ancestors) == 0 && !record.HasTargets(p.Kind) && a.concernsOthers(a.references[ref])
		a.checked[ref.String()] = !others
		return others
	})
	for i := range a.t.Policies {
		a.auditUnserved(&a.t.Policies[i])
	}
	for _, o := range a.Objects {
		switch ref := refOf(o); {
		case a.checked[ref.String()]:
		case !strings.HasSuffix(ref.Kind, "Policy") && !kinds.Named(ref.Kind).Is(kinds.Backend|kinds.Status):
		case a.concernsOthers(a.references[ref]):
			a.add(ref.String(), "", forOthers)
		default:
			a.add(ref.String(), "", Unchecked{Reason: unused, Message: "no Gateway of Fleetgate uses it"})
		}
	}
}

// auditUnserved accounts for a valid policy whose targets exist, but are not served as far as the manifests tell. If
// that is a mistake, the targets report it. An AccessPolicy protects nothing on the Gateway of another controller.
func (a *auditor) auditUnserved(p *Policy) {
	bad, ref := api.FirstBad(p.Conditions), member.Ref{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
	if bad == nil || bad.Reason != assemble.ReasonNotServed ||
		p.Kind == record.AccessPolicy && a.concernsOthers(a.references[ref]) {
		return
	}
	a.add(ref.String(), "", Unchecked{Reason: unused, Message: bad.Message})
	p.Conditions = slices.DeleteFunc(p.Conditions, func(c api.Condition) bool {
		return c.Reason == assemble.ReasonNotServed
	})
}

// auditReferences names the stand-ins that checked objects refer to, and collects the objects that they lack.
func (a *auditor) auditReferences() {
	lacking := map[string]bool{}
	for _, o := range a.Objects {
		ref, said := refOf(o), map[member.Ref]bool{}
		for _, r := range a.references[ref] {
			if !a.checked[ref.String()] || !a.lacks(r) || said[r.Ref] {
				continue
			}
			said[r.Ref] = true
			if origin := a.origins[r.Ref]; origin != "" {
				a.add(ref.String(), r.String(), Unchecked{Reason: elsewhere, Message: origin})
			} else if a.standIns[r.Ref] != nil { // for a ServiceImport of that name, so no condition says it
				a.add(ref.String(), r.String(), Unchecked{Reason: "NotFound", Bad: true,
					Message: "it does not exist: create it"})
			} else if !a.Refused[r.Ref] {
				lacking[assumption(r.Ref)] = true
			}
		}
	}
	a.t.lacking = slices.Sorted(maps.Keys(lacking))
}

// relevantProblems returns the problems, except those of policies that other controllers implement for their Gateways.
func (a *auditor) relevantProblems() []member.Problem {
	others := map[member.Problem]bool{}
	for _, s := range a.Contents.Policies {
		if a.concernsOthers(referencesIn(s.Spec, 0, s.Ref.Namespace)) {
			a.add(s.Ref.String(), "", forOthers)
			others[s.Problems[0]] = true
		}
	}
	return slices.DeleteFunc(a.Problems, func(p member.Problem) bool { return others[p] })
}
