package schema

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

var (
	firstMistake = flag.Uint64("mistakes.first", 0, "the number of the first mistake, which is its seed")
	mistakeCount = flag.Int("mistakes.count", 0, "how many mistakes to make (default: by -short and FLEETGATE_MEASURE)")
)

// mistake is an edit, and what becomes of the records that it changes.
type mistake struct {
	edit
	rejections int  // how many forms of each record the proxies reject in a row
	rolledBack bool // an operator takes it back
}

func (m mistake) String() string {
	return fmt.Sprintf("%v: %s; rejected %d times, rolled back: %t", m.Ref, m.what, m.rejections, m.rolledBack)
}

func (e *editor) mistake(seed uint64) mistake {
	g := generatorOf(seed, 38)
	m := mistake{edit: e.next(g)}
	switch n := g.IntN(16); {
	case n < 3:
		m.rejections = n + 1
	case n == 3:
		m.rolledBack = true
	}
	return m
}

func (m mistake) unreadable() bool { return m.to != nil && m.to.object == nil }

func (m mistake) isGlobal() bool {
	p, ok := deref(m.to).object.(*policyv1.AccessPolicy)
	return ok && p.Spec.Global != nil
}

// make applies the mistake to a replica of an installation.
func (m mistake) make(r *replica, in installation) error {
	changes, err := r.apply(in.with(m.Ref, m.to).eventFor(m.Ref))
	for _, c := range changes {
		if err == nil && c.Cur != nil && slices.Contains([]record.Kind{record.KindRoute, record.KindGateway,
			record.KindListenerSet}, c.Key.Kind) {
			err = errors.Join(m.reject(r, c), m.rollBack(r, c))
		}
	}
	return err
}

// reject pins the forms in which a record is served, one after the other, as the leader does.
func (m mistake) reject(r *replica, c assemble.Change) (err error) {
	for range m.rejections {
		form := ""
		for _, served := range r.state.Resources(edgeFleet) {
			form = max(form, served.Parts.All()[assemble.PartID(c.Key)])
		}
		if assemble.Rank(form) < 3 && strings.HasPrefix(form, c.Cur.Hash) { // claims have nothing to reject
			c.Pins = []assemble.Pin{{Form: form, Reason: "a fault"}}
			err = errors.Join(err, r.commit([]assemble.Change{c}))
		}
	}
	return err
}

func (m mistake) rollBack(r *replica, c assemble.Change) error {
	if !m.rolledBack || c.Key.Kind != record.KindRoute || c.Prev == nil || !strings.HasSuffix(m.Kind, "Route") {
		return nil
	}
	c.Rollback = &assemble.Rollback{Content: c.Prev, Replaces: record.ObjectIn(c.Cur.Payload).Version(), Reason: "back"}
	return r.commit([]assemble.Change{c})
}

// harm is a broken promise.
type harm struct {
	promise string
	request int
	detail  string
}

func (h *harm) Error() string {
	return fmt.Sprintf("%s: %v: %s", h.promise, requests[h.request], h.detail)
}

// judge holds the answers after a mistake to the promises. It also counts what it checked.
func (m mistake) judge(in installation, before, after []answer, n *checks) error {
	meant := meaningOf(in.with(m.Ref, m.to))
	for i, q := range requests {
		if by := after[i].by; by != "" && !meant.mayUse(by, q.URL.Hostname()) {
			return &harm{"a tenant takes a hostname", i, after[i].text}
		}
		if m.spares(q) {
			n.spared++
			if before[i] != after[i] {
				return &harm{"one tenant harms another", i, fmt.Sprintf("was %q, is %q", before[i].text, after[i].text)}
			}
			continue
		}
		// A version that is not served need not close what was open, and an invalid global one is not served.
		if before[i].open && (m.rejections > 0 || m.rolledBack || m.isGlobal()) {
			continue
		}
		switch why := meant.restriction(q); {
		case why != "" && after[i].open:
			return &harm{"a route opens", i, fmt.Sprintf("%q, in spite of %s", after[i].text, why)}
		case why != "" && before[i] != after[i]:
			n.closed++
		case after[i].open && !before[i].open:
			n.allowed[m.Kind+": "+m.what]++
		}
	}
	return nil
}

// spares reports whether a request is one of another tenant than the one who made the mistake.
func (m mistake) spares(q request) bool {
	return slices.Contains(tenants, m.Namespace) && slices.Contains(tenants, q.owner) && q.owner != m.Namespace
}

// checks counts requests, to show that the mistakes come near the promises.
type checks struct {
	spared  int            // of the other tenant
	closed  int            // restricted ones whose answer a mistake has changed, and that are refused
	allowed map[string]int // that were refused, and that the manifests no longer restrict; by edit
}

func newChecks() *checks { return &checks{allowed: map[string]int{}} }

// start returns a new replica of an installation, with its answers.
func start(in installation) (*replica, []answer, error) {
	r := newReplica()
	if _, err := r.apply(eventsOf(in.sorted()...)...); err != nil {
		return nil, nil, err
	}
	before, err := r.explain()
	return r, before, err
}

// try makes a mistake on a replica, and judges it.
func (m mistake) try(r *replica, in installation, before []answer, n *checks) error {
	if err := m.make(r, in); err != nil {
		return err
	}
	after, err := r.explain()
	if err != nil {
		return err
	}
	if err := m.judge(in, before, after, n); err != nil || m.Namespace != home || m.rejections > 0 {
		return err
	}
	return r.checkEntrance(in.with(m.Ref, m.to))
}

// checkEntrance holds the east-west Gateway, to which no client of this generator can connect, to a third promise: if a
// list of addresses that excludes the stranger says Programmed, the proxies get something else without the policies.
func (r *replica) checkEntrance(in installation) error {
	entrance := record.Key{Cluster: edge.Cluster, Namespace: home, Kind: record.KindGateway, Name: "entrance"}
	fleet := record.FleetName(entrance.Cluster, home, entrance.Name)
	served := func() (out []string) {
		for _, one := range r.state.Resources(fleet) {
			out = append(out, one.Name+" "+one.Version)
		}
		return out
	}
	var without, with []event.Event
	programmed := ""
	for _, p := range meaningOf(in).policies {
		if p.Namespace != home || p.Spec.Global != nil {
			continue
		}
		ref := event.Ref{Kind: record.AccessPolicy, Namespace: home, Name: p.Name}
		without, with = append(without, installation{}.eventFor(ref)), append(with, in.eventFor(ref))
		status, _ := r.state.PolicyStatus(record.Key{Cluster: edge.Cluster, Namespace: home, Kind: record.KindPolicy,
			Name: record.Join(ref.Kind, ref.Name)})
		if refuses(policyv1.AccessPolicySpec{Addresses: p.Spec.Addresses}, visit{address: stranger}) &&
			slices.ContainsFunc(status.Ancestors, func(a assemble.PolicyAncestor) bool {
				return a.Gateway == entrance && a.Enforcement != nil
			}) {
			programmed = p.Name
		}
	}
	before := served()
	if programmed == "" || len(before) == 0 || isClosed(r.state.Resources(fleet)) {
		return nil
	}
	_, err := r.apply(without...)
	if slices.Equal(before, served()) {
		err = fmt.Errorf("a policy has no effect: AccessPolicy %s says Programmed", programmed)
	}
	_, restored := r.apply(with...)
	return errors.Join(err, restored)
}

// isClosed reports whether a Gateway has no backend, and answers 500 because a listener's filter cannot run. A policy
// has nothing to add to that.
func isClosed(served []resource.Resource) bool {
	isCluster := func(r resource.Resource) bool { return r.Type == resource.Cluster }
	return !slices.ContainsFunc(served, isCluster) && slices.ContainsFunc(served, func(r resource.Resource) bool {
		return bytes.Contains(slices.Concat(r.Bytes...), []byte("fleetgate/filter-cannot-run"))
	})
}

// undo takes a mistake back, with its pins and its rollback.
func (m mistake) undo(r *replica, in installation) error {
	_, err := r.apply(in.eventFor(m.Ref))
	return err
}

// TestMeasureMistakes: whatever single edit is made in a working installation, no request reaches a backend that the
// manifests are still meant to restrict, and nothing changes for the other tenant. meaning_test.go says what they mean.
func TestMeasureMistakes(t *testing.T) {
	want := amount(300, 600, 100_000)
	if *mistakeCount > 0 {
		want = *mistakeCount
	}
	c := must(t, allCRDs)
	in := must(t, func() (installation, error) { return install(c, 9000) })
	checkInstallation(t, in)
	e, all := newEditor(c, in), newChecks()
	var next, made, unreadable atomic.Int64
	var mu sync.Mutex // guards all
	var wg sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		wg.Go(func() {
			n := newChecks()
			r, before, err := start(in)
			for err == nil && !t.Failed() && made.Load() < int64(want) {
				seed := *firstMistake + uint64(next.Add(1)-1)
				m := e.mistake(seed)
				if m.unreadable() { // it never comes as far as the compiler: see TestMeasureRealMistakes
					unreadable.Add(1)
					continue
				}
				if err = m.try(r, in, before, n); err != nil {
					err = fmt.Errorf("-mistakes.first %d: %v\n%w\n%s", seed, m, err, e.shrink(m, err))
				} else {
					err = m.undo(r, in)
				}
				made.Add(1)
			}
			if after, _ := r.explain(); err != nil || !slices.Equal(before, after) {
				t.Errorf("%v\n(or else the answers differ after all mistakes were taken back)", err)
			}
			mu.Lock()
			defer mu.Unlock()
			all.add(n)
		})
	}
	wg.Wait()
	all.report(t, int(made.Load()), int(unreadable.Load()))
}

func (n *checks) add(more *checks) {
	n.spared, n.closed = n.spared+more.spared, n.closed+more.closed
	for what, count := range more.allowed {
		n.allowed[what] += count
	}
}

func (n *checks) report(t *testing.T, made, unreadable int) {
	allowed := 0
	for _, what := range slices.Sorted(maps.Keys(n.allowed)) {
		allowed += n.allowed[what]
		t.Logf("no longer restricted: %6d requests: %s", n.allowed[what], what)
	}
	if !t.Failed() && made >= 300 && (n.closed < made/5 || n.spared < made) {
		t.Errorf("%d mistakes touched only %d restricted requests, and %d of another tenant", made, n.closed, n.spared)
	}
	t.Logf("| %-34s | %d edits (and %d that cannot be decoded): %d restricted requests answered otherwise and still "+
		"refused, %d no longer restricted, %d of the other tenant unchanged |", "mistakes through explain", made, unreadable,
		n.closed, allowed, n.spared)
}

// checkInstallation checks that the installation works: exactly those requests are refused that it restricts.
func checkInstallation(t *testing.T, in installation) {
	t.Helper()
	_, answers, err := start(in)
	if err != nil {
		t.Fatal(err)
	}
	meant := meaningOf(in)
	for i, q := range requests {
		if why := meant.restriction(q); answers[i].open != (why == "") && !strings.Contains(answers[i].text, "redirects") {
			t.Fatalf("without a mistake, %v is restricted by %q, and gets %q", q, why, answers[i].text)
		}
	}
}

// shrink returns the smallest manifests that it finds with which a mistake does the same harm.
func (e *editor) shrink(m mistake, cause error) string {
	want, _ := errors.AsType[*harm](cause)
	harms := func(in installation) bool {
		r, before, err := start(in)
		if err != nil {
			return false
		}
		err = m.try(r, in, before, newChecks())
		got, _ := errors.AsType[*harm](err)
		return err != nil && (want == nil || got != nil && got.promise == want.promise && got.request == want.request)
	}
	in := e.in
	if !harms(in) {
		return "It does no harm on a new replica, so earlier mistakes have left something behind."
	}
	for range 2 {
		for _, o := range slices.Backward(in.sorted()) {
			if smaller := in.with(o.Ref, nil); harms(smaller) {
				in = smaller
				continue
			}
			e.reduce(o, func(less *manifest) bool {
				ok := harms(in.with(o.Ref, less))
				if ok {
					in = in.with(o.Ref, less)
				}
				return ok
			})
		}
		e.reduce(m.to, func(less *manifest) bool {
			was := m.to
			m.to = less
			if !harms(in) {
				m.to = was
			}
			return m.to == less
		})
	}
	if m.to == nil {
		return in.String() + "--- # then " + m.Ref.String() + " is deleted"
	}
	return in.String() + "--- # then this is applied\n" + toYAML(m.to.fields)
}

// reduce removes the fields and list items of an object for which accept agrees.
func (e *editor) reduce(m *manifest, accept func(*manifest) bool) {
	if m == nil || e.crds[m.Kind] == nil {
		return
	}
	d := e.crds[m.Kind]
	for i := len(d.places(m.copy())) - 1; i >= 0; i-- { // a place follows those below it
		fields := m.copy()
		places := d.places(fields)
		if i >= len(places) || places[i].value == nil || places[i].remove == nil {
			continue
		}
		places[i].remove()
		if less, err := e.crds.store(fields); err == nil && less.object != nil && less.text != m.text && accept(less) {
			m = less
		}
	}
}
