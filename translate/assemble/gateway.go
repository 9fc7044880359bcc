package assemble

import (
	"iter"
	"reflect"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// gateway is a managed Gateway with the configuration of its fleet. It lasts as long as the content of its record.
type gateway struct {
	key        record.Key
	fleet      string
	config     Config
	listedUpTo int // see the constant
	http3UpTo  int // likewise
	live       live
	record     *record.Gateway
	parts      resource.Parts   // of what is built from its record alone
	withheld   string           // why none of its own listeners may be served, "" = they may
	problems   []record.Problem // of the Gateway as a whole: from its record, and found during assembly
	class      *record.Class
	index      uint64      // highest of its record and its own secrets
	collector  *record.Key // backend that receives trace spans, nil = none
	client     string      // SDS name of the client certificate for backends, "" = none
	entrance   bool        // it serves the exported Services of its cluster to other clusters
	filtered   bool        // one of its routes or listeners has had a policy, or a listener a filter
	pools      exportedPools
	forms      forms
	inherited  *listenerFilters                  // of the listeners without filters or policies of their own
	split      []*routev3.RouteAction_HashPolicy // see defaultSplit
	globals    globals
	addressing addressing
	hostnames  hostnameRules
	listing    *record.Gateway // see listingContent

	listeners    []*listener    // its own
	sets         []*listenerSet // ListenerSets that name it, in order of precedence
	setsByKey    map[record.Key]*listenerSet
	acceptedSets int32
	ports        map[string]*port   // by name
	plaintext    map[*port]struct{} // the ports that serve HTTP
	elected      map[string]string  // by port, only while the Gateway is built: see port.elected
	budget       certificateBudget
	crowded      map[*listenerSet]struct{} // owners with a certificate that the budget had no room for
	managers     map[managerKey]managerSettings
	upgrading    upgradingRoutes
	rewriting    map[record.Key]struct{} // the routes that rewrite paths
	identities   identityHeaders
	processors   set // the processors and pickers of other namespaces that it refers to

	secrets        map[record.Key]int       // number of served listeners that use each; client counts as one
	configs        map[string]*config       // by name
	backends       map[record.Key][]*config // those that use each
	streams        map[string]*stream       // by name
	streamBackends map[record.Key][]*stream // those that depend on each, as of the last flush
	ranges         rangeBudgets
	copies         copyBudgets
	named          map[record.Key]int // by backend: number of listener filters and routes of streams that name it

	// made holds the resources that are not those of a single record.
	made map[resourceKey]resource.Resource

	// What has changed since the fleet was last refreshed.
	dirtyMade    map[resourceKey]struct{}
	dirtySecrets set
	dirtyConfigs map[*config]struct{}
	dirtyStreams map[*stream]struct{}
	dirtyPorts   map[*port]struct{}
	streamsMoved bool         // streamBackends
	overruling   []record.Key // routes whose overruling route changed
}

// newGateway returns a Gateway without listeners. withheld is the reason why none of its own may be served, "" = they
// may.
func newGateway(k record.Key, l live, class *record.Class, withheld string, s *State) *gateway {
	r, _ := l.value.(*record.Gateway)
	g := &gateway{
		key: k, fleet: record.FleetName(k.Cluster, k.Namespace, k.Name), config: s.config, listedUpTo: s.listedUpTo,
		live: l, record: r, parts: resource.Parts{{PartID(k): l.form}}, withheld: withheld,
		problems: slices.Clone(r.Problems), class: class, http3UpTo: s.http3UpTo,

		setsByKey: map[record.Key]*listenerSet{}, ports: map[string]*port{}, crowded: map[*listenerSet]struct{}{},
		budget:   certificateBudget{max: s.config.MaxCertificates, taken: map[record.Key]int{}},
		managers: map[managerKey]managerSettings{}, plaintext: map[*port]struct{}{},
		upgrading: newUpgradingRoutes(),
		rewriting: map[record.Key]struct{}{}, processors: set{},
		identities: identityHeaders{map[record.Key][]string{}, map[string]int{}},

		secrets: map[record.Key]int{}, configs: map[string]*config{}, backends: map[record.Key][]*config{},
		streams: map[string]*stream{}, streamBackends: map[record.Key][]*stream{},
		named: map[record.Key]int{}, made: map[resourceKey]resource.Resource{},

		dirtyMade: map[resourceKey]struct{}{}, dirtySecrets: set{}, dirtyConfigs: map[*config]struct{}{},
		dirtyStreams: map[*stream]struct{}{}, dirtyPorts: map[*port]struct{}{},
	}
	g.forms, g.addressing = g.formsBefore(s.fleets[k]), addressingOf(l, s.entries[k].cur)
	g.hostnames, g.listing = hostnameRulesOf(r, s.entries[k].cur), listingContent(r, s.entries[k].cur)
	g.inherited, g.split = g.addressing.closeListener(g.policiesFor(nil).filters(nil)), g.defaultSplit()
	g.setTracer(s)
	g.setClientCertificate(s)
	return g
}

// adopt takes over what has changed in a new Gateway without listeners. It reports false, and changes nothing, if that
// concerns more than the Gateway's own listeners.
func (g *gateway) adopt(s *State, h *gateway, w *work) bool {
	if !g.live.same(h.live) || g.client != h.client || (g.collector == nil) != (h.collector == nil) ||
		g.class.ControllerName != h.class.ControllerName || g.addressing != h.addressing ||
		g.hostnames.AllowedHostnames != h.hostnames.AllowedHostnames || g.listing != h.listing {
		return false
	}
	validation := map[*port]*clients{}
	for _, p := range g.ports {
		c := s.clientsOf(g, p.number)
		if validation[p] = c; c != nil &&
			(!reflect.DeepEqual(c.notes, p.clients.notes) || (c.bundle == "") != (p.clients.bundle == "")) {
			return false
		}
	}
	g.live, g.withheld, g.problems, g.class = h.live, h.withheld, h.problems, h.class
	for p, c := range validation {
		if c != nil && c.bundle != p.clients.bundle {
			s.markDependents(g.key, w)
		}
		p.clients, p.chains.own, g.dirtyPorts[p] = c, nil, struct{}{}
	}
	if k := g.record.ClientKey; k != nil {
		g.dirtySecrets[*k] = struct{}{}
	}
	for _, a := range g.record.Policies {
		if a.Guard != nil {
			g.countCredentials(a.Guard.Refs, 0)
		}
	}
	return true
}

// all returns the listeners of the Gateway and of its ListenerSets, in order of precedence.
func (g *gateway) all() iter.Seq[*listener] {
	return func(yield func(*listener) bool) {
		for i, listeners := 0, g.listeners; ; i++ {
			for _, l := range listeners {
				if !yield(l) {
					return
				}
			}
			if i == len(g.sets) {
				return
			}
			listeners = g.sets[i].listeners
		}
	}
}

// firstOf returns the first listener of a port that contends, nil = none.
func (g *gateway) firstOf(p *port) *listener {
	for l := range g.all() {
		if len(p.kinds) == 0 {
			break
		}
		if l.port == p && l.contends {
			return l
		}
	}
	return nil
}

// offer adds a resource to the fleet, or replaces it.
func (g *gateway) offer(r resource.Resource) {
	k := resourceKey{r.Type, r.Name}
	g.made[k], g.dirtyMade[k] = r, struct{}{}
}

// withdraw undoes offer.
func (g *gateway) withdraw(t resource.Type, name string) {
	k := resourceKey{t, name}
	if _, there := g.made[k]; there {
		delete(g.made, k)
		g.dirtyMade[k] = struct{}{}
	}
}

// validate adds the problems of the port's client validation, if there is one, to a listener.
func (l *listener) validate(c *clients) {
	if c == nil || l.Protocol != protocolHTTPS {
		return
	}
	l.notes = append(l.notes,
		filter(c.notes,
			func(p record.Problem) bool { return p.Condition == string(gatewayv1.ListenerConditionResolvedRefs) })...)
	if p := c.obstacle(); p != nil {
		l.problems = append(l.problems, *p)
		l.blocked = l.obstacle()
	}
}

// setClientCertificate sets the client certificate that the fleet presents to backends, or records why it cannot be
// used.
func (g *gateway) setClientCertificate(s *State) {
	k := g.record.ClientKey
	if k == nil {
		return
	}
	secret := liveAs[record.Secret](s.entries[*k].forFleet(g.fleet))
	if secret != nil && secret.Problem == nil {
		g.client = g.record.Client
		g.secrets[*k]++
		return
	}
	why := missingSecret(*k)
	if secret != nil {
		why = *secret.Problem
	}
	g.problems = append(g.problems, record.Problem{
		Condition: string(gatewayv1.GatewayConditionResolvedRefs),
		Reason:    string(gatewayv1.GatewayReasonInvalidClientCertificateRef), Rule: -1,
		Message: "tls.backend.clientCertificateRef: " + why.Message, Code: why.Code, Cause: why.Cause,
	})
}

// countSecrets adds to the numbers of uses of a listener's certificates and credentials.
func (g *gateway) countSecrets(l *listener, more int) {
	if !l.served() {
		return
	}
	g.countCredentials(l.guard.uses(record.KindSecret), more)
	for _, k := range l.secretKeys() {
		tally(g.secrets, k, more)
		g.dirtySecrets[k] = struct{}{}
	}
}

// indexOf returns the highest index that the listeners of the Gateway (set is nil) or of a ListenerSet depend on.
func (g *gateway) indexOf(s *State, set *listenerSet) uint64 {
	index := g.live.Index
	var secrets []record.Key
	if set != nil {
		index = max(index, set.live.Index)
	} else if g.record.ClientKey != nil {
		secrets = append(secrets, *g.record.ClientKey)
	}
	for _, l := range g.of(set) {
		secrets = append(append(secrets, l.secretKeys()...), l.guard.uses(record.KindSecret)...)
	}
	for _, k := range secrets {
		if e := s.entries[k]; e != nil && e.live.decoded != nil {
			index = max(index, e.live.Index)
		}
	}
	return index
}

// secretKeys returns the certificates of a listener that terminates TLS.
func (l *listener) secretKeys() []record.Key {
	if !l.terminates() {
		return nil
	}
	return l.SecretKeys
}

func (l *listener) secretNames() []string {
	if !l.terminates() {
		return nil
	}
	return l.Secrets
}

// place puts a route into the configurations that its bindings name, and removes it from those that its old ones name.
// It returns the backends whose use by the Gateway may have changed, and the routes of streams that now serve another
// route.
func (g *gateway) place(k record.Key, s *served, old, bindings []binding) (touched, passed []record.Key) {
	touched, passed = g.placeStreams(k, s, old, bindings)
	by := map[*config][]binding{}
	for _, b := range old {
		for _, c := range b.configs {
			by[c] = nil
		}
	}
	for _, b := range bindings {
		for _, c := range b.configs {
			by[c] = append(by[c], b)
		}
	}
	for c, own := range by {
		var use *served
		if len(own) > 0 {
			use = s
		}
		touched = append(touched, c.set(k, use, own)...)
	}
	return touched, passed
}

// uses reports whether any resource of the Gateway depends on a backend.
func (g *gateway) uses(backend record.Key) bool {
	return g.routesTo(backend) || len(g.streamBackends[backend]) > 0
}

// routesTo reports whether a configuration or the tracer refers to the cluster of a backend.
func (g *gateway) routesTo(backend record.Key) bool {
	if g.collector != nil && *g.collector == backend {
		return true
	}
	return len(g.backends[backend]) > 0 || g.pools.backends[backend] > 0
}
