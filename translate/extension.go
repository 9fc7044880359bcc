package translate

import (
	"errors"
	"fmt"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/record"
)

// reasonInvalidFilter is the condition reason for a rule that responds with 500 because its RouteFilter is missing or
// invalid.
const reasonInvalidFilter = "InvalidFilter"

// readExtensionRef reads a filter of the type ExtensionRef.
func readExtensionRef(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	switch ref := value(f.ExtensionRef); {
	case filterkind.RefersToKind(f, policyv1.KindRouteFilter):
		if err := r.readRouteFilter(f, a); err != nil {
			return reasonInvalidFilter, fmt.Errorf("RouteFilter %s: %w", ref.Name, err)
		}
		return "", nil
	case filterkind.RefersToKind(f, kindAccess): // readPolicies has already attached the policy.
		if fact[attach.Policy](r.view, kindAccess, r.spec.object.Namespace, string(ref.Name)) == nil {
			return reasonInvalidPolicy, r.missingFilterError(kindAccess, string(ref.Name),
				fmt.Errorf("AccessPolicy %s does not exist, so all requests are denied: create it", ref.Name))
		}
		return "", nil
	case ref.Kind == policyv1.KindRouteFilter || ref.Kind == kindAccess:
		return "InvalidKind", fmt.Errorf("%s %s has the group %q: write fleetgate.io", ref.Kind, ref.Name, ref.Group)
	default:
		return "InvalidKind", fmt.Errorf("%s.%s %s is not a supported filter: remove it", ref.Kind, ref.Group, ref.Name)
	}
}

// missingFilterError wraps err, and names the missing object of an ExtensionRef as its cause.
func (r *ruleCompiler) missingFilterError(kind, name string, err error) error {
	return causedError{err, record.CodeReferentNotFound,
		record.Cause{Kind: kind, Namespace: r.spec.object.Namespace, Name: name}}
}

// readRouteFilter adds a RouteFilter to an action, and lists it in the record of the route.
func (r *ruleCompiler) readRouteFilter(in *gatewayv1.HTTPRouteFilter, a *action) error {
	name := string(in.ExtensionRef.Name)
	if !r.view.c.cfg.Allows(format.Policies) {
		return errors.New("it " + msgNeedsPolicyLevel)
	}
	p := fact[attach.Policy](r.view, policyv1.KindRouteFilter, r.spec.object.Namespace, name)
	if p == nil {
		return r.missingFilterError(policyv1.KindRouteFilter, name,
			errors.New("it does not exist: create it, or name another"))
	}
	spec := r.view.filterSpec(r.spec.object, in)
	kind := spec.Kind()
	if !kind.Known() {
		return errors.New("spec is empty, or has a filter that this release does not know: set a supported filter")
	}
	f, text, err := kind.Compile(feature.RouteFilterCompiler{Spec: spec.RouteFilter, GRPC: r.spec.grpc,
		Objects: policyResolver{r.view, p.Object}, CheckRegex: r.checkRewriteRegex,
		ResolveProcessor: policyResolver{r.view, p.Object}.processor})
	if err == nil && !r.spec.reserveBodyBytes(f.Size*max(len(r.rule.Matches), 1)) {
		err = errBodyBudget
	}
	if err != nil {
		return fmt.Errorf("%s: %w", kind.Name, err)
	}
	r.policies.addForRule(record.Attached{Policy: p.Object, Section: string(value(r.rule.Name)),
		Settings: []record.Setting{{Field: kind.Name, Value: text}}}, r.index)
	f.Name = "RouteFilter " + name
	r.addWithServers(f, a)
	return nil
}

// checkRewriteRegex validates the regular expression of a rewrite, and charges it to the route's regex budget once for
// each match of the rule, because Envoy compiles it once for each match.
func (r *ruleCompiler) checkRewriteRegex(expr string) error {
	before := r.spec.regexes.spent
	if err := r.spec.regexes.check(expr); err != nil {
		return err
	}
	return r.spec.regexes.spend((r.spec.regexes.spent - before) * max(len(r.rule.Matches)-1, 0))
}
