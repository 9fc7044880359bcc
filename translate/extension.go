package translate

import (
	"errors"
	"fmt"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// reasonInvalidFilter is the reason of a rule that answers 500 because its RouteFilter is missing or invalid.
const reasonInvalidFilter = "InvalidFilter"

// readExtension reads a filter of the type ExtensionRef.
func readExtension(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	switch ref := value(f.ExtensionRef); {
	case ref.Group == policyv1.Group && ref.Kind == policyv1.KindRouteFilter:
		if err := r.readRouteFilter(string(ref.Name), a); err != nil {
			return reasonInvalidFilter, fmt.Errorf("RouteFilter %s: %w", ref.Name, err)
		}
		return "", nil
	case ref.Group == policyv1.Group && ref.Kind == kindAccess && a.ofBackend:
		return "UnsupportedValue", errors.New("an AccessPolicy cannot apply to one backend: name it in the rule")
	case ref.Group == policyv1.Group && ref.Kind == kindAccess: // readPolicies has found it
		if fact[attach.Policy](r.view, kindAccess, r.spec.object.Namespace, string(ref.Name)) == nil {
			return reasonInvalidPolicy, r.missingFilter(kindAccess, string(ref.Name),
				fmt.Errorf("AccessPolicy %s does not exist, so nobody may enter: create it", ref.Name))
		}
		return "", nil
	default:
		return "InvalidKind", fmt.Errorf("%s.%s %s is not a supported filter: remove it", ref.Kind, ref.Group, ref.Name)
	}
}

// missingFilter returns an error whose cause is the missing object of an ExtensionRef.
func (r *ruleCompiler) missingFilter(kind, name string, err error) error {
	return causedError{err, record.CodeReferentNotFound,
		record.Cause{Kind: kind, Namespace: r.spec.object.Namespace, Name: name}}
}

// readRouteFilter adds a RouteFilter to an action, and lists it in the record of the route.
func (r *ruleCompiler) readRouteFilter(name string, a *action) error {
	if !r.view.c.cfg.Allows(format.Policies) {
		return errors.New("it " + notYetEnforced)
	}
	p := fact[attach.Policy](r.view, policyv1.KindRouteFilter, r.spec.object.Namespace, name)
	if p == nil {
		return r.missingFilter(policyv1.KindRouteFilter, name, errors.New("it does not exist: create it, or name another"))
	}
	f, setting, err := feature.Extension{Spec: specOf[policyv1.RouteFilterSpec](p), GRPC: r.spec.grpc,
		Objects: objectsOf{r.view, p.Object}, CheckRegex: r.checkRewrite}.Compile()
	if err == nil && !r.spec.takeRoom(f.Size*max(len(r.rule.Matches), 1)) {
		err = fmt.Errorf("%s: %w", setting.Field, errNoRoom)
	}
	if err != nil {
		return err
	}
	r.policies.note(record.Attached{Policy: p.Object, Section: string(value(r.rule.Name)),
		Settings: []record.Setting{setting}}, r.index)
	f.Name = "RouteFilter " + name
	a.filters = append(a.filters, f)
	return nil
}

// checkRewrite checks the expression of a rewrite. Envoy compiles it once for each match.
func (r *ruleCompiler) checkRewrite(expr string) error {
	before := r.spec.regexes.spent
	if err := r.spec.regexes.check(expr); err != nil {
		return err
	}
	return r.spec.regexes.spend((r.spec.regexes.spent - before) * max(len(r.rule.Matches)-1, 0))
}
