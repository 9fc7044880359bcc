package translate

import (
	"fmt"
	"slices"
	"strings"

	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// compiled is the output of a unit: the value of the record (nil = no record), and the records that it refers to.
type compiled struct {
	value any
	refs  []record.Key
}

// compilers maps each kind of record to the function that compiles it.
var compilers = map[record.Kind]func(*view, record.Key) compiled{
	record.KindClass:     compileClass,
	record.KindNamespace: compileNamespace,
	record.KindGateway:   compileGateway,

	record.KindListenerSet: compileListenerSet,
	record.KindTrust:       compileTrust,
	record.KindPolicy:      compilePolicy,
	record.KindRoute:       compileRoute,
	record.KindBackend:     compileBackend,
	record.KindEndpoints:   compileEndpoints,
	record.KindSecret:      compileSecret,
	record.KindExport:      compileExport,
	record.KindEarlier:     compileEarlier,
}

// run compiles a unit. If that panics, the unit is quarantined: it keeps its last good record, with a problem added.
func (c *Compiler) run(k record.Key, old *result, out *Output) (next *result) {
	v := &view{c: c}
	v.reads.Add(objectOf(k))
	defer func() {
		if p := recover(); p != nil {
			next = c.quarantine(k, old, p, out)
			if next.put.Payload != nil && !v.sameAccess(next.put) {
				next.put = closePut(next.put, "its AccessPolicy cannot be compiled")
			}
			next.reads = v.reads
		}
	}()
	c.find(objectOf(k)) // What a unit reads is borrowed.
	if k.Kind == record.KindRoute {
		out.Compiled++
	}
	if c.before != nil {
		c.before(k)
	}
	if canHaveAccessPolicy(k) && v.isTerminating(k.Namespace) {
		return &result{reads: v.reads}
	}
	v.compiled = pack(k, v.atLevel(compilers[k.Kind](v, k)))
	next = &result{put: v.compiled, access: v.access}
	if put := v.inDoubt(k, old); put != nil {
		return &result{put: *put, good: *put, wants: c.wants(put.Refs), reads: v.reads, kept: true}
	}
	if v.incomplete || v.lateReport {
		if kept := c.keepCommitted(k, old, next.put); kept != nil && v.sameAccess(kept.put) &&
			v.keepsGrants(kept.put) && (v.incomplete || sameButForReports(kept.put, next.put)) {
			kept.reads, kept.access = v.reads, v.access
			return kept
		}
	}
	next.good = next.put
	next.wants = c.wants(next.put.Refs)
	next.reads = v.reads
	return next
}

// wants returns the references that this shard compiles on demand.
func (c *Compiler) wants(refs []record.Key) []record.Key {
	var out []record.Key
	for _, r := range refs {
		if c.compiles(r) {
			out = append(out, r)
		}
	}
	return out
}

// pack encodes a record. If the record is too large, pack leaves out its reporting policies, unless it has to leave out
// its spec anyway. If that is not enough, pack replaces it with a small one that reports the problem.
func pack(k record.Key, content compiled) Put {
	if content.value == nil {
		return Put{}
	}
	put, size := encode(k, content)
	if size <= maxRecord {
		return put
	}
	bare, reports := withoutReports(content, "")
	fits := func(c compiled) bool { _, size := encode(k, c); return size <= maxRecord }
	if route, ok := content.value.(record.Route); ok && route.Spec != nil && !(reports && fits(bare)) {
		route.Spec = nil // it can be served without its spec
		return pack(k, compiled{value: route, refs: content.refs})
	}
	if reports {
		if idle, _ := withoutReports(content, tooLargeToReport); fits(idle) {
			return pack(k, idle)
		}
		return pack(k, bare)
	}
	if all, some := policiesIn(content.value); some {
		return pack(k, closed(content.value, all, "it is too large with its policies: give it fewer matches or "+
			"listeners, or make the policies smaller"))
	}
	return Put{Key: k, Payload: mustMarshal(tooLarge(content.value, size))}
}

// encode returns a record with its size in the log.
func encode(k record.Key, content compiled) (_ Put, size int) {
	refs := slices.Clone(content.refs)
	slices.SortFunc(refs, record.Key.Compare)
	put := Put{Key: k, Payload: mustMarshal(content.value), Refs: slices.Compact(refs)}
	return put, len(put.Payload) + sizeOf(put.Refs)
}

// policiesIn reports whether a record has policies, and whether they are in all of its parts.
func policiesIn(value any) (all, some bool) {
	switch r := value.(type) {
	case record.Route:
		return true, len(r.Policies) > 0
	case record.Gateway:
		return false, len(r.Policies) > 0
	case record.ListenerSet:
		return false, len(r.Policies) > 0
	}
	return false, false
}

// roomForProblem is reserved in every record. Without it, a problem that is added later could make the record too large
// for the log.
const roomForProblem = 1 << 10

// maxRecord is the size that a compiled record may have.
const maxRecord = MaxPayload - roomForProblem

// sizeOf returns the approximate size of references in the log, which stores them next to the payload.
func sizeOf(refs []record.Key) (n int) {
	for _, r := range refs {
		n += r.LogSize()
	}
	return n
}

// mustMarshal encodes one of our own plain structs. A failure is a broken invariant, and is left to the panic guard of
// run.
func mustMarshal(value any) []byte {
	b, err := record.Marshal(value)
	if err != nil {
		panic(fmt.Errorf("translate: encode %T: %w", value, err))
	}
	return b
}

// tooLarge returns a small replacement for a record above the size limit, which identifies the object and reports the
// problem.
func tooLarge(value any, size int) any {
	problem := record.Problem{
		Condition: "Accepted", Reason: "UnsupportedValue", Rule: -1,
		Message: fmt.Sprintf("compiled to %d bytes, the limit is %d: split the object into several smaller ones", size,
			maxRecord),
	}
	switch r := value.(type) {
	case record.Route:
		return record.Route{Object: r.Object, Created: r.Created, Hostnames: r.Hostnames, Parents: r.Parents,
			Scope: r.Scope, Rules: claimsOf(r), Problems: []record.Problem{problem}}
	case record.Gateway:
		return record.Gateway{Object: r.Object, Class: r.Class, Scope: r.Scope, Problems: []record.Problem{problem}}
	case record.ListenerSet:
		return record.ListenerSet{Object: r.Object, Created: r.Created, Parent: r.Parent,
			Listeners: hostnamesOnly(r.Listeners, problem), Problems: []record.Problem{problem}}
	case record.Secret:
		problem.Condition, problem.Reason = "ResolvedRefs", "InvalidCertificateRef"
		return record.Secret{Name: r.Name, Problem: &problem}
	case record.Policy:
		return record.Policy{Object: r.Object, Problems: []record.Problem{problem}}
	case record.Backend:
		return record.Backend{Name: r.Name, Missing: true, Problem: &problem}
	case record.Trust:
		problem.Condition, problem.Reason = "ResolvedRefs", "InvalidCACertificateRef"
		return record.Trust{Problem: &problem}
	case record.Export:
		problem.Condition = string(mcsv1beta1.ServiceExportConditionValid)
		return record.Export{Object: r.Object, Created: r.Created, Problem: &problem}
	case record.Namespace:
		return record.Namespace{Name: r.Name}
	case record.Class:
		return record.Class{Object: r.Object, ControllerName: r.ControllerName, Problems: []record.Problem{problem}}
	}
	panic(fmt.Errorf("translate: a %T of %d bytes", value, size))
}

// quarantine returns the last good record of a unit, from this compiler or, after a restart, from the store.
func (c *Compiler) quarantine(k record.Key, old *result, cause any, out *Output) *result {
	in := objectOf(k)
	out.Quarantined = append(out.Quarantined, record.Object{Kind: in.kind, Namespace: in.namespace, Name: in.name})
	good := old.good
	if good.Payload == nil && c.cfg.Committed != nil {
		good = c.lastGood(k)
	}
	next := &result{good: good, put: good, quarantined: true}
	if good.Payload == nil {
		return next
	}
	next.put = withProblem(good, record.Problem{
		Condition: "PartiallyInvalid", Reason: "UnsupportedValue", Rule: -1,
		Message: "Fall Back: this version makes the compiler fail (" + firstLine(cause) +
			"), so the last good version is served; undo the change and report a bug",
	})
	next.wants = c.wants(next.put.Refs)
	return next
}

// lastGood returns the last good record from the store, with the references that its content implies.
func (c *Compiler) lastGood(k record.Key) Put {
	payload := c.cfg.Committed(k)
	if payload == nil {
		return Put{}
	}
	put := Put{Key: k, Payload: payload}
	put = edit(put, func(problems []record.Problem) []record.Problem { return slices.DeleteFunc(problems, isFallback) })
	slices.SortFunc(put.Refs, record.Key.Compare)
	put.Refs = slices.Compact(put.Refs)
	return put
}

func isFallback(p record.Problem) bool { return p.Condition == "PartiallyInvalid" && p.Rule == -1 }

// withProblem adds a problem to a record, if its kind can carry one.
func withProblem(put Put, p record.Problem) Put {
	refs := put.Refs
	put = edit(put, func(problems []record.Problem) []record.Problem { return append(problems, p) })
	put.Refs = refs
	return put
}

// edit applies change to the problems of a record, if its kind has any, and derives its references from its content.
func edit(put Put, change func([]record.Problem) []record.Problem) Put {
	var gateway record.Gateway
	var set record.ListenerSet
	var route record.Route
	var backend record.Backend
	var export record.Export
	switch {
	case put.Key.Kind == record.KindRoute && record.Unmarshal(put.Payload, &route) == nil:
		put.Refs, route.Problems = refsOfRoute(route), change(route.Problems)
		put.Payload = mustMarshal(route)
	case put.Key.Kind == record.KindGateway && record.Unmarshal(put.Payload, &gateway) == nil:
		put.Refs, gateway.Problems = refsOfGateway(gateway), change(gateway.Problems)
		put.Payload = mustMarshal(gateway)
	case put.Key.Kind == record.KindListenerSet && record.Unmarshal(put.Payload, &set) == nil:
		put.Refs, set.Problems = refsOfSet(set), change(set.Problems)
		put.Payload = mustMarshal(set)
	case put.Key.Kind == record.KindBackend && record.Unmarshal(put.Payload, &backend) == nil:
		// A backend has no list of problems.
		put.Refs = refsOfBackend(backend)
	case put.Key.Kind == record.KindExport && record.Unmarshal(put.Payload, &export) == nil:
		put.Refs = refsOfExport(export) // has no list of problems either
	}
	return put
}

func firstLine(cause any) string {
	line, _, _ := strings.Cut(fmt.Sprint(cause), "\n")
	return strings.ToValidUTF8(line[:min(len(line), roomForProblem/2)], "")
}
