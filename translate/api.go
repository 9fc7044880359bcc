package translate

import (
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Revision counts the releases that compile the same objects to other records than the release before. A replica with a
// lower revision takes no shards from one with a higher, and records that differ only by revision stay out of the
// history.
const Revision = 7

// Config configures a Compiler.
type Config struct {
	Cluster         string   // the member cluster's name
	ControllerNames []string // we serve the GatewayClasses that name one of these
	// Owns reports whether this compiler's shard covers a namespace. Cluster-scoped kinds hash as namespace "".
	Owns func(namespace string) bool
	// Lookup returns an object of a kind in Borrowed, or nil if there is none. Apply must get the events of its later
	// changes. If Lookup is nil, the compiler holds the objects of all namespaces.
	Lookup func(event.Ref) *event.Compact
	// Slices returns the EndpointSlices of a Service, as Objects.Slices does. If it is set beside Lookup, the compiler
	// also borrows the Services and EndpointSlices of its own namespaces, so that unused ones cost it nothing.
	Slices func(namespace, service string) []event.Event
	// OnDemand means that the source delivers objects of the kinds in ByName only after they were requested (see
	// Requests). Until then, it is unknown whether such an object exists.
	OnDemand bool
	// SlicesFollow means that a controller creates EndpointSlices for every Service with a selector, including an empty
	// one if no pod is ready, as Kubernetes does. If a Service has no slices yet, its endpoints are therefore unknown:
	// the compiler creates no endpoints record, and a route to the Service waits instead of answering 503.
	SlicesFollow bool
	// AssumePods gives an InferencePool without EndpointSlices a ready pod. It is for plans, because the pods of a pool
	// are looked up only once a route uses it. An exported pool also takes its east-west Gateway for ready.
	AssumePods bool
	// AssumeEastWest exports pools even without an east-west Gateway. It is for manifests that are not a whole cluster.
	AssumeEastWest bool
	// HidesSecrets disables all comparisons between Secrets. Plans set it, because they could otherwise be used to test
	// guesses of a stored Secret.
	HidesSecrets bool
	// Addresses are used for Gateways that have none in their status, because Fleetgate does not run their proxies.
	Addresses []string
	// Seal encrypts a secret with additional data (see SecretContext), and Version returns the HMAC of the plain bytes.
	// Seal must be deterministic (derive the nonce from the input), or every recompilation would rewrite every secret.
	Seal    func(plain, additional []byte) ([]byte, error)
	Version func(plain []byte) string
	// NamespaceBudget is the approximate number of bytes of routes that each call compiles per namespace, 0 = unlimited.
	// The remaining routes wait for later calls (see HasPending).
	NamespaceBudget int
	// MayGoOn is called between units of work, and may block to let others run; nil = runtime.Gosched. If it returns
	// false, the compiler returns early, and must be discarded.
	MayGoOn func() bool
	// Limits apply to each namespace.
	Limits Limits
	// Committed returns the committed payload of a record, or nil if there is none. The compiler falls back to it if an
	// object depends on something unknown, or if compiling an object panics and the compiler has no good record of it in
	// memory, as after a restart. Committed may be nil.
	Committed func(record.Key) []byte
	// Level is the group's format level, 0 = the newest. Records use nothing that a higher level introduced.
	Level int
	// KeepSpecs puts the spec of each route into its record (record.Route.Spec).
	KeepSpecs bool
	// RateLimitServices are those of the group. nil means that they are unknown, so no policy is said to lack one.
	RateLimitServices *RateLimitServices
}

// Allows reports whether records may use what a format level introduced.
func (c Config) Allows(level int) bool { return c.Level == 0 || c.Level >= level }

// Put is one record to write.
type Put struct {
	Key     record.Key
	Payload []byte
	Refs    []record.Key
}

// Content returns the version of the record that is written.
func (p Put) Content() record.Content { return record.NewContent(p.Payload, p.Refs) }

// Output holds the changes that a call made. It is deterministic. Puts are sorted by key, and include only records that
// differ from those that this compiler returned before.
type Output struct {
	Puts     []Put
	Deletes  []record.Key
	Compiled int // number of routes that this call compiled, for tests and metrics
	// Quarantined lists the objects that made the compiler panic in this call. Each keeps its last good record, with a
	// problem added. If there is no last good record, there is no put, and the sweep must not delete the record in the
	// store (see Compiler.Quarantined).
	Quarantined []record.Object
	// UnknownChanged means that the set of unknown objects changed, so that the sweep must run again.
	UnknownChanged bool
}
