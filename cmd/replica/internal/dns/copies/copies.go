// SPDX-License-Identifier: Apache-2.0

// Package copies lets DNS follow the leader. Each cluster with a voter has a copy of the DNSEndpoints, and an
// external-dns. The leader publishes through the copy in its own cluster, and keeps the other copies equal to it.
//
// Two rules keep an old copy out of DNS. First, a new leader makes its own copy equal to the newest copy among a
// majority, which it recognizes by a version that is copied last. Second, external-dns asks the leader before each pass
// (see Gate), so it also stops in a cluster that is cut off, or whose voter is dead. The exceptions are in
// deploy/docs/internals.md.
package copies

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
)

const (
	// stragglerWait is how long a new leader waits for the remaining copies once it has a majority.
	stragglerWait = time.Second
	// versionsPerLeader separates the versions of a leader from those that its predecessor wrote only to its own copy.
	versionsPerLeader = 1 << 32
	// versionHost names the DNSEndpoint that has the version of a copy, and no records. It sorts first, so a copy stops
	// counting as soon as the deletion of its namespace or its CRD begins.
	versionHost = "0.invalid"
)

var versionName = endpoint.Name(versionHost)

// Client is the subset of *endpoint.Client that reaches one cluster.
type Client interface {
	endpoint.Store
	RunExternalDNS(ctx context.Context, run bool) error
	Owner(ctx context.Context) (string, error)
}

// Config describes a leader's term.
type Config struct {
	Own, Home string          // the leader's cluster, and the home cluster
	Clusters  func() []string // Clusters returns the clusters with a voter.
	Connect   func(cluster string) (Client, error)
	Confirm   func(context.Context) error // Confirm returns nil if a majority still backs the leader.
	Log       *slog.Logger
}

// A Keeper keeps the copies while its replica leads.
type Keeper struct {
	mu   sync.Mutex
	term *term // nil unless Lead runs
}

type term struct {
	Config
	mu     *sync.Mutex // the Keeper's
	began  time.Time
	copies map[string]*clusterCopy
	// source is the copy that the others replicate: nil at first, then the newest copy, and finally the leader's own.
	source *clusterCopy
	// version is zero until the leader's own copy is the source. It is outdated once that copy has changed.
	version  uint64
	outdated bool
}

// clusterCopy is what the leader knows of the DNSEndpoints in one cluster.
type clusterCopy struct {
	cluster, owner                 string
	stop                           context.CancelFunc
	objects                        map[string]*endpoint.Object // by name; nil until they are listed
	unchecked                      map[string]bool             // the names that may differ from the source
	readErr, writeErr, workloadErr error
}

func (c *clusterCopy) version() uint64 {
	if o := c.objects[versionName]; o != nil {
		return o.Version
	}
	return 0
}

// Lead keeps the copies until ctx is done.
func (k *Keeper) Lead(ctx context.Context, cfg Config) {
	t := &term{Config: cfg, mu: &k.mu, began: time.Now(), copies: map[string]*clusterCopy{}}
	k.setTerm(t)
	var tending sync.WaitGroup
	defer tending.Wait()
	defer k.setTerm(nil)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for again := true; again; again = loop.Pause(ctx, endpoint.RoundInterval) {
		t.advance(ctx, append(cfg.Clusters(), cfg.Own), &tending)
	}
}

func (k *Keeper) setTerm(t *term) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.term = t
}

// advance tracks the clusters that now have voters, and moves source to its next stage if it can.
func (t *term) advance(ctx context.Context, clusters []string, tending *sync.WaitGroup) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, c := range t.copies {
		if !slices.Contains(clusters, name) {
			c.stop()
			delete(t.copies, name)
		}
	}
	for _, name := range clusters {
		if t.copies[name] == nil {
			ctx, stop := context.WithCancel(ctx)
			c := &clusterCopy{cluster: name, stop: stop, unchecked: map[string]bool{}}
			t.copies[name] = c
			tending.Go(func() {
				contain.Keep(ctx, t.Log, "copying DNSEndpoints", func(ctx context.Context) { t.tend(ctx, c) })
			})
		}
	}
	if t.source == nil {
		t.setSource(t.newest())
	}
	if own := t.copies[t.Own]; t.version == 0 && t.source != nil && own.objects != nil && len(own.unchecked) == 0 {
		t.version, t.outdated = t.source.version()+versionsPerLeader, true
		t.setSource(own)
	}
}

// newest returns the copy to inherit, or nil if too few copies are listed to tell. Until some copy has a version, the
// home cluster's copy counts as the newest.
func (t *term) newest() (best *clusterCopy) {
	listed := 0
	for _, c := range t.copies {
		if c.objects == nil {
			continue
		}
		listed++
		if best == nil || c.version() > best.version() || c.version() == best.version() && c.cluster == t.Home {
			best = c
		}
	}
	if listed == len(t.copies) || 2*listed > len(t.copies) && time.Since(t.began) >= stragglerWait &&
		(best.version() > 0 || best.cluster == t.Home) {
		return best
	}
	return nil
}

func (t *term) setSource(source *clusterCopy) {
	t.source = source
	for _, c := range t.copies {
		t.checkAll(c)
	}
}

func (t *term) checkAll(c *clusterCopy) {
	clear(c.unchecked)
	if t.source == nil || t.source == c {
		return
	}
	for _, objects := range []map[string]*endpoint.Object{c.objects, t.source.objects} {
		for name := range objects {
			c.unchecked[name] = true
		}
	}
}

// observe records what a cluster's API server reports. It ignores DNSEndpoints whose names are not Fleetgate's.
func (t *term) observe(c *clusterCopy, objects map[string]*endpoint.Object, all bool) {
	if all {
		if c.objects == nil {
			c.objects = map[string]*endpoint.Object{}
		}
		for name := range c.objects {
			if objects[name] == nil {
				objects[name] = nil
			}
		}
	}
	for name, o := range objects {
		if o != nil && endpoint.Name(o.Hostname) != name || o.IsCopyOf(c.objects[name]) {
			continue
		}
		c.objects[name] = o
		if o == nil {
			delete(c.objects, name)
		}
		for _, other := range t.copies {
			if other != t.source && (other == c || c == t.source) {
				other.unchecked[name] = true
			}
		}
		t.outdated = t.outdated || c == t.source && (name != versionName || o == nil)
	}
	if all {
		t.checkAll(c)
	}
}

// isPublishing reports whether the external-dns of a cluster may read its copy.
func (t *term) isPublishing(cluster string) bool {
	return t.version > 0 && cluster == t.Own && t.source.version() > 0
}

// AwaitOwn waits until the copy in the leader's cluster is the newest. After a while, it gives up and returns the
// reason.
func (k *Keeper) AwaitOwn(ctx context.Context) error {
	for began := time.Now(); ; {
		err := k.whyNotOwn()
		if err == nil || time.Since(began) > 2*endpoint.RetryInterval || !loop.Pause(ctx, endpoint.RoundInterval/4) {
			return err
		}
	}
}

func (k *Keeper) whyNotOwn() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	t := k.term
	if t != nil && t.version > 0 {
		return nil
	}
	if t == nil || len(t.copies) == 0 {
		return errors.New("the leader has not begun to read the DNSEndpoints")
	}
	if own := t.copies[t.Own]; t.source != nil && own.objects != nil {
		return errors.Join(fmt.Errorf("the leader copies %d DNSEndpoints from cluster %s", len(own.unchecked),
			t.source.cluster), own.writeErr)
	}
	var unread []string
	for name, c := range t.copies {
		if c.objects == nil {
			unread = append(unread, name)
		}
	}
	slices.Sort(unread)
	return fmt.Errorf("the leader cannot tell which DNSEndpoints are the newest, because it cannot read those in %s",
		strings.Join(unread, ", "))
}

// Problems returns what is missing in the setup. It omits unreachable clusters, which are already reported as member
// clusters.
func (k *Keeper) Problems() (out []shard.Problem) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.term == nil {
		return nil
	}
	add := func(format string, args ...any) {
		out = append(out, shard.Problem{Object: "DNS", Message: fmt.Sprintf(format, args...)})
	}
	names, own := slices.Sorted(maps.Keys(k.term.copies)), k.term.copies[k.term.Own]
	if own != nil && len(names) < 3 {
		add("records follow the leader, but there are voters only in %s: three clusters need one that runs",
			strings.Join(names, " and "))
	}
	for _, name := range names {
		c := k.term.copies[name]
		errs := []error{c.workloadErr, c.readErr, c.writeErr}
		switch i := slices.IndexFunc(errs, endpoint.NeedsSetup); {
		case i >= 0:
			add("cluster %s is not set up to change records: %v", name, errs[i])
		case c.owner != "" && own.owner != "" && c.owner != own.owner:
			add("external-dns has the owner %q in cluster %s, and %q in %s, so neither can change the other's records: "+
				"correct the ConfigMap external-dns", c.owner, name, own.owner, own.cluster)
		}
	}
	return out
}
