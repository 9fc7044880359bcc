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

// A certificate for traffic between clusters is valid for trafficCertLifetime, and is replaced every
// trafficCertRenewalPeriod. If all replicas go down, that traffic therefore continues for at least trafficCertLifetime
// minus trafficCertRenewalPeriod.
const trafficCertLifetime, trafficCertRenewalPeriod = 90 * 24 * time.Hour, 30 * 24 * time.Hour

// Issuer issues the certificates for traffic between clusters. Package assemble only marks the resources that need a
// certificate (resource.Issue), and each replica issues its own.
type Issuer struct {
	authority atomic.Pointer[pki.Traffic] // nil until an edge replica has received the CA from the group
	now       func() time.Time
	caFile    string    // where an edge replica stores the CA
	caFileKey *seal.Key // encrypts the stored CA
}

// NewIssuer returns the Issuer for a member of the group, which derives its CA from the seal key.
func NewIssuer(ring *seal.Key) (*Issuer, error) {
	i := &Issuer{now: time.Now}
	authority, err := TrafficAuthority(ring)
	i.authority.Store(authority)
	return i, err
}

// OpenEdgeIssuer returns the Issuer for an edge replica, which stores its CA in its data directory.
func OpenEdgeIssuer(dataDir string, key *seal.Key) (*Issuer, error) {
	i := &Issuer{now: time.Now, caFile: filepath.Join(dataDir, "traffic.sealed"), caFileKey: key}
	return i, i.loadAuthority()
}

// Authority returns the CA in use, or nil if there is none yet.
func (i *Issuer) Authority() *pki.Traffic { return i.authority.Load() }

// TrafficAuthority derives the CA for traffic between clusters from the active key of a key ring. Proxies also trust
// the CAs that are derived from the ring's other keys.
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

// currentRenewalPeriod returns how many whole trafficCertRenewalPeriod intervals have passed since the Unix epoch.
func (i *Issuer) currentRenewalPeriod() int64 {
	return i.now().Unix() / int64(trafficCertRenewalPeriod/time.Second)
}

var errNoTrafficCA = errors.New("this edge replica has not received its CA from the group yet")

// issue fills in the certificate of a secret resource, whose name begins with its fleet's name. The resource's version
// is the same on all replicas: certificates from the same CA and period differ, but are interchangeable.
func (i *Issuer) issue(r resource.Resource) (resource.Resource, error) {
	authority := i.authority.Load()
	if authority == nil {
		return r, errNoTrafficCA
	}
	secret := envoy.TrustSecret(r.Name, authority.Root(), false)
	r.Version = authority.ID()
	if r.Issue == resource.Identity {
		chain, key, err := authority.Issue(record.FleetID(path.Dir(r.Name)), i.now().Add(trafficCertLifetime))
		if err != nil {
			return r, err
		}
		secret, r.Version = envoy.TLSSecret(r.Name, chain, key),
			fmt.Sprintf("%s-%d", authority.ID(), i.currentRenewalPeriod())
	}
	b, err := envoy.Marshal(secret)
	r.Bytes = [][]byte{b}
	return r, err
}

// trafficCAAdditionalData is the additional authenticated data with which an edge replica encrypts its stored CA.
var trafficCAAdditionalData = []byte("traffic")

// loadAuthority reads the CA that StoreAuthority stored. A missing or unusable CA is not an error, because the group
// sends the CA again.
func (i *Issuer) loadAuthority() error {
	sealed, err := os.ReadFile(i.caFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading the authority for traffic between clusters: %w", err)
	}
	plain, err := i.caFileKey.Open(sealed, trafficCAAdditionalData)
	if err != nil {
		return nil // The file was encrypted with a key that is lost.
	}
	authority, err := pki.OpenTraffic(plain)
	if err == nil {
		i.authority.Store(authority)
	}
	return nil
}

// StoreAuthority stores the CA that the group has sent to this edge replica, and reissues the certificates with it.
func (p *Pipeline) StoreAuthority(plain []byte) error {
	authority, err := pki.OpenTraffic(plain)
	if err != nil {
		return fmt.Errorf("the group's authority for traffic between clusters: %w", err)
	}
	sealed, err := p.issuer.caFileKey.Seal(plain, trafficCAAdditionalData)
	if err == nil {
		err = atomicfile.Write(p.issuer.caFile, sealed, 0o600)
	}
	if err != nil {
		return fmt.Errorf("storing the authority for traffic between clusters: %w", err)
	}
	p.issuer.authority.Store(authority)
	p.reissueTrafficCerts()
	return nil
}

// UseAuthority replaces the CA after the seal key has changed. If the new CA differs from the old CA, it reissues the
// certificates.
func (p *Pipeline) UseAuthority(authority *pki.Traffic) {
	if p.issuer.authority.Swap(authority).ID() != authority.ID() {
		p.reissueTrafficCerts()
	}
}

// RenewTraffic replaces the certificates for traffic between clusters when a new period begins.
func (p *Pipeline) RenewTraffic(ctx context.Context) error {
	last := p.issuer.currentRenewalPeriod()
	loop.Every(ctx, time.Hour, func() {
		if now := p.issuer.currentRenewalPeriod(); now != last {
			p.reissueTrafficCerts()
			last = now
		}
	})
	return nil
}

// reissueTrafficCerts issues all certificates for traffic between clusters again. It releases mu after each fleet, so a
// configuration change waits for at most one fleet.
func (p *Pipeline) reissueTrafficCerts() {
	for _, fleet := range p.FleetNames() {
		p.reissueFleetTrafficCerts(fleet)
	}
}

func (p *Pipeline) reissueFleetTrafficCerts(fleet string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	u := xds.Update{Fleet: fleet, Index: p.lastChangeIndex[fleet]}
	for _, r := range p.state.Resources(fleet) {
		if r.Issue == resource.None {
			continue
		}
		if r, ok := p.prepareForSending(r); ok {
			u.Resources = append(u.Resources, r)
		}
	}
	if len(u.Resources) > 0 {
		p.runRecoveringForFleet(fleet, func() { p.server.Apply([]xds.Update{u}) })
	}
}
