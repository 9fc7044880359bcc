// Package survey answers the questions of the console: what is wrong in the fleet, who serves a hostname, and how a
// Gateway or a route leads to pods. Every answer has a bounded size.
//
// Each replica keeps the findings about the objects that it serves, and computes only the findings that a change
// reaches. What readers derive from all findings is kept until a finding changes. So the overview costs the same with a
// thousand routes as with a hundred thousand, and needs no leader.
package survey

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Source is what a Survey reads of its replica.
type Source struct {
	State func() *assemble.State
	// View returns the leader's view, or else that of this replica with a notice.
	View func(context.Context, api.Query) (api.View, error)
	// Record returns a record of the store, nil = there is none.
	Record func(record.Key) (*store.Record, error)
	// Due returns the index that a fleet must have acknowledged for everything up to an index to be live.
	Due func(fleet string, index uint64) uint64
	// Open decrypts a Secret.
	Open func(sealed, additional []byte) ([]byte, error)
	// Leads reports whether this replica leads, and Writes whether it writes to any member cluster.
	Leads, Writes func() bool
	// Cluster returns the source that takes the events of a member cluster, nil = another replica sends them.
	Cluster func(name string) member.Source
	Log     *slog.Logger
}

// Survey keeps the findings of one replica. Source must be set before any method but Observe is called.
type Survey struct {
	Source

	mu      sync.Mutex // guards changed, and is held only briefly: Observe is on the path of every change
	changed map[record.Key]struct{}

	examining sync.Mutex // guards the fields below
	state     *assemble.State
	troubles  map[record.Key]*trouble
	empty     map[record.Key]struct{} // backends without a ready endpoint
	idle      map[record.Key]idleOf   // by route; only for those with a backend that fails
	listening map[record.Key]listening
	suspect   map[record.Key][]api.Finding   // the findings of listening that no condition shows, nil = not worded yet
	invalid   map[record.Key]struct{}        // the Gateways in listening whose conditions show an error
	hostsOf   map[record.Key][]problems.Host // by route
	hosts     hostCounts                     // of all routes
	omitted   hostCounts                     // the hosts that the certificates in listening leave out
	due       time.Time                      // when the finding about a certificate changes next, zero = never
	since     time.Time                      // when the finding about a certificate changed last
	revision  uint64                         // counts the changes of the findings that no condition shows
	complete  bool                           // a view of the leader or of an edge replica had nothing left to examine

	conditions uint64 // counts the changes of troubles
	examined   uint64 // counts the examined records and the rebuilt states

	backends emptyBackends

	// These fields keep what readers derive from the findings.
	ranking       *ranking // of the last overview, nil = there was none
	failureList   singleMemo[[]*trouble]
	troubleList   singleMemo[[]*trouble]
	viewFailures  memo[bool, page] // by whether the view is that of an edge replica
	policyFailure singleMemo[map[api.Ref]*api.Finding]
	// A memo has its own lock, so the next two are used without examining. Their values take long to compute.
	outlines memo[record.Key, outline] // by Gateway
	hits     memo[string, first[hit]]  // by the text of a search

	failing map[record.Key]*trouble                // by route: a rule that fails, although no condition says so
	servers map[record.Key][]problems.Server       // those that the policies and filters of an object ask
	asking  map[record.Key]map[record.Key]struct{} // by authorization server: those objects
}

// Observe notes what a change of the state may have affected.
func (s *Survey) Observe(d assemble.Delta) {
	s.mark(d.Status)
	s.mark(d.Backends)
}

func (s *Survey) mark(keys []record.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changed == nil {
		s.changed = map[record.Key]struct{}{}
	}
	for _, k := range keys {
		s.changed[k] = struct{}{}
	}
}

// batch is the number of records that are examined at once, which takes some milliseconds.
const batch = 1000

// take removes a batch of changed records, and returns it with the number of those that are left.
func (s *Survey) take() (keys []record.Key, left int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.changed {
		if len(keys) == batch {
			break
		}
		keys = append(keys, k)
		delete(s.changed, k)
	}
	left = len(s.changed)
	if left == 0 {
		s.changed = nil // a map keeps its size
	}
	return keys, left
}

// Run examines changed records in the background, with at most a fifth of a core, and sends events, until ctx is
// done.
func (s *Survey) Run(ctx context.Context) error {
	events, announced := &announcer{}, time.Now()
	for pause := time.Second; loop.Pause(ctx, group.Tick(pause)); {
		began := time.Now()
		pause = time.Second
		if s.examineBatch() > 0 {
			pause = min(pause, 4*time.Since(began))
		} else if began.Sub(announced) >= announceEvery {
			announced = began
			s.announce(events)
		}
	}
	return nil
}

func (s *Survey) examineBatch() (left int) {
	s.examining.Lock()
	defer s.examining.Unlock()
	return s.examine()
}

// update applies the time and the examined records to the findings. It returns a version that changes whenever a
// finding does. The caller holds s.examining, and has read now after its last call of examine.
func (s *Survey) update(now time.Time) (version uint64) {
	s.passTime(now)
	s.updateBackends()
	return s.revision + s.conditions
}

// guarded returns what find returns for a record. If find panics, that is the trouble of its object.
func (s *Survey) guarded(k record.Key, find func() *trouble) (t *trouble) {
	if err := contain.Call(s.Log, "examining it", func() error { t = find(); return nil }); err != nil {
		return &trouble{key: k, Finding: api.Finding{Severity: api.SeverityError, Subject: refOf(k),
			Reason: "InternalError", Message: err.Error()}}
	}
	return t
}

// first collects the n smallest of many values.
type first[T any] struct {
	n       int
	compare func(a, b T) int
	values  []T // sorted
	more    int // how many others there were
}

func (f *first[T]) add(v T) {
	if len(f.values) == f.n {
		f.more++
		if f.compare(v, f.values[f.n-1]) >= 0 {
			return
		}
		f.values = f.values[:f.n-1]
	}
	i, _ := slices.BinarySearchFunc(f.values, v, f.compare)
	f.values = slices.Insert(f.values, i, v)
}

// head returns the first n values of a list, never nil, and the number of the others.
func head[T any](all []T, n int) (some []T, more int) {
	n = min(n, len(all))
	return append([]T{}, all[:n]...), len(all) - n
}

// clip shortens a text that contains what users wrote.
func clip(text string) string {
	const longest = 600
	if len(text) <= longest {
		return text
	}
	return strings.ToValidUTF8(text[:longest], "") + "…"
}

func refOf(k record.Key) api.Ref {
	kind, namespace, name := translate.ObjectOf(k)
	return api.Ref{Cluster: k.Cluster, Kind: kind, Namespace: namespace, Name: name}
}

// keyOf returns the record of a Gateway, a ListenerSet or a route.
func keyOf(r api.Ref) record.Key {
	k := record.Key{Cluster: r.Cluster, Namespace: r.Namespace, Kind: record.KindGateway, Name: r.Name}
	if r.Kind == "ListenerSet" {
		k.Kind = record.KindListenerSet
	} else if r.Kind != "Gateway" {
		k.Kind, k.Name = record.KindRoute, record.Join(r.Kind, r.Name)
	}
	return k
}

func fleetOf(gateway record.Key) string {
	return record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)
}

func gatewayOf(fleet string) record.Key {
	k := record.Key{Kind: record.KindGateway}
	k.Cluster, k.Namespace, k.Name = record.SplitName(fleet)
	return k
}

func nameOf(k record.Key) string { return k.Namespace + "/" + k.Name }
