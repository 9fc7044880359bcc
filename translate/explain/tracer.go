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
	known map[any]any // see once
}

// NewTracer returns a Tracer of a State.
func NewTracer(state *assemble.State) *Tracer { return &Tracer{state, map[any]any{}} }

// Trace is like Gateway.
func (r *Tracer) Trace(gateway record.Key, p Probe) (Answer, error) {
	t := r.begin(gateway, p)
	t.connect()
	return t.answer, t.err
}

func (r *Tracer) begin(gateway record.Key, p Probe) *trace {
	return &trace{Probe: p, Tracer: r, gateway: gateway, client: p.From,
		fleet: record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)}
}

// typed is the key of a value of type T.
type typed[T any] struct{ key any }

// once computes a value only the first time that one of its type is needed for a key.
func once[T any](t *trace, key any, compute func() T) T {
	if v, ok := t.known[typed[T]{key}]; ok {
		return v.(T)
	}
	v := compute()
	t.known[typed[T]{key}] = v
	return v
}

// load returns a resource of the fleet with its message, which is shared, and empty if there is no such resource.
func load[T any, P interface {
	*T
	proto.Message
}](t *trace, kind resource.Type, name string) (P, resource.Resource, bool) {
	l := once(t, [2]string{t.fleet, name}, func() (l loaded[P]) {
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

type loaded[P any] struct {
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

// covering returns those of an owner's items whose domains cover a host, in their order. No domain means any host.
func covering[T any](t *trace, owner any, items []T, domains func(T) []string, host string) (out []T) {
	if len(items) == 0 {
		return nil
	}
	index := once(t, owner, func() Domains[int] {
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

var expressions = lru.New(4096)

// compile returns a regular expression, or nil if it is invalid. Envoy's and Go's are both RE2.
func compile(text string) *regexp.Regexp {
	if known, ok := expressions.Get(text); ok {
		return known.(*regexp.Regexp)
	}
	expr, _ := regexp.Compile(text)
	expressions.Add(text, expr)
	return expr
}
