package survey

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// trouble is a finding with what it affects. It is never modified.
type trouble struct {
	api.Finding
	key      record.Key   // of its subject; zero if that has no record
	index    uint64       // at which its subject changed last, 0 = unknown
	gateways []record.Key // that it affects
}

func (t *trouble) facts() rootcause.Finding {
	return rootcause.Finding{Subject: rootcause.Object(t.Subject), Reason: t.Reason, Code: t.Code, Cause: t.Cause}
}

// once returns troubles without those that only repeat another one, which then names them.
func once(all []*trouble) []*trouble {
	return rootcause.Fold(all, (*trouble).facts, func(cause *trouble, others []*trouble, text string) *trouble {
		out := *cause
		out.Message, out.gateways = cause.Message+text, slices.Clip(cause.gateways)
		if out.Hostnames == nil {
			out.Hostnames = others[0].Hostnames
		}
		for _, t := range others {
			out.gateways = appendNew(out.gateways, t.gateways, maxGateways)
		}
		return &out
	})
}

// examine brings the findings about a batch of changed records up to date, and returns how many are left. The caller
// holds s.examining.
func (s *Survey) examine() (left int) {
	keys, left := s.take()
	state := s.State() // after take: the state has all changes that marked these records
	if s.state == nil {
		s.troubles, s.empty = map[record.Key]*trouble{}, map[record.Key]struct{}{}
		s.idle, s.failing = map[record.Key]idleOf{}, map[record.Key]*trouble{}
		s.servers, s.asking = map[record.Key][]problems.Server{}, map[record.Key]map[record.Key]struct{}{}
		s.hostsOf, s.hosts, s.omitted = map[record.Key][]problems.Host{}, hostCounts{}, hostCounts{}
		s.listening, s.suspect, s.invalid = map[record.Key]listening{}, map[record.Key][]api.Finding{},
			map[record.Key]struct{}{}
		s.backends = newEmptyBackends()
	}
	if state != s.state { // a rebuilt state does not report what it lacks
		keys = slices.AppendSeq(slices.AppendSeq(keys, maps.Keys(s.troubles)), maps.Keys(s.empty))
		keys = slices.AppendSeq(slices.AppendSeq(keys, maps.Keys(s.listening)), maps.Keys(s.hostsOf))
		keys = slices.AppendSeq(slices.AppendSeq(keys, maps.Keys(s.failing)), maps.Keys(s.servers))
		s.state = state
		s.examined++
		clear(s.backends.ofRoute) // All empty backends are among the keys.
	}
	for _, k := range keys {
		s.examineOne(k)
	}
	return left
}

// examineOne brings the findings about a record up to date. The caller holds s.examining.
func (s *Survey) examineOne(k record.Key) {
	s.examined++
	before, panicked := s.troubles[k], true
	_, wasEmpty := s.empty[k]
	delete(s.troubles, k)
	delete(s.empty, k)
	delete(s.idle, k)
	t := s.guarded(k, func() *trouble {
		if k.Kind == record.KindBackend && explain.LacksEndpoints(s.state, k) {
			s.empty[k] = struct{}{}
		}
		s.examineListeners(k)
		s.examineHosts(k)
		s.examineRules(k)
		s.examineServers(k)
		s.invalidateBackendsOf(k)
		found := troubleOf(s.state, k)
		panicked = false
		return found
	})
	if t != nil {
		s.troubles[k] = t
	}
	if !reflect.DeepEqual(before, t) {
		s.conditions++
	}
	_, empty := s.empty[k]
	if empty || wasEmpty {
		s.backends.set(k, empty)
	}
	if empty != wasEmpty || panicked { // A panic may have removed findings without counting that.
		s.revision++
	}
}

// refresh examines a record ahead of its turn, if it has changed. The caller holds s.examining, and has called examine.
func (s *Survey) refresh(k record.Key) {
	s.mu.Lock()
	_, changed := s.changed[k]
	delete(s.changed, k)
	s.mu.Unlock()
	if !changed {
		return
	}
	if s.State() != s.state { // examine adopts a rebuilt state
		s.mark([]record.Key{k})
		return
	}
	s.examineOne(k)
}

// current returns the troubles of all objects in no order, which the caller must not modify. The version changes
// whenever a trouble or an object does.
func (s *Survey) current() (all []*trouble, version uint64) {
	s.examining.Lock()
	defer s.examining.Unlock()
	s.examine()
	now := time.Now()
	version = s.update(now)
	return s.troubleList.get(version, func() []*trouble {
		return slices.AppendSeq(slices.Clone(s.failures(now)), maps.Values(s.troubles))
	}), version + s.examined
}

// troubleOf returns what is wrong with the object of a record, nil = nothing. The view has the findings about Gateways.
func troubleOf(state *assemble.State, k record.Key) *trouble {
	switch k.Kind {
	case record.KindRoute:
		return routeTrouble(state, k)
	case record.KindListenerSet:
		return setTrouble(state, k)
	case record.KindPolicy:
		return policyTrouble(state, k)
	case record.KindExport:
		s, _ := state.ExportStatus(k)
		return worst(k, api.Conditions(s.Conditions))
	}
	return nil
}

// worst returns the worst trouble among the parts of an object, each of which has conditions; nil = none. That a policy
// closes one part does not hide an error of another.
func worst(k record.Key, parts ...[]api.Condition) (t *trouble) {
	rank := func(t *trouble) int {
		switch {
		case t == nil:
			return 0
		case t.Severity != api.SeverityError:
			return 1
		case rootcause.IsClosed(t.Reason):
			return 2
		}
		return 3
	}
	for _, conditions := range parts {
		if next := firstError(k, conditions); rank(next) > rank(t) {
			t = next
		}
	}
	return t
}

// firstError returns the first error that conditions show, or else the first warning; nil = neither.
func firstError(k record.Key, conditions []api.Condition) (warning *trouble) {
	for i, c := range conditions {
		if !c.Bad() {
			continue
		}
		c = *api.Cause(conditions[i:])
		t := &trouble{key: k, Finding: api.Finding{Severity: c.Severity(), Subject: refOf(k), Reason: c.Reason,
			Message: clip(c.Message), Code: c.Code, Cause: c.Cause}}
		if t.Severity == api.SeverityError {
			return t
		}
		warning = cmp.Or(warning, t)
	}
	return warning
}

// caughtUp is the convergence with which objects are examined. Proxies that lag are a finding of their own, and not one
// for each of their routes.
func caughtUp(string) status.Convergence { return statusview.CaughtUp }

func routeTrouble(state *assemble.State, k record.Key) *trouble {
	s, _ := state.RouteStatus(k)
	var parts [][]api.Condition
	for _, p := range statusview.ComposedParents(s, caughtUp) {
		parts = append(parts, p.Conditions)
	}
	t := worst(k, parts...)
	if t != nil {
		t.Graph, t.index, t.gateways = &t.Subject, s.Index, gatewaysOf(k, s)
		t.Hostnames, _ = head(s.Hostnames, 3)
	}
	return t
}

// parentKey returns the record of the Gateway or ListenerSet that a route names.
func parentKey(route record.Key, ref gatewayv1.ParentReference) record.Key {
	k := record.Key{Cluster: route.Cluster, Namespace: route.Namespace, Kind: record.KindGateway, Name: string(ref.Name)}
	if ref.Namespace != nil {
		k.Namespace = string(*ref.Namespace)
	}
	if ref.Kind != nil && *ref.Kind == "ListenerSet" {
		k.Kind = record.KindListenerSet
	}
	return k
}

// gatewaysOf returns the Gateways that a route is attached to or that it names, sorted.
func gatewaysOf(route record.Key, s assemble.RouteStatus) (out []record.Key) {
	for _, p := range s.Parents {
		if p.Fleet != "" {
			out = append(out, gatewayOf(p.Fleet))
		} else if p.Ref.Kind == nil || *p.Ref.Kind == "Gateway" {
			out = append(out, parentKey(route, p.Ref))
		}
	}
	slices.SortFunc(out, record.Key.Compare)
	return slices.Compact(out)
}

// listenersOf returns the listeners of a ListenerSet, named as in a graph.
func listenersOf(k record.Key, s assemble.ListenerSetStatus) (listeners []api.Listener, own []api.Condition) {
	st := status.ListenerSet(s, statusview.CaughtUp, metav1.Time{}, gatewayv1.ListenerSetStatus{})
	listeners = api.Listeners(api.ListenersOfEntries(s.Listeners), s.Facts, api.ListenersOfEntries(st.Listeners))
	for i, l := range statusview.WithCauses(listeners, s.Problems) {
		listeners[i].Name = record.Join(k.Namespace, k.Name, l.Name)
	}
	return listeners, statusview.Conditions(st.Conditions, s.Problems[""])
}

func setTrouble(state *assemble.State, k record.Key) *trouble {
	s, ok := state.ListenerSetStatus(k)
	if !ok {
		return nil
	}
	listeners, own := listenersOf(k, s)
	var parts [][]api.Condition
	for _, l := range listeners { // they are more precise
		parts = append(parts, l.Conditions)
	}
	t := worst(k, parts...)
	if t == nil || t.Severity != api.SeverityError {
		t = worst(k, append(parts, own)...)
	}
	if t != nil {
		t.Graph, t.index, t.gateways = new(refOf(s.Gateway)), s.Index, []record.Key{s.Gateway}
	}
	return t
}

func policyTrouble(state *assemble.State, k record.Key) *trouble {
	s, _ := state.PolicyStatus(k)
	if len(s.Ancestors) == 0 && s.Unserved == nil { // it has no status, and affects no request
		return nil
	}
	t := worst(k, statusview.PolicyConditions(s))
	if t == nil || len(s.Ancestors) == 0 {
		return t
	}
	for _, a := range s.Ancestors {
		t.gateways = append(t.gateways, a.Gateway)
	}
	t.Graph = new(refOf(t.gateways[0]))
	served, _ := state.InEffect("", k)
	if p, ok := served.Value.(*record.Policy); ok && len(p.Targets) > 0 {
		if to := p.Targets[0]; slices.Contains(api.RouteKinds, to.Kind) {
			t.Graph = &api.Ref{Cluster: k.Cluster, Kind: to.Kind, Namespace: k.Namespace, Name: to.Name}
		}
	}
	return t
}

// routeFinding returns what is wrong with a route, its listeners or its backends, nil = nothing.
func (s *Survey) routeFinding(k record.Key) *api.Finding {
	s.examining.Lock()
	defer s.examining.Unlock()
	t := routeTrouble(s.state, k)
	if t != nil && t.Severity == api.SeverityError {
		return &t.Finding
	}
	status, _ := s.state.RouteStatus(k)
	bindings, now := s.state.Bindings(k), time.Now()
	for _, p := range status.Parents {
		if _, f := s.entrance(k, status.Hostnames, p, bindings, now); f != nil {
			return f
		}
	}
	if f := s.routeFailure(k, bindings); f != nil {
		return f
	}
	if t == nil {
		return nil
	}
	return &t.Finding
}
