package metrics

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxCertificateSeries is how many certificates per cluster get a series. The certificates that expire first are
// chosen.
const maxCertificateSeries = 20

// Certificates tracks the expiry of the certificates that Envoys present. It is empty except on the leader.
type Certificates struct {
	collector[*Certificates]

	mu        sync.Mutex
	expiry    map[record.Key]int64
	byCluster map[string][]certificate // sorted by expiry, earliest first
}

type certificate struct {
	key    record.Key
	expiry int64 // Unix seconds
}

func (a certificate) compare(b certificate) int {
	return cmp.Or(cmp.Compare(a.expiry, b.expiry), a.key.Compare(b.key))
}

// Secrets gives access to the encrypted Secrets in a store, and holds the function that decrypts them.
type Secrets struct {
	Store   *store.Store
	Decrypt func(sealed, additional []byte) ([]byte, error)
}

func newCertificates() *Certificates {
	c := &Certificates{expiry: map[record.Key]int64{}, byCluster: map[string][]certificate{}}
	c.collector = collector[*Certificates]{certificateFamilies, func() (*Certificates, bool) { return c, true }}
	return c
}

// Follow reads all Secrets, and then every Secret that changes, until ctx is done. It clears the metrics when it
// returns.
func (c *Certificates) Follow(ctx context.Context, from Secrets) error {
	events, cancel := from.Store.Subscribe() // Subscribe before the scan, so that no change is missed.
	defer cancel()
	defer c.clearAll()
	for e, ok := (store.Event{Reset: true}), true; ok; {
		if e.Reset {
			if err := c.readAll(ctx, from); err != nil {
				return err
			}
		}
		for _, change := range e.Changes {
			if change.Key.Kind == record.KindSecret {
				c.setExpiry(change.Key, from.expiryOf(change.Record))
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case e, ok = <-events:
		}
	}
	return nil
}

func (c *Certificates) readAll(ctx context.Context, from Secrets) error {
	c.clearAll()
	all, err := from.Store.List(record.KindSecret, "")
	for _, r := range all {
		if ctx.Err() == nil {
			c.setExpiry(r.Key, from.expiryOf(r))
		}
	}
	return err
}

// expiryOf returns when the certificate in a Secret's record expires, or zero if the record has no certificate. That is
// the case for an unusable Secret, whose listener is reported as invalid instead. Only the first certificate of a chain
// counts, because clients may not need the rest.
func (s Secrets) expiryOf(r *store.Record) (expiry time.Time) {
	var sealed record.Secret
	if r == nil || record.Unmarshal(r.Cur.Payload, &sealed) != nil || len(sealed.Sealed) == 0 {
		return expiry
	}
	plain, err := s.Decrypt(sealed.Sealed, translate.SecretContext(r.Key))
	if err != nil {
		return expiry
	}
	return pki.FirstExpiry(problems.ChainOf(plain))
}

// setExpiry records when a certificate expires. A zero time removes the certificate.
func (c *Certificates) setExpiry(k record.Key, expiry time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.byCluster[k.Cluster]
	if old, known := c.expiry[k]; known {
		i, _ := slices.BinarySearchFunc(all, certificate{k, old}, certificate.compare)
		all = slices.Delete(all, i, i+1)
		delete(c.expiry, k)
	}
	if !expiry.IsZero() {
		next := certificate{k, expiry.Unix()}
		i, _ := slices.BinarySearchFunc(all, next, certificate.compare)
		all, c.expiry[k] = slices.Insert(all, i, next), next.expiry
	}
	c.byCluster[k.Cluster] = all
	if len(all) == 0 {
		delete(c.byCluster, k.Cluster)
	}
}

func (c *Certificates) clearAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.expiry)
	clear(c.byCluster)
}

// Collect implements prometheus.Collector.
func (c *Certificates) Collect(out chan<- prometheus.Metric) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.collector.Collect(out)
}

var certificateFamilies = []family[*Certificates]{
	gauge("fleetgate_listener_certificate_expiry_timestamp_seconds", "Only on the leader: when the certificate in a "+
		"Secret expires that a listener serves, or that Envoy presents to backends. It names the first 20 "+
		"of each cluster.",
		func(c *Certificates, emit emit) {
			for cluster, all := range c.byCluster {
				for _, one := range all[:min(len(all), maxCertificateSeries)] {
					emit(float64(one.expiry), cluster, "Secret "+one.key.Namespace+"/"+one.key.Name)
				}
			}
		}, "cluster", "object"),
}
