package serving

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// A certificate for traffic between clusters is valid for trafficLife, and replaced every trafficPeriod. The difference
// is how long traffic continues if all replicas are down.
const trafficLife, trafficPeriod = 90 * 24 * time.Hour, 30 * 24 * time.Hour

// Issuer issues the certificates that package assemble leaves to each replica (resource.Issue).
type Issuer struct {
	authority atomic.Pointer[pki.Traffic] // nil = an edge replica that has not received it from the group yet
	now       func() time.Time
	file      string    // where an edge replica stores the authority
	key       *seal.Key // seals that file
}

// NewIssuer returns the issuer of a replica of the group, which derives its authority from the seal key.
func NewIssuer(ring *seal.Key) (*Issuer, error) {
	i := &Issuer{now: time.Now}
	authority, err := TrafficAuthority(ring)
	i.authority.Store(authority)
	return i, err
}

// OpenEdgeIssuer returns the issuer of an edge replica, which keeps its authority in its data directory.
func OpenEdgeIssuer(dataDir string, key *seal.Key) (*Issuer, error) {
	i := &Issuer{now: time.Now, file: filepath.Join(dataDir, "traffic.sealed"), key: key}
	return i, i.read()
}

// Authority returns the authority in use, nil = there is none yet.
func (i *Issuer) Authority() *pki.Traffic { return i.authority.Load() }

// TrafficAuthority derives the authority from the key that seals. Proxies also trust those of the ring's other keys.
func TrafficAuthority(ring *seal.Key) (authority *pki.Traffic, err error) {
	for _, key := range ring.Split() {
		next, err := pki.NewTraffic(key.Derived())
		if err != nil {
			return nil, err
		}
		if authority != nil {
			next = authority.Trusting(next)
		}
		authority = next
	}
	return authority, nil
}

// period returns the number of the current period.
func (i *Issuer) period() int64 { return i.now().Unix() / int64(trafficPeriod/time.Second) }

var errNoAuthority = errors.New("this edge replica has not received its CA from the group yet")

// issue completes a resource, whose name begins with that of its fleet. The version is the same on all replicas:
// certificates of one authority and period differ, but are equally good.
func (i *Issuer) issue(r resource.Resource) (resource.Resource, error) {
	authority := i.authority.Load()
	if authority == nil {
		return r, errNoAuthority
	}
	secret := envoy.TrustSecret(r.Name, authority.Root(), false)
	r.Version = authority.ID()
	if r.Issue == resource.Identity {
		chain, key, err := authority.Issue(record.FleetID(path.Dir(r.Name)), i.now().Add(trafficLife))
		if err != nil {
			return r, err
		}
		secret, r.Version = envoy.TLSSecret(r.Name, chain, key), fmt.Sprintf("%s-%d", authority.ID(), i.period())
	}
	b, err := envoy.Marshal(secret)
	r.Bytes = [][]byte{b}
	return r, err
}

// trafficContext is the additional data with which an edge replica seals its authority for traffic between clusters.
var trafficContext = []byte("traffic")

// read reads the authority that TakeAuthority stored. Without a usable one, the group sends another.
func (i *Issuer) read() error {
	sealed, err := os.ReadFile(i.file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading the authority for traffic between clusters: %w", err)
	}
	plain, err := i.key.Open(sealed, trafficContext)
	if err != nil {
		return nil // sealed with a key that is lost
	}
	authority, err := pki.OpenTraffic(plain)
	if err == nil {
		i.authority.Store(authority)
	}
	return nil
}

// TakeAuthority stores the authority that the group sends to this edge replica, and uses it.
func (p *Pipeline) TakeAuthority(plain []byte) error {
	authority, err := pki.OpenTraffic(plain)
	if err != nil {
		return fmt.Errorf("the group's authority for traffic between clusters: %w", err)
	}
	sealed, err := p.issuer.key.Seal(plain, trafficContext)
	if err == nil {
		err = atomicfile.Write(p.issuer.file, sealed, 0o600)
	}
	if err != nil {
		return fmt.Errorf("storing the authority for traffic between clusters: %w", err)
	}
	p.issuer.authority.Store(authority)
	p.reissue()
	return nil
}

// UseAuthority replaces the authority after a change of the seal key, and the certificates if it is another one.
func (p *Pipeline) UseAuthority(authority *pki.Traffic) {
	if p.issuer.authority.Swap(authority).ID() != authority.ID() {
		p.reissue()
	}
}

// RenewTraffic replaces the certificates for traffic between clusters when a new period begins.
func (p *Pipeline) RenewTraffic(ctx context.Context) error {
	last := p.issuer.period()
	loop.Every(ctx, time.Hour, func() {
		if now := p.issuer.period(); now != last {
			p.reissue()
			last = now
		}
	})
	return nil
}

// reissue issues all certificates again. Changes wait for one fleet at most.
func (p *Pipeline) reissue() {
	for _, fleet := range p.FleetNames() {
		p.reissueFor(fleet)
	}
}

func (p *Pipeline) reissueFor(fleet string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	u := xds.Update{Fleet: fleet, Index: p.fleets[fleet]}
	for _, r := range p.state.Resources(fleet) {
		if r.Issue == resource.None {
			continue
		}
		if r, ok := p.unseal(r); ok {
			u.Resources = append(u.Resources, r)
		}
	}
	if len(u.Resources) > 0 {
		p.guard(fleet, func() { p.server.Apply([]xds.Update{u}) })
	}
}
