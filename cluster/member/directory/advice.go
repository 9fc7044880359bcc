package directory

import (
	"fmt"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// advice returns the problems of valid objects that no status can report. No controller owns a Gateway whose class does
// not exist, so none writes its status; and weights that are all zero are legal. A directory holds its whole cluster,
// so both can be detected here. Decode gives no advice, because it may see only a part of a cluster.
func (v *inventory) advice() []member.Problem {
	var problems []member.Problem
	for key := range v.advised {
		e := v.desired[key]
		if p := v.advise(e.Object); p.Reason != "" {
			p.File, p.Document, p.Line = v.holder[key].path, e.Document, e.Line
			p.Object, p.Subject = key.String(), key
			problems = append(problems, p)
		}
	}
	return problems
}

// needsAdvice reports whether advice examines an object or depends on it.
func needsAdvice(o member.Object) bool {
	switch o.(type) {
	case *gatewayv1.Gateway, *gatewayv1.GatewayClass:
		return true
	}
	return adviseWeights(o).Reason != ""
}

// These beginnings of messages must keep their bytes. Below format level 10, the leader and the CLI recognize the two
// problems by them.
const (
	classPrefix   = "GatewayClass "
	weightsPrefix = "all weights are 0"
)

func (v *inventory) advise(o member.Object) member.Problem {
	if g, ok := o.(*gatewayv1.Gateway); ok {
		return v.adviseClass(string(g.Spec.GatewayClassName))
	}
	return adviseWeights(o)
}

func adviseWeights(o member.Object) member.Problem {
	switch o := o.(type) {
	case *gatewayv1.HTTPRoute:
		for i, rule := range o.Spec.Rules {
			if weightless(len(rule.BackendRefs), func(i int) *int32 { return rule.BackendRefs[i].Weight }) {
				return weightAdvice(i)
			}
		}
	case *gatewayv1.GRPCRoute:
		for i, rule := range o.Spec.Rules {
			if weightless(len(rule.BackendRefs), func(i int) *int32 { return rule.BackendRefs[i].Weight }) {
				return weightAdvice(i)
			}
		}
	}
	return member.Problem{}
}

func (v *inventory) adviseClass(name string) member.Problem {
	if _, there := v.desired[member.Ref{Kind: "GatewayClass", Name: name}]; there {
		return member.Problem{}
	}
	var classes []string
	for key := range v.advised {
		if key.Kind == "GatewayClass" {
			classes = append(classes, key.Name)
		}
	}
	remedy := "Create it"
	if len(classes) > 0 {
		slices.Sort(classes)
		remedy = "Create it, or name one that exists: " + strings.Join(classes, ", ")
	}
	return member.Problem{Field: "spec.gatewayClassName", Reason: "ClassNotFound", Class: name,
		Message: classPrefix + fmt.Sprintf("%q does not exist, so no controller serves this Gateway. %s", name, remedy)}
}

// weightless reports whether there are backends and all their weights are 0. A missing weight means 1.
func weightless(backends int, weight func(int) *int32) bool {
	for i := range backends {
		if w := weight(i); w == nil || *w > 0 {
			return false
		}
	}
	return backends > 0
}

func weightAdvice(rule int) member.Problem {
	return member.Problem{Field: fmt.Sprintf("spec.rules[%d].backendRefs", rule), Reason: "NoBackend",
		Message: weightsPrefix + ", so this rule answers 500. Set one of them above 0, or remove the rule"}
}
