package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/util/flowcontrol"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Source delivers the objects of one API server as a stream of events. It implements member.Source, and all interfaces
// of package member that a Source may have in addition.
type Source struct {
	name    string
	connect *rest.Config
	log     *slog.Logger
	scope   atomic.Pointer[scope.Scope] // changes only between two runs
	api     *api
	hold    func(context.Context) (bool, error)
	only    []string // names of the kinds to follow, nil = all
	writes  flowcontrol.RateLimiter
	inbox   *inbox
	budget  *kubeclient.Budget
	nudge   chan struct{} // triggers discovery
	hearing hearing

	identified chan struct{} // closed when uid is set

	// Only the loop uses these. They outlast a Run, as its events do.
	unknown    map[*kind]bool           // kinds that were reported as unknown
	answered   map[member.Ref]bool      // requested objects that were delivered, or reported as absent
	postponed  []member.Event           // not delivered by the last Run
	doubts     map[member.Ref]time.Time // see Doubts
	marks      record.Marks             // the watch positions of the delivered events
	accessLost bool                     // the CRD of AccessPolicies was missing, and they have not been listed since

	mu       sync.Mutex // guards the fields below; only the loop writes versions, missing, hidden and synced
	uid      types.UID  // the cluster's UID; once set, only SetUID changes it
	kept     map[*kind]*kept
	versions map[*kind]string // API version in which each kind is followed
	missing  map[*kind]bool   // kinds that discovery did not find
	hidden   map[string]bool  // namespaces whose AccessPolicies cannot be listed, "" = all
	synced   bool
	// classesSkipped means that the Source has synced without the GatewayClasses, although they are served.
	classesSkipped bool
	requests
	expected    map[*kind]map[key]bool   // see Expect; removed by the first list of their kind
	problems    map[string]failure       // what failed -> explanation
	ownStatuses map[member.Ref]ownStatus // not written, because the cluster is read-only
	unreadable  map[member.Ref]string    // why objects have stand-ins; only the loop writes it
	relistings  []*relisting             // calls of Relist that may still wait
	recorder    events.EventRecorder     // nil = not running

	classes map[*member.Compact]*gatewayv1.GatewayClass // decoded for Holding, which every heartbeat calls
}

var (
	_ member.Source         = (*Source)(nil)
	_ member.Prover         = (*Source)(nil)
	_ member.Marking        = (*Source)(nil)
	_ member.OnDemandSource = (*Source)(nil)
	_ member.Requester      = (*Source)(nil)
	_ member.DeletionHolder = (*Source)(nil)
	_ member.Finalizing     = (*Source)(nil)
	_ member.Notifier       = (*Source)(nil)
)

// New returns a Source that does not connect before Run. The Source calls hold before it adds a finalizer to an object.
// hold returns false if Fleetgate may no longer add finalizers, because it is being uninstalled. A nil hold always
// allows them.
func New(c kubeclient.Cluster, hold func(context.Context) (bool, error)) (*Source, error) {
	if c.Name == "" || c.Connect == nil {
		return nil, errors.New("a cluster needs a name and a connection: set Cluster.Name and Cluster.Connect")
	}
	connect := kubeclient.Prepare(c.Connect, c.Replica)
	a, err := newAPI(connect)
	if err != nil {
		return nil, fmt.Errorf("member cluster %s: %w; correct its kubeconfig", c.Name, err)
	}
	s := &Source{
		name: c.Name, connect: connect, hold: hold, log: c.Log(), api: a, inbox: newInbox(),
		nudge: make(chan struct{}, 1), identified: make(chan struct{}),
		hearing:  hearing{asked: make(chan struct{}, 1), changed: make(chan struct{})},
		budget:   kubeclient.NewBudget(c.MaxObjects, c.MaxBytes),
		writes:   flowcontrol.NewTokenBucketRateLimiter(writesPerSecond, writesAtOnce),
		requests: newRequests(),
	}
	s.scope.Store(&c.Scope)
	s.Forget()
	if c.UID != "" {
		return s, s.recognize(c.UID)
	}
	return s, nil
}

// Forget drops all that the Source has read, except which cluster it belongs to. The next Run delivers all objects, as
// the first one did. It must not be called during a Run.
func (s *Source) Forget() {
	s.inbox.take()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, old := range s.kept {
		for id := range old.objects {
			old.drop(id)
		}
	}
	s.kept = map[*kind]*kept{}
	for _, k := range kinds {
		s.kept[k] = newKept(s.budget)
	}
	s.unknown, s.answered, s.postponed, s.accessLost = map[*kind]bool{}, map[member.Ref]bool{}, nil, false
	s.versions, s.missing, s.hidden, s.synced = map[*kind]string{}, map[*kind]bool{}, map[string]bool{}, false
	s.expected, s.problems, s.marks, s.doubts = nil, map[string]failure{}, nil, nil
	s.ownStatuses, s.unreadable = map[member.Ref]ownStatus{}, map[member.Ref]string{}
}

// Only restricts the kinds that the Source follows. It must be called before Run.
func (s *Source) Only(kinds ...string) { s.only = kinds }

// Name implements member.Source.
func (s *Source) Name() string { return s.name }

// Problems implements member.Source. It returns what prevents this Source from reading the cluster, and the kinds whose
// objects are kept although the cluster no longer serves them.
func (s *Source) Problems() []member.Problem {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.notedProblems(), s.kindProblems(), s.unreadableProblems())
}

// notedProblems returns the operations that fail. An API server that accepts no connection is one problem, and the
// first. The caller holds mu.
func (s *Source) notedProblems() []member.Problem {
	var out []member.Problem
	for _, whole := range []string{noteCluster, noteDiscovery, noteWatches} {
		if f := s.problems[whole]; f.undialed {
			out = append(out, member.Problem{File: "cluster " + s.name, Object: whole, Message: f.message})
			break
		}
	}
	subjects := map[string][]string{}
	for what, f := range s.problems {
		// Without a connection, all other requests fail too, each in its own words.
		if out == nil || !f.ofConnection {
			subjects[f.message] = append(subjects[f.message], what)
		}
	}
	for _, message := range slices.Sorted(maps.Keys(subjects)) {
		out = append(out, member.Problem{File: "cluster " + s.name,
			Object: strings.Join(slices.Sorted(slices.Values(subjects[message])), ", "), Message: message})
	}
	return out
}

// failure is why an operation fails. The zero value means that it works.
type failure struct {
	message      string // ends with the remedy
	ofConnection bool   // the cause may be that the API server cannot be reached
	undialed     bool   // the API server accepts no connection
}

// failedToDial reports whether an error is that of the dialer. It reads the text of package net, because client-go
// does not wrap all errors.
func failedToDial(err error) bool { return strings.Contains(err.Error(), "dial tcp") }

// cacheInitializes reports whether an API server refuses a request until its watch cache is filled. Only its text tells
// that from other answers with the status 429.
func cacheInitializes(err error) bool {
	return apierrors.IsTooManyRequests(err) && strings.Contains(err.Error(), "initializing")
}

// Connected implements member.Prover. It reports whether the API server answers, belongs to the known cluster, and
// keeps its watches current.
func (s *Source) Connected() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	var none failure
	return s.problems[noteCluster] == none && s.problems[noteDiscovery] == none && s.problems[noteWatches] == none
}

// kindProblems returns the kinds that the cluster does not serve although it should. The caller holds mu.
func (s *Source) kindProblems() []member.Problem {
	var out []member.Problem
	if gateways := kindOf("Gateway"); s.missing[gateways] && len(s.kept[gateways].objects) == 0 {
		out = append(out, member.Problem{File: "cluster " + s.name, Object: gateways.name,
			Message: "the cluster does not serve the Gateway API. " +
				"Install its CRDs; no restart is needed"})
	}
	if len(s.hidden) > 0 {
		out = append(out, member.Problem{File: "cluster " + s.name, Object: access.name, Message: hiddenProblem})
	}
	for _, k := range kinds {
		report := func(message string) {
			out = append(out, member.Problem{File: "cluster " + s.name, Object: k.name, Message: message})
		}
		if n := len(s.lostWithKind(k)); n > 0 {
			report(fmt.Sprintf("the cluster no longer serves %s in %s: its %d objects are kept. "+
				"Install the CRD again", k.definition(), strings.Join(k.versions, ", "), n))
		}
	}
	return out
}

// Subjects of notes about the whole API server.
const (
	noteCluster   = "the cluster"
	noteDiscovery = "discovery"
	noteWatches   = "watches"
)

// noteGroups is the subject of the note that discovery fails for only some API groups.
const noteGroups = "discovery of some kinds"

// note records the outcome of an operation, and logs when it changes.
func (s *Source) note(what string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		if _, had := s.problems[what]; had {
			delete(s.problems, what)
			s.log.Info("works again", "what", what)
		}
		return
	}
	problem := explain(err)
	if s.problems[what] != problem {
		s.problems[what] = problem
		level := slog.LevelWarn
		if errors.Is(err, kubeclient.ErrUnusable) {
			level = slog.LevelError // an operator has to correct it
		}
		s.log.Log(context.Background(), level, "cannot read the member cluster; its last known objects are kept",
			"what", what, "problem", problem.message)
	}
}

// explain returns the failure that an error stands for.
func explain(err error) failure {
	if at := (*url.Error)(nil); errors.As(err, &at) {
		err = at.Err // without the URL, so that requests that fail alike are one problem
	}
	remedy, ofConnection := "", false
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return failure{ofConnection: true, message: "the API server does not answer in time. The last known objects " +
			"are kept. Check whether it is overloaded, and whether it can be reached from here"}
	case errors.Is(err, kubeclient.ErrSilent):
		remedy = "Check whether a proxy or load balancer in front of its API server buffers streamed responses"
	case errors.Is(err, errLagging):
		remedy, ofConnection = "Check the way from this replica to the API server, and from that to its etcd", true
	case errors.Is(err, errNoList):
		remedy = "Check its log, and the conversion webhook of the kind, if it has one"
	case errors.Is(err, kubeclient.ErrUnusable):
		remedy = "A correction takes effect without a restart"
	case errors.Is(err, kubeclient.ErrFull):
		remedy = "Delete unused objects there, or raise the limit"
	case apierrors.IsForbidden(err):
		remedy = "Grant Fleetgate's service account the permissions in deploy/rbac.yaml: fleetgate cluster check " +
			"lists them, and fleetgate cluster upgrade grants them"
	case apierrors.IsUnauthorized(err):
		remedy = "Give this cluster's kubeconfig a valid token or certificate"
	case apierrors.IsNotFound(err):
		remedy = "Install the CRD again"
	case cacheInitializes(err):
		remedy = "That is usual for a moment after a CRD or an API server has started. If it lasts, see the API " +
			"server's log: it may be unable to read an object of this kind"
	case apierrors.IsTooManyRequests(err):
		remedy = "Apply deploy/flowschema.yaml, or give the API server more capacity"
	default:
		remedy, ofConnection = "Check that its API server is running, and can be reached from here", true
	}
	return failure{ofConnection: ofConnection, undialed: failedToDial(err),
		message: fmt.Sprintf("%v. The last known objects are kept. %s", kubeclient.SanitizeError(err), remedy)}
}
