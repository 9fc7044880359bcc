package translate

import (
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// noteGapsOfTimeouts adds a notice for each setting of a rule that takes a part of a request out of the rule's
// timeouts. Envoy starts their timers in its router, and stops the timer of an attempt at the headers of the response.
// Its only timer for a whole stream would also end WebSockets.
func (r *ruleCompiler) noteGapsOfTimeouts(a *action) {
	t := r.rule.Timeouts
	if t == nil || len(a.shares) == 0 || !r.view.c.cfg.Allows(format.EverydayTraffic) {
		return
	}
	note := func(message string) {
		p := record.Limited(r.index, message)
		p.Field = "timeouts"
		r.note(&p)
	}
	if t.Request == nil && a.timeout == 0 && a.retry.GetPerTryTimeout() != nil {
		note("beside retry, timeouts.backendRequest does not limit the body of a response: set timeouts.request too")
	}
	if t.Request != nil && a.timeout > 0 && a.timeout < resource.AskerTimeout && a.asksServer() {
		note(fmt.Sprintf("timeouts.request begins after the authorization server has answered, which may take %v: "+
			"let clients allow for that", resource.AskerTimeout))
	}
}

// asksServer reports whether the rule's own filters or policies ask an authorization server.
func (a *action) asksServer() bool {
	forwards := func(g guarded) bool { return value(g.Spec.Authentication).Forward != nil || g.Spec.Firewall != nil }
	return len(a.auths) > 0 || slices.ContainsFunc(a.guards, forwards)
}
