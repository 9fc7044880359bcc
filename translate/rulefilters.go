package translate

import (
	"errors"
	"fmt"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/internal/filterkind"
	"github.com/fleetgate/fleetgate/translate/record"
)

// filters reads the filters of a rule or of a backendRef into the action, in order. It calls refuse for each problem,
// and reports whether all filters are valid.
func (r *ruleCompiler) filters(filters []gatewayv1.HTTPRouteFilter, a *action, refuse func(record.Problem)) bool {
	ok := true
	for i := range filters {
		f := &filters[i]
		read, known := filterReaders[f.Type]
		if !known {
			refuse(accepted("UnsupportedValue", fmt.Sprintf("filter %s is not supported: remove it", f.Type)))
			ok = false
			continue
		}
		if reason, err := r.readFilter(read, f, a); err != nil {
			refuse(withCauseOf(accepted(reason, fmt.Sprintf("filter %s: %v", f.Type, err)), err))
			ok = false
		}
	}
	if err := a.filters.CheckConflicts(); err != nil {
		refuse(accepted("IncompatibleFilters", err.Error()))
		ok = false
	}
	return ok
}

// filterSpec returns a route's filter together with the spec of the RouteFilter object that it refers to, if any.
func (v *view) filterSpec(route record.Object, f *gatewayv1.HTTPRouteFilter) filterkind.Spec {
	out := filterkind.Spec{HTTPRouteFilter: f}
	if filterkind.RefersToKind(f, policyv1.KindRouteFilter) {
		p := fact[attach.Policy](v, policyv1.KindRouteFilter, route.Namespace, string(f.ExtensionRef.Name))
		if p != nil {
			out.RouteFilter = specOf[policyv1.RouteFilterSpec](p)
		}
	}
	return out
}

// readFilter reads a filter into an action, and checks the filter against its entry in package filterkind.
func (r *ruleCompiler) readFilter(read filterReader, f *gatewayv1.HTTPRouteFilter, a *action) (string, error) {
	kind, route, place := r.view.filterSpec(r.spec.object, f).Kind(), filterkind.HTTPRoute, filterkind.Rule
	if r.spec.grpc {
		route = filterkind.GRPCRoute
	}
	if a.ofBackend {
		place = filterkind.BackendRef
	}
	refusal := kind.CheckAllowed(route, place)
	if refusal != nil && kind.Known() {
		return "UnsupportedValue", refusal
	}
	slots := len(a.auths)
	// Return this error first: for an unknown filter, the reader's message is more helpful than the refusal above.
	if reason, err := read(r, f, a); err != nil {
		return reason, err
	}
	if takes := len(a.auths) > slots; takes != (kind.Slot == filterkind.RouteSlot) {
		return "UnsupportedValue", errors.New("its slot differs from the table of filters: report this as a bug")
	}
	return "UnsupportedValue", refusal
}

// filterReader reads a filter into an action. The reason is meaningful only if err is not nil.
type filterReader func(*ruleCompiler, *gatewayv1.HTTPRouteFilter, *action) (reason string, err error)

// filterReaders maps each supported filter type to its reader.
var filterReaders = map[gatewayv1.HTTPRouteFilterType]filterReader{
	gatewayv1.HTTPRouteFilterRequestHeaderModifier: func(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter,
		a *action) (reason string, err error) {
		a.request, err = r.readHeaderModifier(f.RequestHeaderModifier, envoy.Request)
		return "UnsupportedValue", err
	},
	gatewayv1.HTTPRouteFilterResponseHeaderModifier: func(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter,
		a *action) (reason string, err error) {
		a.response, err = r.readHeaderModifier(f.ResponseHeaderModifier, envoy.Response)
		return "UnsupportedValue", err
	},
	gatewayv1.HTTPRouteFilterRequestRedirect: readRedirect,
	gatewayv1.HTTPRouteFilterURLRewrite:      readRewrite,
	gatewayv1.HTTPRouteFilterRequestMirror:   readMirror,
	gatewayv1.HTTPRouteFilterCORS:            readCORS,
	gatewayv1.HTTPRouteFilterExternalAuth:    readExternalAuth,
	gatewayv1.HTTPRouteFilterExtensionRef:    readExtensionRef,
}

// addFilter adds a filter to the action, and passes on the filter's validation error, which may be nil. It adds an
// invalid filter too, so that conflicts with other filters are reported together with that error.
func (a *action) addFilter(f feature.Filter, invalid error) (reason string, err error) {
	if f.Stage != nil {
		a.auths = append(a.auths, f.Stage)
	} else {
		a.filters = append(a.filters, f)
	}
	return "UnsupportedValue", invalid
}

// addWithServers adds a valid filter, and records the backends that it calls.
func (r *ruleCompiler) addWithServers(f feature.Filter, a *action) {
	for _, server := range f.Servers {
		r.use(server)
	}
	_, _ = a.addFilter(f, nil)
}

func readRedirect(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	return a.addFilter(feature.Redirect(value(f.RequestRedirect), r.rule.Matches))
}

func readRewrite(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	if f.URLRewrite == nil {
		return "", nil
	}
	return a.addFilter(feature.Rewrite(f.URLRewrite, r.rule.Matches))
}

func readCORS(_ *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	if f.CORS == nil {
		return "", nil
	}
	return a.addFilter(feature.CORS(f.CORS))
}

// readMirror reads a mirror. If the mirror's backend cannot be resolved, it records the problem and omits only the
// mirror, because the request itself does not need it.
func readMirror(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	if f.RequestMirror == nil {
		return "", nil
	}
	perMillion, err := feature.MirrorShare(f.RequestMirror)
	if err != nil {
		return "UnsupportedValue", err
	}
	key, problem := resolveBackend(r.view, r.spec.object, f.RequestMirror.BackendRef,
		withOwnRetry(r.spec.consumer))
	if problem != nil {
		r.note(problem)
		return "", nil
	}
	key = r.view.mirrorKey(key)
	r.use(key)
	if perMillion == 0 {
		return "", nil
	}
	return a.addFilter(feature.Mirror(record.ClusterName(key), perMillion, r.view.c.cfg.Allows(format.Mirroring)), nil)
}
