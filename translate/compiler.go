// Package translate compiles Gateway API objects to records. Compilation is pure, incremental and deterministic: every
// replica gets the same result from the same objects.
//
// Each record is a unit of compilation: a function of facts, which are the relevant parts of objects. A unit reads
// facts through a view, which records every read, whether the fact was found or not. When a fact changes, exactly the
// units that read it are compiled again. Dependencies are therefore declared nowhere, and cannot be forgotten, which is
// the usual bug of incremental compilers. TestIncrementalEqualsFull compares the incremental result with a full
// compilation.
//
// A route is compiled once for all its parents. Backends, endpoints and secrets are compiled only if something refers
// to them: routes and Gateways of this shard, or committed records of other shards (see UpdateReferenced).
//
// # Design rules
//
// A compiler borrows Services and EndpointSlices from the replica's single copy, and only those that a route uses
// (borrow.go, objects.go).
//
// A restriction reserves its matches even while it is invalid. An invalid match, a rejected version and an invalid
// listener keep a claim that refuses them. Assembly recognizes a restriction in the Envoy route itself, so a new
// feature needs no entry in a list (claims.go, translate/assemble/claims.go, translate/internal/restrict).
//
// An invalid rule affects only itself. A rule whose references cannot be resolved answers 500; all other rules keep
// working (run.go).
//
// The inputs of a restriction are part of it. A Gateway with invalid parameters keeps its last valid parameters as a
// whole. A policy that may see wrong client addresses, or that its target cannot run, is not Programmed (lastvalid.go,
// translate/assemble/addresses.go, translate/assemble/ineffective.go).
package translate

import (
	"maps"
	"reflect"
	"runtime"
	"slices"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/translate/smallset"
)

// MaxPayload is the maximum size of a record in the store, in bytes, including its references. A larger record is
// replaced with one that reports the problem.
const MaxPayload = 512 << 10

// Compiler compiles the objects of one shard. It is not safe for concurrent use.
type Compiler struct {
	cfg   Config
	facts map[input]any
	// sets holds the facts that are read as a set, by name: slices by (namespace, service), and so on.
	sets     map[input]map[string]any
	inSets   map[input][]input // by object: see setsOf
	borrowed map[input]bool    // objects of other shards that were looked up, whether they exist or not

	results    map[record.Key]*result
	readers    smallset.Index[input, record.Key] // the units that read a fact
	wanted     map[record.Key]int                // number of references to a backend, endpoints or secret record
	referenced map[record.Key]struct{}           // records that committed references of other shards need

	requested    map[event.Ref]struct{} // objects that are read by name, and that some unit reads
	wasRequested map[event.Ref]bool     // at the last call of Requests, for those that have changed since

	unknown    map[input]bool // objects that may or may not exist; input{} = all objects
	revisiting bool           // compiling because unknown changed, which alone must not change a record
	answers    map[input]reply
	unreadable map[input]bool // objects that have a stand-in, other than policies with targets
	mustSweep  bool           // an unreadable object without a fact has gone during this call

	backlog backlog
	earlier map[record.Key][]record.Key // by route: the units of its earlier versions

	members  map[quota]map[input]*member
	recount  map[quota]int // quotas whose objects were added or removed, with their limits
	exceeded map[quota]bool

	keepBackends bool // see KeepBackends

	before func(record.Key) // called before a unit is compiled: see Observe
}

// input names a fact or a set of facts.
type input struct{ kind, namespace, name string }

// Kinds of inputs in addition to the kinds of objects.
const (
	// inputPorts is a suffix of the kind: the (scheme, port) pairs of a Gateway or a ListenerSet.
	inputPorts       = "/ports"
	inputClass       = "Gateway/class"                // the class of a Gateway
	inputController  = "GatewayClass/controller"      // the controller of a GatewayClass
	inputClasses     = "GatewayClass/all"             // all GatewayClasses of a cluster
	inputGrants      = "ReferenceGrant/all"           // all grants for one use: see grantedUse
	inputSlices      = "EndpointSlice/all"            // all slices of a Service
	inputDefinitions = "CustomResourceDefinition/all" // all Gateway API CRDs of a cluster
	// inputDefaults is all Gateways of a cluster that accept routes that do not name them.
	inputDefaults  = "Gateway/defaults"
	inputEntrances = "Gateway/entrances" // all east-west Gateways of a cluster
	// inputTerminating is whether a Namespace is being deleted. It names no kind, so that nothing waits for Namespaces.
	inputTerminating = "terminating"
)

// result is the result of compiling a unit.
type result struct {
	put         Put // Payload nil = no record
	good        Put // the last put that was compiled without a panic
	reads       smallset.Set[input]
	wants       []record.Key
	access      string // as in view
	quarantined bool
	kept        bool // put is the committed record, because the unit reads something unknown
}

// New returns an empty compiler.
func New(cfg Config) *Compiler {
	if cfg.MayGoOn == nil {
		cfg.MayGoOn = func() bool { runtime.Gosched(); return true }
	}
	return &Compiler{
		cfg:          cfg,
		facts:        map[input]any{},
		sets:         map[input]map[string]any{},
		inSets:       map[input][]input{},
		borrowed:     map[input]bool{},
		unknown:      map[input]bool{},
		unreadable:   map[input]bool{},
		answers:      map[input]reply{},
		results:      map[record.Key]*result{},
		readers:      smallset.Index[input, record.Key]{},
		wanted:       map[record.Key]int{},
		referenced:   map[record.Key]struct{}{},
		requested:    map[event.Ref]struct{}{},
		wasRequested: map[event.Ref]bool{},
		backlog:      backlog{since: map[record.Key]uint64{}},
		earlier:      map[record.Key][]record.Key{},
		members:      map[quota]map[input]*member{},
		recount:      map[quota]int{},
		exceeded:     map[quota]bool{},
	}
}

// SetLevel changes Config.Level, and compiles everything again.
func (c *Compiler) SetLevel(level int) Output {
	c.cfg.Level = level
	dirty := make(map[record.Key]struct{}, len(c.results))
	for k := range c.results {
		dirty[k] = struct{}{}
	}
	c.revisiting = true
	defer func() { c.revisiting = false }()
	return c.compileAll(dirty)
}

// UpdateReferenced updates the set of backend, endpoints and secret records that other committed records refer to: true
// adds a record, and false removes it. It ignores keys outside this shard.
func (c *Compiler) UpdateReferenced(changes map[record.Key]bool) Output {
	dirty := map[record.Key]struct{}{}
	for k, referenced := range changes {
		if _, before := c.referenced[k]; before == referenced || !c.compiles(k) {
			continue
		}
		if referenced {
			c.referenced[k] = struct{}{}
			c.countReferences(withEndpoints(k), +1, dirty)
		} else {
			delete(c.referenced, k)
			c.countReferences(withEndpoints(k), -1, dirty)
		}
	}
	return c.compileAll(dirty)
}

// Referenced returns the records that other committed records refer to (see UpdateReferenced).
func (c *Compiler) Referenced() []record.Key { return slices.Collect(maps.Keys(c.referenced)) }

// Records returns all records that must exist, for the sweep and for tests. The sweep must not delete the records that
// Quarantined returns either.
func (c *Compiler) Records() map[record.Key]Put {
	out := make(map[record.Key]Put, len(c.results))
	for k, r := range c.results {
		if r.put.Payload != nil {
			out[k] = r.put
		}
	}
	return out
}

// Record returns a record, and reports whether it must exist.
func (c *Compiler) Record(k record.Key) (Put, bool) {
	r := c.results[k]
	if r == nil || r.put.Payload == nil {
		return Put{}, false
	}
	return r.put, true
}

// Quarantined returns the sorted keys of the records whose object makes the compiler panic, and which therefore keep
// their last good content. The sweep must not delete those that are missing from Records: their last good content is
// only in the store.
func (c *Compiler) Quarantined() []record.Key {
	var out []record.Key
	for k, r := range c.results {
		if r.quarantined {
			out = append(out, k)
		}
	}
	slices.SortFunc(out, record.Key.Compare)
	return out
}

// setFacts stores the fact of an event's object, and returns the inputs that changed.
func (c *Compiler) setFacts(e event.Event) []input {
	var fact any
	if e.Object != nil {
		fact = factOf(e.Kind, e.Object)
	}
	switch e.Kind {
	case "CustomResourceDefinition":
		return c.updateSet(input{inputDefinitions, "", ""}, e.Name, fact)
	case "ReferenceGrant", "EndpointSlice":
		return c.placeInSets(input{e.Kind, e.Namespace, e.Name}, fact)
	}
	in := input{e.Kind, e.Namespace, e.Name}
	old := c.facts[in]
	c.keepReadable(fact, old)
	c.keepMatches(fact, old)
	var changed []input
	if e.Kind == "Gateway" {
		changed = c.updateSet(input{inputEntrances, "", ""}, record.Join(e.Namespace, e.Name), entranceOf(e))
	}
	if reflect.DeepEqual(old, fact) {
		return changed
	}
	if fact == nil {
		delete(c.facts, in)
	} else {
		c.facts[in] = fact
	}
	c.updateQuota(in, fact)
	changed = append(append(changed, in), aspects(in, old, fact)...)
	changed = append(changed, c.placeInSets(in, fact)...)
	if e.Kind == "Gateway" {
		return append(changed, c.updateSet(input{inputDefaults, "", ""}, record.Join(e.Namespace, e.Name),
			defaultOf(e, fact))...)
	}
	return changed
}

// aspects returns the changed inputs that cover only a part of an object. For example, a new label selector in a
// Gateway does not recompile redirects, which read only its ports.
func aspects(in input, old, fact any) []input {
	switch in.kind {
	case "Gateway", "ListenerSet":
		var out []input
		if !slices.Equal(portsOf(old), portsOf(fact)) {
			out = append(out, input{in.kind + inputPorts, in.namespace, in.name})
		}
		if classOf(old) != classOf(fact) {
			out = append(out, input{inputClass, in.namespace, in.name})
		}
		return out
	case "GatewayClass":
		if controllerOf(old) != controllerOf(fact) {
			return []input{{inputController, in.namespace, in.name}}
		}
	case "Namespace":
		if isTerminating(old) != isTerminating(fact) {
			return []input{{inputTerminating, "", in.name}}
		}
	}
	return nil
}

// unitOf returns the record that corresponds to an object, and reports whether this shard compiles it.
func (c *Compiler) unitOf(e event.Event) (record.Key, bool) {
	k, ok := RecordOf(c.cfg.Cluster, e)
	return k, ok && c.cfg.Owns(k.Namespace)
}

// RecordOf returns the record that corresponds to an object of a cluster. It returns false for objects that only
// contribute to records of other objects.
func RecordOf(cluster string, e event.Event) (record.Key, bool) {
	k := record.Key{Cluster: cluster, Namespace: e.Namespace, Kind: kinds.Named(e.Kind).Record, Name: e.Name}
	switch k.Kind {
	case record.KindClass:
		k.Namespace = ""
	case record.KindNamespace:
		k.Namespace = e.Name
	case record.KindRoute, record.KindPolicy:
		k.Name = record.Join(e.Kind, e.Name)
	}
	return k, k.Kind != ""
}

// compileAll compiles the dirty units, and those that become dirty as a result.
func (c *Compiler) compileAll(dirty map[record.Key]struct{}) Output {
	before := map[record.Key]Put{} // content of the compiled records before this call
	var out Output
	c.backlog.begin(dirty)
	for len(dirty) > 0 {
		batch := slices.SortedFunc(maps.Keys(dirty), c.backlog.compare)
		dirty = map[record.Key]struct{}{}
		for _, k := range batch {
			if c.mustPostpone(k) {
				continue
			}
			var old Put
			if r := c.results[k]; r != nil {
				old = r.put
			}
			if _, ok := before[k]; !ok {
				before[k] = old
			}
			c.compileOne(k, dirty, &out)
			c.spend(k)
			if !c.cfg.MayGoOn() {
				return out
			}
		}
	}
	for _, k := range slices.SortedFunc(maps.Keys(before), record.Key.Compare) {
		c.emit(k, before[k], &out)
	}
	return out
}

func (c *Compiler) emit(k record.Key, old Put, out *Output) {
	var now Put
	if r := c.results[k]; r != nil {
		now = r.put
	}
	switch {
	case now.Payload == nil && old.Payload != nil:
		out.Deletes = append(out.Deletes, k)
	case now.Payload != nil && (!record.Equal(now.Payload, old.Payload) || !slices.Equal(now.Refs, old.Refs)):
		out.Puts = append(out.Puts, now)
	}
}

// compileOne compiles one unit and updates its dependencies and references. It removes the unit if it is no longer
// needed.
func (c *Compiler) compileOne(k record.Key, dirty map[record.Key]struct{}, out *Output) {
	old := c.results[k]
	if old == nil {
		old = &result{}
	}
	next := &result{}
	if c.isNeeded(k) {
		next = c.run(k, old, out)
	}
	for in := range old.reads.All() {
		if !next.reads.Has(in) {
			c.removeReader(in, k)
		}
	}
	for in := range next.reads.All() {
		if c.readers[in].Len() == 0 {
			c.setRequested(in, true)
		}
		c.readers.Add(in, k)
	}
	c.countReferences(next.wants, +1, dirty)
	c.countReferences(old.wants, -1, dirty)
	if next.reads.Len() == 0 {
		delete(c.results, k)
		return
	}
	c.results[k] = next
}

func (c *Compiler) removeReader(in input, k record.Key) {
	c.readers.Remove(in, k)
	if c.readers[in].Len() == 0 {
		c.setRequested(in, false)
		c.giveBack(in)
	}
}

// isNeeded reports whether a unit is needed: its object exists, or another record refers to it.
func (c *Compiler) isNeeded(k record.Key) bool {
	if compiledOnDemand(k.Kind) {
		return c.wanted[k] > 0
	}
	_, ok := c.facts[objectOf(k)]
	return ok
}

// countReferences adjusts the reference counts of records. It marks a record dirty if its first reference appears or
// its last one disappears.
func (c *Compiler) countReferences(keys []record.Key, by int, dirty map[record.Key]struct{}) {
	for _, k := range keys {
		before := c.wanted[k]
		c.wanted[k] = before + by
		if c.wanted[k] == 0 {
			delete(c.wanted, k)
		}
		if before == 0 || before+by == 0 {
			dirty[k] = struct{}{}
		}
	}
}

// compiles reports whether this shard compiles a record on demand.
func (c *Compiler) compiles(k record.Key) bool {
	return compiledOnDemand(k.Kind) && k.Cluster == c.cfg.Cluster && c.cfg.Owns(k.Namespace)
}

func compiledOnDemand(k record.Kind) bool {
	return k == record.KindBackend || k == record.KindEndpoints || k == record.KindSecret || k == record.KindTrust
}

// kindOfRecord maps the kind of a record to that of its object, unless the record's name has it.
var kindOfRecord = func() map[record.Kind]string {
	out := map[record.Kind]string{}
	for _, k := range kinds.All() {
		out[k.Record] = k.Name
	}
	return out
}()

// objectOf returns the object that a record is compiled from.
func objectOf(k record.Key) input {
	switch k.Kind {
	case record.KindClass, record.KindNamespace:
		return input{kindOfRecord[k.Kind], "", k.Name}
	case record.KindGateway, record.KindListenerSet:
		return input{kindOfRecord[k.Kind], k.Namespace, k.Name}
	case record.KindExport:
		if kind, name := k.BackendObject(); kind == record.InferencePool {
			return input{kind, k.Namespace, name}
		}
		return input{kindExport, k.Namespace, k.Name}
	case record.KindEarlier:
		return input{inputEarlier, k.Namespace, k.Name}
	case record.KindSecret:
		if policy, ok := credentialsOf(k); ok {
			return input{kindAccess, k.Namespace, policy}
		}
		return input{"Secret", k.Namespace, k.Name}
	case record.KindRoute, record.KindPolicy, record.KindTrust:
		kind, name := recordname.Split(k.Name)
		return input{kind, k.Namespace, name}
	}
	return backendObject(k)
}
