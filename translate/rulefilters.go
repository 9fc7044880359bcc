package translate

import (
	"fmt"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/feature"
	"github.com/fleetgate/fleetgate/translate/record"
)

// filters reads the filters of a rule or of a backend into a, in order. It passes the problems to refuse, and reports
// whether there were none.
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
		if reason, err := read(r, f, a); err != nil {
			refuse(withCauseOf(accepted(reason, fmt.Sprintf("filter %s: %v", f.Type, err)), err))
			ok = false
		}
	}
	if err := a.filters.Conflict(); err != nil {
		refuse(accepted("IncompatibleFilters", err.Error()))
		ok = false
	}
	return ok
}

// filterReaders maps each supported filter type to the function that reads it into an action.
var filterReaders = map[gatewayv1.HTTPRouteFilterType]func(*ruleCompiler, *gatewayv1.HTTPRouteFilter,
	*action) (reason string, err error){
	gatewayv1.HTTPRouteFilterRequestHeaderModifier: func(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter,
		a *action) (reason string, err error) {
		a.request, err = r.modify(f.RequestHeaderModifier, envoy.Request)
		return "UnsupportedValue", err
	},
	gatewayv1.HTTPRouteFilterResponseHeaderModifier: func(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter,
		a *action) (reason string, err error) {
		a.response, err = r.modify(f.ResponseHeaderModifier, envoy.Response)
		return "UnsupportedValue", err
	},
	gatewayv1.HTTPRouteFilterRequestRedirect: readRedirect,
	gatewayv1.HTTPRouteFilterURLRewrite:      readRewrite,
	gatewayv1.HTTPRouteFilterRequestMirror:   readMirror,
	gatewayv1.HTTPRouteFilterCORS:            readCORS,
	gatewayv1.HTTPRouteFilterExternalAuth:    readExternalAuth,
	gatewayv1.HTTPRouteFilterExtensionRef:    readExtension,
}

// add adds a filter. An invalid one counts too, so that its conflicts are reported at once.
func (a *action) add(f feature.Filter, invalid error) (reason string, err error) {
	a.filters = append(a.filters, f)
	return "UnsupportedValue", invalid
}

func readRedirect(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	return a.add(feature.Redirect(value(f.RequestRedirect), r.rule.Matches))
}

func readRewrite(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	if f.URLRewrite == nil {
		return "", nil
	}
	return a.add(feature.Rewrite(f.URLRewrite, r.rule.Matches))
}

func readCORS(_ *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	if f.CORS == nil {
		return "", nil
	}
	return a.add(feature.CORS(f.CORS))
}

// readMirror reads a mirror. If the mirror's backend cannot be resolved, it records the problem and omits only the
// mirror, because the request itself does not need it.
func readMirror(r *ruleCompiler, f *gatewayv1.HTTPRouteFilter, a *action) (reason string, err error) {
	if f.RequestMirror == nil {
		return "", nil
	}
	perMillion, err := feature.Mirrored(f.RequestMirror)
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
	return a.add(feature.Mirror(record.ClusterName(key), perMillion, r.view.c.cfg.Allows(format.Mirroring)), nil)
}
