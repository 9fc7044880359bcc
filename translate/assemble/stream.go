package assemble

import (
	"cmp"
	"maps"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// stream is the destination of the connections or datagrams of one filter chain: those of a whole TCP or UDP listener,
// or of one server name of a TLS listener. Its cluster is named after the chain, and the winning route determines only
// the endpoints. So a new winner, new weights or new backends interrupt no connection.
type stream struct {
	name     string // of the cluster
	fleet    string
	gateway  *gateway
	listener *listener
	domain   string // server name, "*" = any
	routes   map[record.Key]contender
	best     contender    // the first of routes; see winner
	sends    []record.Key // its backends, as of the last flush
	payer    payer        // of its address ranges, if it has any
	excess   bool         // they exceed the budget; see ranges.go
	verifies bool         // it terminates TLS, and its Gateway allows no unverified backend
}

// contender is a route that a stream could serve.
type contender struct {
	*served
	original string // the route's own hostname that yields the domain
}

// streamName returns the name of a listener's stream for a domain. It never equals the name of a backend's cluster,
// even if the backend's Service has the name of the Gateway, because the name of a backend ends in its consumer (see
// record.Key).
func (g *gateway) streamName(l *listener, domain string) string {
	name := portName(g.fleet, l.Port)
	switch l.Protocol {
	case protocolUDP:
		return datagramsName(g.fleet, l.Port)
	case protocolTCP:
		return name + "/stream"
	}
	return name + "/" + l.id + "/" + domain
}

func datagramsName(fleet string, port int32) string { return portName(fleet, port) + "/datagrams" }

func (g *gateway) newStream(l *listener, domain string) *stream {
	return &stream{name: g.streamName(l, domain), fleet: g.fleet, gateway: g, listener: l, domain: domain,
		routes: map[record.Key]contender{}, verifies: l.terminates() && !g.allowsUnverified()}
}

// stream returns the stream of a listener for a domain, marked as changed, and creates it if necessary. The stream of
// the listener's own hostname exists even without routes, and closes connections that no route takes.
func (g *gateway) stream(l *listener, domain string) *stream {
	st := l.flows[domain]
	if st == nil {
		if l.flows == nil {
			l.flows = map[string]*stream{}
		}
		st = g.newStream(l, domain)
		l.flows[domain], g.streams[st.name] = st, st
	}
	g.dirtyStreams[st] = struct{}{}
	return st
}

// streamOf returns the stream that a binding leads to, nil = none, or it belongs to an earlier version of the Gateway.
func (g *gateway) streamOf(b binding) *stream {
	if st := b.listener.flows[b.domain]; st != nil && g.streams[st.name] == st {
		return st
	}
	return nil
}

// dropStream removes a stream with its resources.
func (g *gateway) dropStream(st *stream) {
	delete(g.streams, st.name)
	delete(g.dirtyStreams, st)
	g.ranges.release(st)
	delete(st.listener.flows, st.domain)
	for _, r := range st.routes {
		g.countNamed(r.backends(), -1)
	}
	g.setSends(st, nil)
	g.withdraw(resource.Cluster, st.name)
	g.withdraw(resource.Endpoints, st.name)
	st.listener.port.chains.remove(st.name)
	g.dirtyPorts[st.listener.port] = struct{}{}
}

// setSends records the backends that a stream depends on.
func (g *gateway) setSends(st *stream, backends []record.Key) {
	if slices.Equal(st.sends, backends) {
		return
	}
	for _, b := range st.sends {
		unlist(g.streamBackends, b, st)
	}
	for _, b := range backends {
		g.streamBackends[b] = append(g.streamBackends[b], st)
	}
	g.streamsMoved = g.streamsMoved || slices.ContainsFunc(slices.Concat(st.sends, backends), isImport)
	st.sends = backends
}

func isImport(backend record.Key) bool {
	_, ok := importedBy(backend)
	return ok
}

// placeStreams puts a route into the streams that its bindings name, and removes it from those that its old ones name.
// It returns the backends whose use may have changed, and the routes of streams that now serve another route.
func (g *gateway) placeStreams(k record.Key, s *served, old, bindings []binding) (touched, passed []record.Key) {
	before := map[*stream]record.Key{}
	for _, b := range old {
		st := g.streamOf(b)
		if st == nil || st.routes[k].served == nil {
			continue
		}
		before[st], g.dirtyStreams[st] = st.serves(), struct{}{}
		touched = append(touched, st.routes[k].backends()...)
		g.removeContender(st, k)
	}
	for _, b := range bindings {
		if s != nil && len(b.configs) == 0 {
			st := g.stream(b.listener, b.domain)
			if _, known := before[st]; !known {
				before[st] = st.serves()
			}
			g.addContender(st, contender{s.through(b), b.original})
			touched = append(touched, s.backends()...)
		}
	}
	for st, was := range before {
		if st.serves() != was {
			passed = slices.AppendSeq(passed, maps.Keys(st.routes))
		}
		if len(st.routes) == 0 && st.domain != domain(st.listener.hostname) {
			g.dropStream(st)
		}
	}
	return touched, passed
}

// serves returns the record of the route that is served, or the zero key if there is none.
func (st *stream) serves() record.Key {
	if w := st.winner(); w != nil {
		return w.key
	}
	return record.Key{}
}

// refreshStream updates the index of a route whose content is unchanged.
func (g *gateway) refreshStream(b binding, k record.Key, index uint64) {
	if st := g.streamOf(b); st != nil && st.routes[k].served != nil {
		again := *st.routes[k].served
		again.index = index
		st.routes[k], g.dirtyStreams[st] = contender{&again, st.routes[k].original}, struct{}{}
		if st.best.key == k {
			st.best = st.routes[k]
		}
	}
}

// addContender adds a route to a stream, or replaces it.
func (g *gateway) addContender(st *stream, c contender) {
	g.removeContender(st, c.key)
	st.routes[c.key] = c
	st.consider(c)
	g.countNamed(c.backends(), 1)
}

func (g *gateway) removeContender(st *stream, k record.Key) {
	c, there := st.routes[k]
	if !there {
		return
	}
	delete(st.routes, k)
	g.countNamed(c.backends(), -1)
	if st.best.key == k {
		st.best = contender{}
		for _, c := range st.routes {
			st.consider(c)
		}
	}
}

// consider makes a route the winner if it precedes the current one.
func (st *stream) consider(c contender) {
	if st.best.served == nil ||
		cmp.Or(compareSpecificity(c.original, st.best.original), compareRoute(c.served, st.best.served)) < 0 {
		st.best = c
	}
}

// winner returns the one route that is served: that with the most specific hostname, then the oldest, then the first by
// name. It returns nil if there is none.
func (st *stream) winner() *served { return st.best.served }

// flushStreams rebuilds the cluster, the endpoints and the filter chain of each stream that changed.
func (g *gateway) flushStreams(s *State) {
	g.settleRanges()
	for st := range g.dirtyStreams {
		g.setSends(st, st.backends())
		g.withdraw(resource.Cluster, st.name)
		g.withdraw(resource.Endpoints, st.name)
		for _, r := range st.resources(g, s) {
			g.offer(r)
		}
		if b, err := g.streamBlock(st); err == nil { // check has built the listener's first one
			st.listener.port.chains.put(st.name, b)
			g.dirtyPorts[st.listener.port] = struct{}{}
		}
	}
	if len(g.dirtyStreams) > 0 {
		g.dirtyStreams = map[*stream]struct{}{}
	}
}

// streamsTo returns the endpoints of the streams that send to a backend, read with the given function instead of from
// the log. Endpoints that are part of a cluster, because some of them are DNS names, wait for the log.
func (g *gateway) streamsTo(backend record.Key, s *State, of endpointsOf) (out []resource.Resource) {
	for _, st := range g.streamBackends[backend] {
		if !st.named(s) {
			out = append(out, st.endpoints(g, s, of))
		}
	}
	slices.SortFunc(out, compareResources)
	return slices.CompactFunc(out, func(a, b resource.Resource) bool { return a.Name == b.Name })
}

// parts returns the backends that the stream sends to, without duplicates, in the order of the route.
func (st *stream) parts() (out []record.Key) {
	if winner := st.winner(); winner != nil {
		for _, share := range winner.shares() {
			if share.Backend != nil && !slices.Contains(out, *share.Backend) {
				out = append(out, *share.Backend)
			}
		}
	}
	return out
}

// backends returns the backends that the stream sends to.
func (st *stream) backends() []record.Key {
	if winner := st.winner(); winner != nil {
		return winner.backends()
	}
	return nil
}

// endpoints returns the endpointsOf for committed records.
func (s *State) endpoints(fleet string) endpointsOf {
	return func(k record.Key) (*record.Endpoints, string) { return committed(s.entries[k].forFleet(fleet)) }
}

// resources returns the stream's cluster and its endpoints. The endpoints are part of the cluster if proxies look some
// of them up in DNS.
func (st *stream) resources(g *gateway, s *State) []resource.Resource {
	d, endpoints := st.cluster(g, s), st.endpoints(g, s, s.endpoints(g.fleet))
	if !st.named(s) {
		return d.build(endpoints)
	}
	d.include(endpoints)
	return d.build()
}

// named reports whether some of the winner's endpoints are DNS names.
func (st *stream) named(s *State) bool {
	return slices.ContainsFunc(st.backends(), func(k record.Key) bool {
		b := liveAs[record.Backend](s.entries[k].forFleet(st.fleet))
		return b != nil && (b.Named || b.Import != nil && s.detourNamed(k, b.Import)) && st.sendsTo(s, k)
	})
}

// cluster describes the stream's cluster. It speaks TLS to the winner's backends whose policies require it, if the
// listener terminates TLS, and to backends that require it themselves.
func (st *stream) cluster(g *gateway, s *State) clusterDraft {
	d := newDraft(upstream.Cluster{Name: st.name, Role: upstream.Stream, Protocol: upstream.TCP,
		Level: max(g.record.Level, format.Oldest)}, g.key, g.live)
	if st.listener.Protocol == protocolUDP {
		d.Protocol = upstream.UDP
	}
	if st.winner() != nil && len(st.winner().shares()) > 1 {
		d.Role = upstream.SharedStream
	}
	for _, m := range s.withImported(st.parts()) {
		e := s.entries[m.Key].forFleet(g.fleet)
		b := liveAs[record.Backend](e)
		if b == nil || m.through == nil && !st.sendsTo(s, m.Key) {
			continue
		}
		encrypts := b.TLS != nil && (b.TLS.Own || st.listener.terminates())
		var direct *envoy.BackendTLS
		if encrypts {
			direct = new(g.tlsTo(b.TLS))
			direct.Protocols = nil // exported backends have some, for HTTP
		}
		m.addSockets(&d, e, g, direct, b.TLS != nil && !encrypts)
	}
	st.addSettings(&d, g, s)
	return d
}

// endpoints returns the endpoints of the winner's backends. Each backend is a locality with its weight.
func (st *stream) endpoints(g *gateway, s *State, of endpointsOf) resource.Resource {
	out := resource.Resource{Type: resource.Endpoints, Name: st.name, Index: g.live.Index,
		Parts: []map[string]string{{PartID(g.key): g.live.form}}}
	var parts []envoy.StreamPart
	out.After = st.after(g)
	if winner := st.winner(); winner != nil && !st.closed(g) {
		out.Index = max(out.Index, winner.index)
		out.Parts[0][winner.part] = winner.live.form
		for _, share := range winner.shares() {
			parts = addPart(parts, st.part(s, share, of, &out))
		}
	}
	assignment := envoy.StreamAssignment
	if st.retries(g) {
		assignment = envoy.ConnectionAssignment
	}
	b := assignment(st.name, parts)
	out.Bytes, out.Version = [][]byte{b}, record.Hash(b)
	return out
}

// retries reports whether the stream tries other endpoints if one refuses a connection.
func (st *stream) retries(g *gateway) bool {
	return g.applies(format.UnsentRetries) && st.listener.Protocol != protocolUDP
}

// shares returns the backends to which the route sends its streams, with their weights.
func (s *served) shares() []record.Share {
	var out []record.Share
	for _, r := range s.route.Rules {
		if !s.live.degraded {
			out = append(out, r.Stream...)
		}
	}
	return out
}

// part returns the endpoints of a share, and records in the resource what they were built from.
func (st *stream) part(s *State, share record.Share, of endpointsOf, out *resource.Resource) envoy.StreamPart {
	if share.Backend == nil {
		return envoy.StreamPart{Name: "refused", Weight: share.Weight}
	}
	part := envoy.StreamPart{Name: record.ClusterName(*share.Backend), Weight: share.Weight}
	if b := liveAs[record.Backend](s.entries[*share.Backend].forFleet(st.fleet)); b != nil && b.Import != nil {
		if !b.Missing {
			part.Assignment = envoy.StreamOfImport(s.importMembers(*share.Backend, b.Import, st.fleet, of, out))
		}
		return part
	}
	k := endpointsKey(*share.Backend)
	v, hash := of(k)
	if !st.sendsTo(s, *share.Backend) || v == nil {
		return part
	}
	part.Assignment = v.Direct()
	if e := s.entries[k]; e != nil {
		out.Index = max(out.Index, e.live.Index)
	}
	out.Parts[0][PartID(k)] = hash
	return part
}

// sendsTo reports whether the stream sends to a backend. It does not send to a backend that is not served, nor to one
// that requires TLS itself if the listener passes the client's TLS through: that would be TLS within TLS. Nor
// does it speak unverified TLS, or resolve a hostname, unless its Gateway allows that.
func (st *stream) sendsTo(s *State, backend record.Key) bool {
	_, there := s.cluster(st.fleet)(backend)
	b := liveAs[record.Backend](s.entries[backend].forFleet(st.fleet))
	return there && !(b.TLS != nil && b.TLS.Own && st.listener.passes()) && (!st.verifies || !b.Unverified()) &&
		!st.gateway.refusesHostname(backend, b)
}

// addPart adds a part. It merges parts with the same name, because Envoy would take them for one.
func addPart(parts []envoy.StreamPart, p envoy.StreamPart) []envoy.StreamPart {
	for i := range parts {
		if parts[i].Name == p.Name {
			parts[i].Weight += p.Weight
			return parts
		}
	}
	return append(parts, p)
}

// streamBlock returns what a stream adds to its port: a filter chain, unless it is one of datagrams.
func (g *gateway) streamBlock(st *stream) (block, error) {
	l, b := st.listener, block{uses: []string{st.name}}
	if l.Protocol == protocolUDP {
		return b, nil
	}
	if st.domain != domain(l.hostname) { // else it exists without a route too
		b.parts = map[string]string{}
		for _, r := range st.routes {
			b.index, b.parts[r.part] = max(b.index, r.index), r.live.form
		}
	}
	var tls *tlsv3.DownstreamTlsContext
	if l.terminates() {
		tls = envoy.DownstreamTLS(l.secretsFor(st.domain), nil, l.ALPN...)
	}
	log := g.accessLog(g.config)
	log.ServerNames = g.applies(format.EverydayTraffic)
	chain, err := envoy.StreamChain(l.id+"/"+st.domain, certified{host: anyHost(st.domain)}.names(), tls, st.name, log)
	if err == nil {
		g.retryConnections(chain)
		err = g.edge().ConfigureTLS(chain)
	}
	if err = b.add([]*listenerv3.FilterChain{chain}, err); err == nil {
		err = st.addRefusal(g, &b, chain)
	}
	return b, err
}

// retryConnections makes the chains that forward connections try other endpoints, if the Gateway's format level allows.
func (g *gateway) retryConnections(chains ...*listenerv3.FilterChain) {
	if !g.applies(format.UnsentRetries) {
		return
	}
	for _, chain := range chains {
		envoy.RetryConnections(chain)
	}
}
