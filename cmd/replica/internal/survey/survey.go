// Package survey computes the diagnostics that the console shows: the current findings (errors and warnings about
// objects), the objects that serve a hostname, and the path from a Gateway or a route to its pods. Every result has a
// bounded size.
//
// Each replica keeps the findings about the objects that it serves, and recomputes only the findings that a change
// affects. Results that are derived from all findings are cached until a finding changes. The console's overview
// therefore costs the same with a thousand routes as with a hundred thousand, and needs no leader.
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
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Source gives a Survey access to its replica.
type Source struct {
	State func() *assemble.State
	// View returns the leader's view. If that is unavailable, it returns this replica's view with a notice.
	View func(context.Context, api.Query) (api.View, error)
	// Record returns a record from the store, or nil if it does not exist.
	Record func(record.Key) (*store.Record, error)
	// RequiredIndex returns the index that the proxies of a fleet must have ACKed in order to have every change up to
	// the given index that affects them.
	RequiredIndex func(fleet string, index uint64) uint64
	// Decrypt decrypts a Secret.
	Decrypt func(sealed, additional []byte) ([]byte, error)
	// Leads reports whether this replica is the Raft leader. WritesAnyCluster reports whether this replica writes to
	// any member cluster.
	Leads, WritesAnyCluster func() bool
	// WrittenCluster returns the connection through which this replica sends Kubernetes events to a member cluster. It
	// returns nil if another replica sends that cluster's events.
	WrittenCluster func(name string) member.Source
	// DNSRefusal is dns.Publisher.Refusal. It may be nil.
	DNSRefusal func(route record.Key) (reason, message string)
	// Observed returns what the agents of a fleet report, which only the leader knows. It may be nil.
	Observed func(fleet string) hostnames.Observed
	Log      *slog.Logger
}

// Survey maintains the findings of one replica. Source must be set before any method but Observe is called.
type Survey struct {
	Source

	mu             sync.Mutex // guards the next field; held only briefly, since Observe runs for every change
	unexaminedKeys map[record.Key]struct{}

	examineMu               sync.Mutex // guards the fields below
	state                   *assemble.State
	statusFindings          map[record.Key]*finding
	emptyBackendRecords     map[record.Key]struct{} // backends without a ready endpoint
	globalRules             map[record.Key]string   // by Gateway: see hostnames.GlobalRules
	listenerOwners          map[record.Key]listenerOwner
	findingsByListenerOwner map[record.Key][]api.Finding   // findings that no condition shows; nil until computed
	invalidGatewayKeys      map[record.Key]struct{}        // Gateways whose conditions show an error
	routeHosts              map[record.Key][]problems.Host // by route
	routeCountsOfHosts      routeCountsByHost              // the hosts of all routes
	hostsWithoutCert        routeCountsByHost              // the hosts that no certificate covers
	nextCertChange          time.Time                      // when a certificate finding next changes; zero if never
	lastCertChange          time.Time                      // when a certificate finding last changed
	revision                uint64                         // counts changes of findings that no condition shows
	// initialBacklogExamined is set once a view has found that all records are examined. Only a view on the leader, or
	// on an edge replica that is ready, can set it.
	initialBacklogExamined bool

	statusRevision uint64 // counts the changes of statusFindings
	examinedCount  uint64 // grows with each examined route, Gateway or ListenerSet, and each new state

	backends          emptyBackendFindings
	tracingCollectors map[record.Key]api.Ref // the tracing collector of each Gateway

	// These fields cache results that are derived from the findings.
	ranking          *findingRanking // from the last overview; nil before the first
	failureList      singleMemo[[]*finding]
	findingList      singleMemo[[]*finding]
	viewFailures     memo[bool, findingPage] // keyed by whether the view is for an edge replica
	findingCounts    singleMemo[map[findingMetricLabels]int]
	policyFailureMap singleMemo[map[api.Ref]*api.Finding]
	// The values of the next four memos are slow to compute, so they are computed without holding examineMu. Each memo
	// has its own lock.
	graphOutlines  memo[record.Key, graphOutline] // by Gateway
	searchHits     memo[string, topN[searchHit]]  // by the text of a search
	hostnameList   singleMemo[[]hostview.Summary]
	coveringRoutes memo[string, map[string][]record.Key] // by hostname

	ruleFailures    map[record.Key]*finding                // by route: failing rules that no condition shows
	authServers     map[record.Key][]problems.AuthServer   // by object: the servers that its auth checks call
	authServerUsers map[record.Key]map[record.Key]struct{} // by authorization server: the objects that call it
}

// Observe marks the records that a change of the state may have affected, so that they are examined later.
func (s *Survey) Observe(d assemble.Delta) {
	s.markUnexamined(d.Status)
	s.markUnexamined(d.Backends)
}

func (s *Survey) markUnexamined(keys []record.Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unexaminedKeys == nil {
		s.unexaminedKeys = map[record.Key]struct{}{}
	}
	for _, k := range keys {
		s.unexaminedKeys[k] = struct{}{}
	}
}

// examineBatchSize is the number of records that are examined at once. A batch takes a few milliseconds.
const examineBatchSize = 1000

// takeUnexaminedBatch removes up to examineBatchSize keys from the set of unexamined records. It returns them, and the
// number of keys that remain.
func (s *Survey) takeUnexaminedBatch() (keys []record.Key, left int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for k := range s.unexaminedKeys {
		if len(keys) == examineBatchSize {
			break
		}
		keys = append(keys, k)
		delete(s.unexaminedKeys, k)
	}
	left = len(s.unexaminedKeys)
	if left == 0 {
		s.unexaminedKeys = nil // Maps never shrink, so drop this one.
	}
	return keys, left
}

// Run examines changed records in the background and sends events, until ctx is done. It uses at most a fifth of a
// core.
func (s *Survey) Run(ctx context.Context) error {
	events, announced := &eventSender{}, time.Now()
	for pause := time.Second; loop.Pause(ctx, group.Tick(pause)); {
		began := time.Now()
		pause = time.Second
		if s.examineBatch() > 0 {
			pause = min(pause, 4*time.Since(began))
		} else if began.Sub(announced) >= eventRoundInterval {
			announced = began
			s.sendEvents(events)
		}
	}
	return nil
}

func (s *Survey) examineBatch() (left int) {
	s.examineMu.Lock()
	defer s.examineMu.Unlock()
	return s.examine()
}

// updateFindings updates the findings for the current time and the examined records. It returns a version that changes
// whenever a finding changes. The caller holds s.examineMu, and must read the clock for the argument after its last
// call of s.examine.
func (s *Survey) updateFindings(now time.Time) (version uint64) {
	s.recheckCertificateValidity(now)
	s.recomputeStaleBackendFindings()
	return s.revision + s.statusRevision
}

// computeFindingRecovering calls the given function, which computes the finding about one record, and returns the
// result. If the function panics, computeFindingRecovering returns an InternalError finding about the record's object.
func (s *Survey) computeFindingRecovering(k record.Key, find func() *finding) (t *finding) {
	if err := contain.Call(s.Log, "examining it", func() error { t = find(); return nil }); err != nil {
		return &finding{key: k, Finding: api.Finding{Severity: api.SeverityError, Subject: refOf(k),
			Reason: "InternalError", Message: err.Error()}}
	}
	return t
}

// topN collects the n smallest of many values.
type topN[T any] struct {
	n            int
	compare      func(a, b T) int
	values       []T // sorted
	omittedCount int // the number of values that did not fit
}

func (f *topN[T]) add(v T) {
	if len(f.values) == f.n {
		f.omittedCount++
		if f.compare(v, f.values[f.n-1]) >= 0 {
			return
		}
		f.values = f.values[:f.n-1]
	}
	i, _ := slices.BinarySearchFunc(f.values, v, f.compare)
	f.values = slices.Insert(f.values, i, v)
}

// truncateList returns a non-nil copy of the first n values of a list, and the number of values that were left out.
func truncateList[T any](all []T, n int) (some []T, more int) {
	n = min(n, len(all))
	return append([]T{}, all[:n]...), len(all) - n
}

// truncateText limits the length of a text that contains user input.
func truncateText(text string) string {
	const maxTextBytes = 600
	if len(text) <= maxTextBytes {
		return text
	}
	return strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
}

func refOf(k record.Key) api.Ref {
	kind, namespace, name := translate.ObjectOf(k)
	return api.Ref{Cluster: k.Cluster, Kind: kind, Namespace: namespace, Name: name}
}

// keyOf returns the record key of a Gateway, a ListenerSet or a route.
func keyOf(r api.Ref) record.Key {
	k := record.Key{Cluster: r.Cluster, Namespace: r.Namespace, Kind: record.KindGateway, Name: r.Name}
	if r.Kind == "ListenerSet" {
		k.Kind = record.KindListenerSet
	} else if r.Kind != "Gateway" {
		k.Kind, k.Name = record.KindRoute, record.Join(r.Kind, r.Name)
	}
	return k
}

func fleetNameOf(gateway record.Key) string {
	return record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)
}

func gatewayKeyOf(fleet string) record.Key {
	k := record.Key{Kind: record.KindGateway}
	k.Cluster, k.Namespace, k.Name = record.SplitName(fleet)
	return k
}

func namespacedName(k record.Key) string { return k.Namespace + "/" + k.Name }
