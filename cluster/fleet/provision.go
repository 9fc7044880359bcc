package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/cluster/workqueue"
)

// Cluster is the provisioner's interface to a member cluster.
type Cluster interface {
	// Follow maintains a view of all provisioned objects and their pods until ctx ends. It returns when the view is
	// complete. Afterwards it calls changed for each Gateway whose objects changed.
	Follow(ctx context.Context, changed func(namespace, gateway string)) (View, error)
	// Apply applies an object. create means that the object is not in the view. If it exists nevertheless and Fleetgate
	// did not create it, Apply must not change it.
	Apply(ctx context.Context, o Object, create bool) error
	Delete(ctx context.Context, o Object) error
}

// View holds the live objects.
type View interface {
	// Of returns the objects of a Gateway, with its pods and the events about them that can be read.
	Of(namespace, gateway string) []Object
	// Gateways returns the Gateways that have objects.
	Gateways() [][2]string
}

// Decision determines what happens to a fleet.
type Decision int

// Decisions. Missing information never changes a fleet.
const (
	Keep    Decision = iota // leave it as it is: the parameters are invalid
	Run                     // as the Gateway specifies
	Remove                  // delete it: the Gateway now belongs to another controller
	Forget                  // the Gateway was deleted, and its fleet is garbage-collected
	Unknown                 // not known yet: leave it as it is, and ask again
	// Restrict is like Keep, but the Gateway has its last valid parameters. Their source ranges apply, and the fleet
	// loses the node ports, host ports and service account that they do not name.
	Restrict
)

// undecided is the Attempt.Part under which an Unknown decision is retried. It has its own backoff, so that changes of
// the fleet do not wait for it.
const undecided = "decision"

var errUndecided = errors.New("it is not known yet whether this Gateway needs a fleet")

// Config configures a Provisioner for one member cluster.
type Config struct {
	Cluster Cluster
	Install Install
	// Rollout decides when fleets get a new release of the installation; nil = at once.
	Rollout Rollout
	// Decide returns the desired state of a Gateway's fleet. If the Gateway belongs to another controller, only its
	// class is needed.
	Decide func(namespace, name string) (Gateway, Decision)
	// All returns the Gateways that need a fleet, or for which the group has a state.
	All func() [][2]string
	// PublishState sends a state to the group; nil means that there is no fleet. PublishedState returns the state that the
	// group has.
	PublishState   func(ctx context.Context, namespace, gateway string, r *State) error
	PublishedState func(namespace, gateway string) *State
	// LastCrash says how the Envoy of the pod with a UID has last ended, "" = it has never crashed. It may be nil.
	LastCrash func(namespace, gateway, uid string) string
	// LocalByDefault reports whether new fleets get externalTrafficPolicy Local. Nil means that they do not.
	LocalByDefault func() bool
	Log            *slog.Logger
}

// Provisioner reconciles the fleets of one member cluster. It runs only on that cluster's writer.
type Provisioner struct {
	Config
	*workqueue.Queue
	rechecks *workqueue.Queue
	decided  sync.Map // workqueue.ID -> Gateway: as of the last reconciliation
	rendered sync.Map // workqueue.ID -> rendering
	applied  sync.Map // workqueue.ID -> map[write]bool: the writes of the last pass
	failed   sync.Map // workqueue.ID -> error: why the last pass could not render or apply the fleet

	view atomic.Pointer[View] // nil = not complete yet
	turn atomic.Pointer[Turn]
}

// rendering caches the last result of Render for a Gateway.
type rendering struct {
	gateway Gateway
	mark    mark
	objects []Object
}

// write is the application of an object to one version of the live object. If that version is still the live one
// afterwards, a mutating policy has undone the write, or the view lags. In both cases repeating it is useless.
type write struct{ id, hash, version string }

// NewProvisioner returns a provisioner that is idle until Run.
func NewProvisioner(c Config) *Provisioner {
	p := &Provisioner{Config: c, Queue: workqueue.NewQueue(), rechecks: workqueue.NewQueue()}
	p.Grant(Turn{})
	return p
}

// Run provisions until ctx ends.
func (p *Provisioner) Run(ctx context.Context) error {
	view, err := p.Cluster.Follow(ctx, p.Add)
	if err != nil {
		return err
	}
	if p.view.Store(&view); p.Rollout != nil {
		p.Rollout.Replan() // so that new fleets start with the right release
	}
	for _, g := range append(p.All(), view.Gateways()...) {
		p.Add(g[0], g[1])
	}
	var rechecking sync.WaitGroup
	defer rechecking.Wait()
	rechecking.Go(func() { p.rechecks.Work(ctx, p.recheck) })
	p.Work(ctx, func(id workqueue.ID) { p.reconcile(ctx, view, id) })
	return nil
}

// reconcile reconciles one fleet and reports its state.
func (p *Provisioner) reconcile(ctx context.Context, view View, id [2]string) {
	have := view.Of(id[0], id[1])
	g, decision := p.decide(id)
	var m mark
	if decision == Run {
		if m = p.mark(g, have); m.Revision > len(revisions) { // only a later version can render it
			decision = Keep
		}
	}
	switch decision {
	case Unknown:
		p.Record(workqueue.Attempt{Of: id, Part: undecided}, errUndecided)
		if published := p.PublishedState(id[0], id[1]); published != nil { // pods still change
			state := *published
			state.Proxies = proxies(have)
			p.publish(ctx, id, &state)
		}
	case Restrict:
		if err := p.restrict(ctx, g, have, have); ctx.Err() == nil {
			p.recordAttempt(workqueue.Attempt{Of: id}, err)
		}
		fallthrough
	case Keep:
		p.Record(workqueue.Attempt{Of: id, Part: undecided}, nil)
		p.publish(ctx, id, keptState(g, have, p.PublishedState(id[0], id[1])))
	case Forget:
		p.dropCaches(id)
		p.recordAttempt(workqueue.Attempt{Of: id}, nil)
		p.publish(ctx, id, nil)
	case Remove:
		p.dropCaches(id)
		// Objects with the Gateway's new class belong to its new controller, which may be another Fleetgate.
		ours := slices.DeleteFunc(slices.Clone(have),
			func(o Object) bool { return o.label(LabelClass) == labelValue(g.Class) })
		p.recordAttempt(workqueue.Attempt{Of: id}, p.remove(ctx, ours))
		p.publish(ctx, id, nil)
	default:
		p.provision(ctx, id, p.withTrafficPolicy(id, g, have).withoutConflictedPorts(have), m, have)
	}
}

// dropCaches discards what the Provisioner remembers about a fleet's objects.
func (p *Provisioner) dropCaches(id [2]string) {
	p.applied.Delete(id)
	p.rendered.Delete(id)
	p.failed.Delete(id)
	p.clearAssigned(id, nil)
}

// provision creates or updates the objects of a fleet, and publishes its state.
func (p *Provisioner) provision(ctx context.Context, id [2]string, g Gateway, m mark, have []Object) {
	var lacking []Object
	want, err := p.wanted(id, g, m, have)
	if err == nil {
		lacking, err = p.apply(ctx, id, g, want, have)
	}
	if ctx.Err() != nil {
		return
	}
	p.recordAttempt(workqueue.Attempt{Of: id}, err)
	state := stateOf(g, want, have)
	state.Refused = p.clearAssigned(id, lacking)
	if err != nil {
		state.Problem = err.Error()
		p.failed.Store(id, err)
	} else {
		p.failed.Delete(id)
	}
	state.addTrouble(want, have)
	state.Problem = cmp.Or(state.Problem, g.hostPortsProblem())
	p.publish(ctx, id, &state)
}

// render returns the objects of a Gateway. It uses the cached result if the Gateway has not changed, since every
// change of a pod triggers a check of its fleet.
func (p *Provisioner) render(id workqueue.ID, g Gateway, m mark) ([]Object, error) {
	if last, ok := p.rendered.Load(id); ok && last.(rendering).mark == m &&
		reflect.DeepEqual(last.(rendering).gateway, g) {
		return last.(rendering).objects, nil
	}
	objects, err := render(g, p.Install, m)
	if err == nil {
		p.rendered.Store(id, rendering{g, m, objects})
	}
	return objects, err
}

// apply reconciles the live objects with the desired ones, and returns those that differed. An unavailable address is
// not an error of the fleet: it is reported and retried separately. Live objects that stay outdated are restricted.
func (p *Provisioner) apply(ctx context.Context, id [2]string, g Gateway, want, have []Object) ([]Object, error) {
	there := map[string]Object{}
	for _, o := range have {
		there[o.id()] = o
	}
	last, _ := p.applied.Load(id)
	before, _ := last.(map[write]bool)
	done := map[write]bool{}
	lacking, remove := plan(want, have)
	outdated := without(have, want)
	var errs []error
	for _, o := range lacking {
		if o.annotation(AnnotationAddress) != "" {
			p.address(ctx, workqueue.Attempt{Of: id, Part: o.Name()}, o, there[o.id()] == nil)
			continue
		}
		w := write{o.id(), o.annotation(AnnotationHash), there[o.id()].version()}
		if done[w] = true; before[w] && w.version != "" {
			continue
		}
		p.Log.Info("applying", "object", o.String())
		if err := p.Cluster.Apply(ctx, o, there[o.id()] == nil); err != nil {
			delete(done, w)
			errs = append(errs, fmt.Errorf("%s: %w", o, err))
			outdated = append(outdated, there[o.id()]) // restrict skips nil.
		}
	}
	p.applied.Store(id, done)
	if len(errs) == 0 {
		errs = append(errs, p.remove(ctx, remove))
		outdated = without(outdated, remove)
	}
	return lacking, errors.Join(append(errs, p.restrict(ctx, g, outdated, have))...)
}

// address applies the Service of a requested address, unless a recent failure is still in backoff.
func (p *Provisioner) address(ctx context.Context, a workqueue.Attempt, o Object, create bool) {
	if p.InBackoff(a) {
		return
	}
	p.Log.Info("applying", "object", o.String())
	if err := p.Cluster.Apply(ctx, o, create); ctx.Err() == nil {
		p.recordAttempt(a, err)
	}
}

func (p *Provisioner) remove(ctx context.Context, objects []Object) error {
	var errs []error
	for _, o := range objects {
		if o.observed() || o.deleting() {
			continue
		}
		p.Log.Info("removing", "object", o.String())
		if err := p.Cluster.Delete(ctx, o); err != nil {
			errs = append(errs, fmt.Errorf("removing %s: %w", o, err))
		}
	}
	return errors.Join(errs...)
}

// publish sends a state to the group if the group has a different one.
func (p *Provisioner) publish(ctx context.Context, id [2]string, r *State) {
	if reflect.DeepEqual(p.PublishedState(id[0], id[1]), r) {
		return
	}
	if err := p.PublishState(ctx, id[0], id[1], r); err != nil && ctx.Err() == nil {
		p.recordAttempt(workqueue.Attempt{Of: id}, fmt.Errorf("publishing the fleet's state to the group: %w", err))
	}
}

// recordAttempt records the result of an attempt. Users see a failure in the Gateway's status and events.
func (p *Provisioner) recordAttempt(a workqueue.Attempt, err error) {
	if p.Record(a, err) && err != nil {
		p.Log.Warn("reconciling a fleet failed, retrying", "gateway", a.Of, "err", err)
	}
}

// clearAssigned clears the failed attempts for addresses that are now assigned or no longer requested. It returns the
// addresses that the cluster rejected, with the reason.
func (p *Provisioner) clearAssigned(id [2]string, lacking []Object) []string {
	lacks := map[string]string{}
	for _, o := range lacking {
		lacks[o.Name()] = o.annotation(AnnotationAddress)
	}
	var refused []string
	for service, problem := range p.Failed(id) {
		if address := lacks[service]; address != "" {
			refused = append(refused, address+": "+problem)
		} else {
			p.recordAttempt(workqueue.Attempt{Of: id, Part: service}, nil)
		}
	}
	slices.Sort(refused)
	return refused
}
