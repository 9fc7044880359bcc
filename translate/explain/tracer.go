package explain

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"google.golang.org/protobuf/proto"
	"k8s.io/utils/lru"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// Tracer follows many probes through a State that does not change. It decodes and indexes each resource once, so that
// the cost of a probe does not grow with the number of hosts. It is not safe for concurrent use.
type Tracer struct {
	state *assemble.State
	cache map[any]any // see memoize
}

// NewTracer returns a Tracer for a State.
func NewTracer(state *assemble.State) *Tracer { return &Tracer{state, map[any]any{}} }

// Trace is like the function Gateway, but reuses the resources that the Tracer has decoded.
func (r *Tracer) Trace(gateway record.Key, p Probe) (Answer, error) {
	t := r.newTrace(gateway, p)
	t.traceConnection()
	return t.answer, t.err
}

func (r *Tracer) newTrace(gateway record.Key, p Probe) *trace {
	return &trace{Probe: p, Tracer: r, gateway: gateway, client: p.From,
		fleet: record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)}
}

// cacheKey is the key under which Tracer.cache stores a value of type T.
type cacheKey[T any] struct{ key any }

// memoize returns the cached value of type T for a key. It calls compute only if there is no such value yet.
func memoize[T any](t *trace, key any, compute func() T) T {
	if v, ok := t.cache[cacheKey[T]{key}]; ok {
		return v.(T)
	}
	v := compute()
	t.cache[cacheKey[T]{key}] = v
	return v
}

// loadResource returns a resource of the fleet and its decoded message. The message is shared between callers, and is
// empty if the resource does not exist.
func loadResource[T any, P interface {
	*T
	proto.Message
}](t *trace, kind resource.Type, name string) (P, resource.Resource, bool) {
	l := memoize(t, [2]string{t.fleet, name}, func() (l loadedResource[P]) {
		l.message = new(T)
		l.Resource, l.exists = t.state.Resource(t.fleet, kind, name)
		if err := proto.Unmarshal(slices.Concat(l.Bytes...), l.message); err != nil {
			t.err = cmp.Or(t.err, fmt.Errorf("decoding the resource %s: %w", name, err))
		}
		return l
	})
	t.answer.Index = max(t.answer.Index, l.Index)
	return l.message, l.Resource, l.exists
}

type loadedResource[P any] struct {
	resource.Resource
	message P
	exists  bool
}

// Domains maps domains, which may be wildcards, to values.
type Domains[T any] map[string][]T

// Covering returns the values of the domains that cover a host, from the most to the least specific domain.
func (d Domains[T]) Covering(host string) []T {
	out := slices.Clone(d[host])
	for i := range len(host) {
		if host[i] == '.' && i > 0 {
			out = append(out, d["*"+host[i:]]...)
		}
	}
	return append(out, d["*"]...)
}

// itemsForHost returns the items whose domains cover a host, in their original order. An item without domains covers
// any host. It builds an index from domains to items, and caches the index with the second argument as the cache key.
func itemsForHost[T any](t *trace, indexKey any, items []T, domains func(T) []string, host string) (out []T) {
	if len(items) == 0 {
		return nil
	}
	index := memoize(t, indexKey, func() Domains[int] {
		index := Domains[int]{}
		for i, item := range items {
			names := domains(item)
			if len(names) == 0 {
				names = []string{"*"}
			}
			for _, name := range names {
				index[name] = append(index[name], i)
			}
		}
		return index
	})
	found := index.Covering(host)
	slices.Sort(found)
	for _, i := range slices.Compact(found) {
		out = append(out, items[i])
	}
	return out
}

var regexpCache = lru.New(4096)

// compile returns a compiled regular expression, or nil if text is invalid. Envoy and Go both use RE2 syntax.
func compile(text string) *regexp.Regexp {
	if known, ok := regexpCache.Get(text); ok {
		return known.(*regexp.Regexp)
	}
	expr, _ := regexp.Compile(text)
	regexpCache.Add(text, expr)
	return expr
}
