package statusview

import (
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Refusal explains why a part of an object is not served as written.
type Refusal struct {
	Part            string // such as "listener https", or "" for the whole object
	Reason, Message string
	Code            string
	Cause           record.Cause
}

// Refusals returns the problems of a record's object, with one entry for each affected part. known is false if the
// object has no status.
func Refusals(state *assemble.State, k record.Key) (out []Refusal, known bool) {
	add := func(part string, conditions []api.Condition) {
		if c := api.Cause(conditions); c != nil {
			out = append(out, Refusal{part, c.Reason, c.Message, c.Code, c.Cause})
		}
	}
	switch k.Kind {
	case record.KindClass:
		s, ok := state.ClassStatus(k)
		known = ok
		add("", api.Conditions(s.Conditions))
	case record.KindGateway:
		s, ok := state.GatewayStatus(k)
		known = ok
		add("", Conditions(s.Conditions, s.Problems[""]))
		for _, l := range s.Listeners {
			add("listener "+string(l.Name), Conditions(l.Conditions, s.Problems[string(l.Name)]))
		}
	case record.KindListenerSet:
		s, ok := state.ListenerSetStatus(k)
		known = ok
		add("", Conditions(s.Conditions, s.Problems[""]))
		for _, l := range s.Listeners {
			add("listener "+string(l.Name), Conditions(l.Conditions, s.Problems[string(l.Name)]))
		}
	case record.KindRoute:
		return routeRefusals(state, k)
	case record.KindPolicy:
		s, ok := state.PolicyStatus(k)
		known = ok
		add("", PolicyConditions(s))
	case record.KindExport:
		s, ok := state.ExportStatus(k)
		known = ok
		add("", api.Conditions(s.Conditions))
	}
	return out, known
}

func routeRefusals(state *assemble.State, k record.Key) (out []Refusal, known bool) {
	s, _ := state.RouteStatus(k)
	var parents []api.Parent
	for _, p := range s.Parents {
		parents = append(parents, ParentWithoutProxies(p, s.Object))
	}
	for _, name := range s.MissingParents {
		parents = append(parents, MissingParent(name, s.Object.Generation))
	}
	for _, p := range parents {
		if c := api.FirstBad(p.Conditions); c != nil {
			out = append(out, Refusal{"parent " + p.Name(), c.Reason, c.Message, c.Code, c.Cause})
		}
	}
	if s.Pending != "" && len(s.Parents) > 0 {
		out = append(out, Refusal{Reason: "Pending", Message: s.Pending})
	}
	return out, len(parents) > 0
}
