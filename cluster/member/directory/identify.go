package directory

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// Identifier assigns identities to objects that have none from an API server. Identify blocks until the replicated
// identity of each observed object has the observed spec hash, or ctx ends.
type Identifier interface {
	Identify(ctx context.Context, cluster string, seen []store.IdentityObservation) ([]store.Identity, error)
}

// errStale means that the objects changed after their identities were requested.
var errStale = errors.New("the objects have changed in the meantime")

// identifyUnlessStale requests identities, and keeps processing file events while it waits. The answer may never come:
// a replica waits until the writer has committed the version that this replica sees, but the writer may already have
// read the next version and never see this one. A stale request is therefore cancelled after a delay. The delay doubles
// each time, so that even objects that change constantly get an identity.
func (r *runner) identifyUnlessStale(ctx context.Context, plan []step) (identities []store.Identity, err error) {
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		identities, err = r.identify(asking, plan)
	}()
	start := time.Now()
	for gaveUp := false; !gaveUp; {
		var giveUp <-chan time.Time
		if r.stale(plan) {
			giveUp = time.After(max(0, r.patience-time.Since(start)))
		}
		gaveUp = r.processNext(done, giveUp, r.files.nextDue())
	}
	cancel()
	<-done
	if err != nil && ctx.Err() == nil && r.stale(plan) {
		r.patience = min(2*r.patience, longestPatience)
		return nil, errStale
	}
	r.patience = patience
	return identities, err
}

// doubt makes the next plan request the identities of a failed request again, even if an object is then as it was last
// delivered. The request may have been committed all the same, and other replicas would wait for good for the identity
// of what they read.
func (r *runner) doubt(plan []step) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range plan {
		if d, was := r.delivered[s.key]; was && specHash(s.desired) != d.specHash {
			d.hash, d.specHash = "doubted", "doubted"
			r.delivered[s.key] = d
		}
	}
}

// stale reports whether the plan requests identities for outdated specs, or delays EndpointSlices.
func (r *runner) stale(plan []step) bool {
	for key := range r.unsent {
		if key.Kind == endpointSlice {
			return true
		}
	}
	return len(r.unsent) > 0 && slices.ContainsFunc(plan, func(s step) bool {
		return r.unsent[s.key] && specHash(s.desired) != specHash(r.files.inventory.desired[s.key])
	})
}

// identifyBatch limits the observations in one request for identities, since each request becomes one log entry.
const identifyBatch = 500

// identify requests the identities of objects that are new, deleted, or of a new generation. It returns one identity
// for each step.
func (r *runner) identify(ctx context.Context, plan []step) ([]store.Identity, error) {
	identities := make([]store.Identity, len(plan))
	var seen []store.IdentityObservation
	var of []int
	ask := func() error {
		if len(seen) == 0 {
			return nil
		}
		answers, err := r.cfg.Identifier.Identify(ctx, r.cfg.Name, seen)
		if err != nil {
			return fmt.Errorf("identifying %d objects of member cluster %s: %w", len(seen), r.cfg.Name, err)
		}
		if len(answers) != len(seen) {
			return fmt.Errorf("identifying %d objects of member cluster %s: got %d identities", len(seen), r.cfg.Name,
				len(answers))
		}
		for i, answer := range answers {
			identities[of[i]] = answer
		}
		seen, of = nil, nil
		return nil
	}
	for i, s := range plan {
		identities[i] = s.before.identity
		hash := specHash(s.desired)
		if s.key.Kind == endpointSlice {
			continue // their identity is never used, and they must be delivered even without a quorum
		}
		if s.before.hash != "" && hash == s.before.specHash {
			continue
		}
		seen = append(seen, store.IdentityObservation{Kind: s.key.Kind, Namespace: s.key.Namespace, Name: s.key.Name,
			SpecHash: hash})
		of = append(of, i)
		if len(seen) == identifyBatch {
			if err := ask(); err != nil {
				return nil, err
			}
		}
	}
	return identities, ask()
}
