package assemble

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file builds the Envoy listener of a port. Like a RouteConfiguration, it consists of pieces, of which a change
// rebuilds only one.

// listenerForms are all types as which the Envoy listener of a port can be served.
var listenerForms = []resource.Type{resource.Listener, resource.ScopedListener, resource.GrownListener}

// block is some marshalled filter chains, with what they were built from. It is replaced, never modified.
type block struct {
	bytes  []byte
	chains int
	uses   []string
	parts  map[string]string
	index  uint64
}

func (b block) equal(c block) bool {
	return bytes.Equal(b.bytes, c.bytes) && b.index == c.index && maps.Equal(b.parts, c.parts) &&
		slices.Equal(b.uses, c.uses)
}

// portChains holds the filter chains of a port.
type portChains struct {
	own     map[resource.Type]block // chains of the Gateway's own listeners and of plaintext ones; nil = to be built
	buckets map[int]*bucket         // all other chains, by a hash of their names
	dirty   bool
}

// bucket is a piece of an Envoy listener.
type bucket struct {
	blocks map[string]block
	block  // all of them, sorted by name
	hash   [sha256.Size]byte
	dirty  bool
}

// put stores the block with a name.
func (c *portChains) put(name string, b block) {
	at := pieceOf(name, pieces)
	in := c.buckets[at]
	if in == nil {
		if c.buckets == nil {
			c.buckets = map[int]*bucket{}
		}
		in = &bucket{blocks: map[string]block{}}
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

func (b *bucket) flush() {
	all := block{parts: make(map[string]string, len(b.blocks))}
	var chains [][]byte
	for _, name := range slices.Sorted(maps.Keys(b.blocks)) {
		one := b.blocks[name]
		chains, all.uses = append(chains, one.bytes), append(all.uses, one.uses...)
		all.chains, all.index = all.chains+one.chains, max(all.index, one.index)
		maps.Copy(all.parts, one.parts)
	}
	all.bytes = slices.Concat(chains...)
	b.block, b.hash, b.dirty = all, sha256.Sum256(all.bytes), false
}

// flushPorts updates the resources of the ports that changed, and drops the ports that have no listeners left.
func (g *gateway) flushPorts() {
	for p := range g.dirtyPorts {
		all := p.chains.own == nil
		p.flushUnserved()
		g.flushDirectory(p, all)
		if all {
			g.flushTrust(p)
			g.buildOwn(p)
		}
		if all || p.chains.dirty {
			g.flushSocket(p)
		}
		if len(p.byHost) == 0 {
			delete(g.ports, p.name)
		}
	}
	for p := range g.dirtyPorts { // after the UDP ports, whose names these take
		g.flushQUIC(g.tcpPort(p))
	}
	if len(g.dirtyPorts) > 0 {
		g.dirtyPorts = map[*port]struct{}{}
	}
}

// flushTrust serves the CA bundle of a port that validates client certificates.
func (g *gateway) flushTrust(p *port) {
	if p.clients == nil || p.udp {
		return
	}
	g.withdraw(resource.Secret, p.clients.name)
	if p.serving[protocolHTTPS] == 0 {
		return
	}
	if r, err := p.clients.resource(g.index); err == nil { // the port's chains were built from the same validation
		g.offer(r)
	}
}

// buildOwn builds the chains that differ between the forms of a port. They contain their connection managers: there are
// few of them, and a proxy starts sooner.
func (g *gateway) buildOwn(p *port) {
	own := filter(g.listeners, func(l *listener) bool { return l.port == p && l.served() })
	slices.SortFunc(own, func(a, b *listener) int { return cmp.Compare(a.id, b.id) })
	if p.serving[protocolHTTP] > 0 {
		own = []*listener{p.plaintext()}
	}
	p.chains.own, p.quic.own = map[resource.Type]block{}, g.ownQUIC(p, own)
	for _, t := range g.forms.listeners() {
		b := block{index: g.index, parts: g.parts[0], uses: g.usedBy(p)}
		for _, l := range own {
			b.uses = append(b.uses, l.secretNames()...)
			switch { // check has built them before
			case l.http():
				_ = g.addInline(&b, l, t, overTCP)
			case l.Protocol == protocolEastWest:
				_ = b.add(g.entranceChains())
			}
		}
		if p.serving[protocolHTTPS] > 0 && b.chains == 0 {
			_ = b.add(g.trialChains(p))
		}
		p.chains.own[t] = b
	}
}

// usedBy returns the clusters and secrets that all listeners of a port refer to.
func (g *gateway) usedBy(p *port) (out []string) {
	if g.collector != nil && p.serving[protocolHTTP]+p.serving[protocolHTTPS] > 0 {
		out = append(out, record.ClusterName(*g.collector))
	}
	if p.clients != nil && p.serving[protocolHTTPS] > 0 {
		out = append(out, p.clients.name)
	}
	if p.serving[protocolEastWest] > 0 {
		out = append(out, identityName(g.fleet), trustName(g.fleet))
	}
	return out
}

// around returns the bytes of a port's Envoy listener before and after its chains. They depend only on the kind of its
// listeners, since any change of them closes all connections.
func (g *gateway) around(p *port, kind string) (head, tail []byte, err error) {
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
	return envoy.AroundChains(m)
}

// flushSocket updates the Envoy listener of a port in all forms.
func (g *gateway) flushSocket(p *port) {
	p.chains.dirty = false
	for _, t := range listenerForms {
		g.withdraw(t, p.name)
	}
	if !p.served() {
		return
	}
	head, tail, err := g.around(p, p.first.kind())
	if err != nil {
		return // not expected: check has built it before
	}
	g.offerSocket(p.name, head, &p.chains, tail)
}

// offerSocket offers an Envoy listener in all forms.
func (g *gateway) offerSocket(name string, head []byte, c *portChains, tail []byte) {
	buckets := make([]*bucket, 0, len(c.buckets))
	for at := range pieces {
		if b := c.buckets[at]; b != nil {
			buckets = append(buckets, b)
			if b.dirty {
				b.flush()
			}
		}
	}
	for _, t := range g.forms.listeners() {
		r := socketOf(head, c.own[t], buckets, tail)
		r.Type, r.Name = t, name
		g.offer(g.inForm(r))
	}
}

// socketOf joins the pieces of an Envoy listener. Its version is a hash of its bytes, in which hashes stand for
// buckets.
func socketOf(head []byte, own block, buckets []*bucket, tail []byte) resource.Resource {
	start := slices.Concat(head, own.bytes)
	r := resource.Resource{Index: own.index, Chains: own.chains, Uses: slices.Clone(own.uses),
		Bytes: append(make([][]byte, 0, len(buckets)+2), start),
		Parts: append(make(resource.Parts, 0, len(buckets)+1), own.parts)}
	hashed := append(make([]byte, 0, len(start)+len(buckets)*sha256.Size+len(tail)), start...)
	for _, b := range buckets {
		r.Index, r.Chains = max(r.Index, b.index), r.Chains+b.chains
		r.Parts, r.Uses = append(r.Parts, b.parts), append(r.Uses, b.uses...)
		if len(b.bytes) > 0 {
			r.Bytes, hashed = append(r.Bytes, b.bytes), append(hashed, b.hash[:]...)
		}
	}
	slices.Sort(r.Uses)
	r.Bytes, r.Version, r.Uses = append(r.Bytes, tail), record.Hash(append(hashed, tail...)), slices.Compact(r.Uses)
	return r
}

// inForm marks a listener as being of the form that its type stands for.
func (g *gateway) inForm(r resource.Resource) resource.Resource {
	switch {
	case r.Type == resource.ScopedListener || g.forms == onlyScoped:
		r.Version += resource.ScopedVersion
	case r.Type == resource.GrownListener:
		r.Version += resource.GrownVersion
	}
	r.Initial = r.Type == resource.ScopedListener && g.forms == scopedFirst
	return r
}

// serveChains puts the filter chains of a listener into its port, if it is served.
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
	if l.Protocol != protocolHTTPS || l.certificates != nil { // else those of check depend on no other listener
		l.block, l.managers, _ = g.blockOf(l) // check has built them before
	}
	l.port.chains.put(l.id, l.block)
	g.serveQUIC(l)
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
	l.port.quic.remove(l.id)
	for _, m := range l.managers {
		g.withdraw(m.Type, m.Name)
	}
}
