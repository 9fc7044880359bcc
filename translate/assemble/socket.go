package assemble

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file builds the Envoy listener of a port. Like a RouteConfiguration, the listener is concatenated from
// separately marshalled pieces, so a change rebuilds only the piece that it affects.

// listenerForms lists the forms in which the Envoy listener of a port can be served. Each form has its own resource
// type.
var listenerForms = []resource.Type{resource.Listener, resource.ScopedListener, resource.GrownListener}

// block holds marshalled filter chains and identifies the records that they were built from. A block is replaced, never
// modified.
type block struct {
	bytes     []byte
	numChains int
	uses      []string
	parts     map[string]string
	index     uint64
}

func (b block) equal(c block) bool {
	return bytes.Equal(b.bytes, c.bytes) && b.index == c.index && maps.Equal(b.parts, c.parts) &&
		slices.Equal(b.uses, c.uses)
}

// portChains holds the filter chains of a port.
type portChains struct {
	// by resource type: the chains of the Gateway's own listeners and of all plaintext listeners; nil if not built yet
	own     map[resource.Type]block
	buckets map[int]*chainBucket // all other chains, by a hash of their names
	dirty   bool
}

// chainBucket is one piece of an Envoy listener: the blocks whose names hash to the same bucket.
type chainBucket struct {
	blocks map[string]block
	block  // all blocks joined, in the order of their names
	hash   [sha256.Size]byte
	dirty  bool
}

// put stores a block under a name.
func (c *portChains) put(name string, b block) {
	at := pieceOf(name, pieces)
	in := c.buckets[at]
	if in == nil {
		if c.buckets == nil {
			c.buckets = map[int]*chainBucket{}
		}
		in = &chainBucket{blocks: map[string]block{}}
		c.buckets[at] = in
	}
	if old, known := in.blocks[name]; !known || !old.equal(b) {
		in.blocks[name], in.dirty, c.dirty = b, true, true
	}
}

func (c *portChains) remove(name string) {
	at := pieceOf(name, pieces)
	if in := c.buckets[at]; in != nil {
		delete(in.blocks, name)
		in.dirty, c.dirty = true, true
		if len(in.blocks) == 0 {
			delete(c.buckets, at)
		}
	}
}

func (b *chainBucket) joinBlocks() {
	all := block{parts: make(map[string]string, len(b.blocks))}
	var chains [][]byte
	for _, name := range slices.Sorted(maps.Keys(b.blocks)) {
		one := b.blocks[name]
		chains, all.uses = append(chains, one.bytes), append(all.uses, one.uses...)
		all.numChains, all.index = all.numChains+one.numChains, max(all.index, one.index)
		maps.Copy(all.parts, one.parts)
	}
	all.bytes = slices.Concat(chains...)
	b.block, b.hash, b.dirty = all, sha256.Sum256(all.bytes), false
}

// flushPorts updates the resources of the ports that changed, and drops the ports that have no listeners left.
func (g *gateway) flushPorts() {
	for p := range g.dirtyPorts {
		all := p.chains.own == nil
		p.flushUnservedChain()
		g.flushDirectory(p, all)
		if all {
			g.flushClientCABundle(p)
			g.buildGatewayChains(p)
		}
		if all || p.chains.dirty {
			g.flushEnvoyListener(p)
		}
		if len(p.byHost) == 0 {
			delete(g.ports, p.name)
		}
	}
	// Update the QUIC listeners only after the loop above. A QUIC listener has the same resource name as the Envoy
	// listener of a UDP port, and that loop withdraws the resources of changed ports.
	for p := range g.dirtyPorts {
		g.flushQUIC(g.tcpPort(p))
	}
	if len(g.dirtyPorts) > 0 {
		g.dirtyPorts = map[*port]struct{}{}
	}
}

// flushClientCABundle serves the CA bundle of a port that validates client certificates.
func (g *gateway) flushClientCABundle(p *port) {
	if p.clients == nil || p.udp {
		return
	}
	g.withdraw(resource.Secret, p.clients.name)
	if p.servedByProtocol[protocolHTTPS] == 0 {
		return
	}
	// This cannot fail: the port's chains were built from the same validation settings.
	if r, err := p.clients.resource(g.index); err == nil {
		g.offer(r)
	}
}

// buildGatewayChains builds the filter chains of the Gateway's own listeners and of the plaintext listeners on a port,
// once for each form of the Envoy listener (see listenerForms). These chains inline their connection managers, because
// there are few such chains, and inlining lets a proxy start sooner.
func (g *gateway) buildGatewayChains(p *port) {
	own := filter(g.listeners, func(l *listener) bool { return l.port == p && l.served() })
	slices.SortFunc(own, func(a, b *listener) int { return cmp.Compare(a.id, b.id) })
	if p.servedByProtocol[protocolHTTP] > 0 {
		own = []*listener{p.plaintextListener()}
	}
	p.chains.own, p.quicChains.own = map[resource.Type]block{}, g.gatewayQUICChains(p, own)
	for _, t := range g.forms.listeners() {
		b := block{index: g.index, parts: g.parts[0], uses: g.sharedDependencies(p)}
		for _, l := range own {
			b.uses = append(b.uses, l.secretNames()...)
			switch { // Errors are impossible: gateway.check has built these chains before.
			case l.http():
				_ = g.addInlineChains(&b, l, t, overTCP)
			case l.Protocol == protocolEastWest:
				_ = b.add(g.eastWestChains())
			}
		}
		if p.servedByProtocol[protocolHTTPS] > 0 && b.numChains == 0 {
			_ = b.add(g.validationOnlyChains(p))
		}
		p.chains.own[t] = b
	}
}

// sharedDependencies returns the clusters and secrets that all listeners of a port refer to.
func (g *gateway) sharedDependencies(p *port) (out []string) {
	if g.collector != nil && p.servedByProtocol[protocolHTTP]+p.servedByProtocol[protocolHTTPS] > 0 {
		out = append(out, record.ClusterName(*g.collector))
	}
	if p.clients != nil && p.servedByProtocol[protocolHTTPS] > 0 {
		out = append(out, p.clients.name)
	}
	if p.servedByProtocol[protocolEastWest] > 0 {
		out = append(out, identityName(g.fleet), trustName(g.fleet))
	}
	return out
}

// listenerHeadAndTail returns the bytes of a port's Envoy listener before and after its filter chains. Any change to
// these bytes closes all connections, so the only property of the port's listeners that they depend on is the protocol
// family.
func (g *gateway) listenerHeadAndTail(p *port, kind string) (head, tail []byte, err error) {
	address := g.config.ListenAddress
	m, err := envoy.Listener(p.name, address, p.number, kind == protocolTLS || kind == protocolEastWest,
		g.edge().ProxyProtocol, nil, nil)
	if err == nil {
		g.edge().Keepalive.Configure(m.TcpKeepalive)
	}
	if p.udp {
		m, err = envoy.DatagramListener(p.name, address, p.number, datagramsName(g.fleet, p.number))
	}
	if err != nil {
		return nil, nil, err
	}
	if p.udp && g.applies(format.EverydayTraffic) {
		envoy.AllowLargeDatagrams(m)
	}
	return envoy.AroundChains(m)
}

// flushEnvoyListener rebuilds the Envoy listener of a port, in each of its forms (see listenerForms).
func (g *gateway) flushEnvoyListener(p *port) {
	p.chains.dirty = false
	for _, t := range listenerForms {
		g.withdraw(t, p.name)
	}
	if !p.served() {
		return
	}
	head, tail, err := g.listenerHeadAndTail(p, p.highestPrecedenceListener.protocolFamily())
	if err != nil {
		return // This is not expected: gateway.check has built the listener before.
	}
	g.offerEnvoyListener(p.name, head, &p.chains, tail)
}

// offerEnvoyListener adds an Envoy listener to the Gateway's resources, once for each form (resource type) that the
// Gateway serves.
func (g *gateway) offerEnvoyListener(name string, head []byte, c *portChains, tail []byte) {
	buckets := make([]*chainBucket, 0, len(c.buckets))
	for at := range pieces {
		if b := c.buckets[at]; b != nil {
			buckets = append(buckets, b)
			if b.dirty {
				b.joinBlocks()
			}
		}
	}
	for _, t := range g.forms.listeners() {
		r := joinListener(head, c.own[t], buckets, tail)
		r.Type, r.Name = t, name
		g.offer(g.tagVersionWithForm(r))
	}
}

// joinListener joins the pieces of an Envoy listener. The version is a hash of the listener's bytes, with each bucket
// replaced by its hash.
func joinListener(head []byte, own block, buckets []*chainBucket, tail []byte) resource.Resource {
	start := slices.Concat(head, own.bytes)
	r := resource.Resource{Index: own.index, Chains: own.numChains, Uses: slices.Clone(own.uses),
		Bytes: append(make([][]byte, 0, len(buckets)+2), start),
		Parts: append(make(resource.Parts, 0, len(buckets)+1), own.parts)}
	hashed := append(make([]byte, 0, len(start)+len(buckets)*sha256.Size+len(tail)), start...)
	for _, b := range buckets {
		r.Index, r.Chains = max(r.Index, b.index), r.Chains+b.numChains
		r.Parts, r.Uses = append(r.Parts, b.parts), append(r.Uses, b.uses...)
		if len(b.bytes) > 0 {
			r.Bytes, hashed = append(r.Bytes, b.bytes), append(hashed, b.hash[:]...)
		}
	}
	slices.Sort(r.Uses)
	r.Bytes, r.Version, r.Uses = append(r.Bytes, tail), record.Hash(append(hashed, tail...)), slices.Compact(r.Uses)
	return r
}

// tagVersionWithForm appends a suffix to the version of a scoped or grown listener resource, so that the version tells
// its form. It also sets Initial if the resource is the scoped form and the Gateway serves that form first.
func (g *gateway) tagVersionWithForm(r resource.Resource) resource.Resource {
	switch {
	case r.Type == resource.ScopedListener || g.forms == onlyScoped:
		r.Version += resource.ScopedVersion
	case r.Type == resource.GrownListener:
		r.Version += resource.GrownVersion
	}
	r.Initial = r.Type == resource.ScopedListener && g.forms == scopedFirst
	return r
}

// serveChains adds the filter chains of a served ListenerSet listener to its port. For one of the Gateway's own
// listeners, it makes the port rebuild their chains.
func (g *gateway) serveChains(l *listener) {
	if l.set == nil {
		l.port.chains.own = nil
	}
	for _, st := range l.flows {
		g.dirtyStreams[st] = struct{}{}
	}
	if l.set == nil || !l.served() {
		return
	}
	// Rebuild the chains, except for an HTTPS listener whose certificates field is nil. That listener's chains depend
	// on no other listener, so it keeps the ones that gateway.check has built.
	if l.Protocol != protocolHTTPS || l.certificates != nil {
		l.block, l.managers, _ = g.listenerSetChains(l) // This cannot fail: gateway.check has built the chains before.
	}
	l.port.chains.put(l.id, l.block)
	g.updateQUICChains(l)
	for _, m := range l.managers {
		g.offer(m)
	}
}

// unserveChains undoes serveChains.
func (g *gateway) unserveChains(l *listener) {
	if l.set == nil {
		l.port.chains.own = nil
		return
	}
	l.port.chains.remove(l.id)
	l.port.quicChains.remove(l.id)
	for _, m := range l.managers {
		g.withdraw(m.Type, m.Name)
	}
}
