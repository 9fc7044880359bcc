// SPDX-License-Identifier: Apache-2.0

package copies

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// tend reads and writes one cluster's copy, and starts or stops its external-dns, until ctx is done.
func (t *term) tend(ctx context.Context, c *clusterCopy) {
	client, err := t.Connect(c.cluster)
	for ; err != nil; client, err = t.Connect(c.cluster) {
		t.locked(func() { c.readErr = err })
		if !loop.Pause(ctx, endpoint.RetryInterval) {
			return
		}
	}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	start := func(what string, task func(context.Context)) {
		tasks.Go(func() { contain.Keep(ctx, t.Log, what, task) })
	}
	start("following a copy of the DNSEndpoints", func(ctx context.Context) {
		client.Follow(ctx, func(objects map[string]*endpoint.Object, all bool) {
			t.locked(func() { t.observe(c, objects, all) })
		}, func(err error) { t.locked(func() { c.readErr = err }) })
	})
	start("scaling external-dns", func(ctx context.Context) { t.scale(ctx, c, client) })
	start("writing a copy of the DNSEndpoints", func(ctx context.Context) {
		for pause := endpoint.RoundInterval; loop.Pause(ctx, pause); {
			pause = endpoint.RoundInterval
			if t.writeRound(ctx, c, client) != nil {
				pause = endpoint.RetryInterval
			}
		}
	})
}

func (t *term) locked(do func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	do()
}

// scale runs external-dns only where it may publish. The Gate alone would be safe, but external-dns exits when the Gate
// rejects it, and Kubernetes would then back off for up to five minutes before a restart.
func (t *term) scale(ctx context.Context, c *clusterCopy, client Client) {
	var ran, run bool
	var checked time.Time
	for loop.Pause(ctx, endpoint.RoundInterval) {
		t.locked(func() { run = t.isPublishing(c.cluster) })
		if run == ran && time.Since(checked) < endpoint.RetryInterval {
			continue
		}
		err := client.RunExternalDNS(ctx, run)
		owner, ownerErr := client.Owner(ctx)
		t.locked(func() { c.owner, c.workloadErr = owner, cmp.Or(err, ownerErr) })
		ran, checked = run, time.Now()
	}
}

func (t *term) writeRound(ctx context.Context, c *clusterCopy, client Client) (err error) {
	var writes []*endpoint.Write
	t.locked(func() { writes = t.dueWrites(c) })
	endpoint.WriteAll(ctx, client, writes, t.Log)
	t.locked(func() {
		for _, w := range writes {
			err = cmp.Or(err, w.Err)
			if w.Err == nil {
				t.observe(c, map[string]*endpoint.Object{endpoint.Name(w.Hostname): w.Object}, false)
			}
		}
		c.writeErr, t.outdated = err, t.outdated || err != nil && c == t.source
	})
	return err
}

// dueWrites returns the next writes to a copy. The leader's own copy gets a new version after each change. Any other
// copy gets the version last, once it has everything else.
func (t *term) dueWrites(c *clusterCopy) (out []*endpoint.Write) {
	if c == t.source && t.version > 0 && t.outdated {
		t.version, t.outdated = t.version+1, false
		version := &endpoint.Object{Hostname: versionHost, Version: t.version}
		return []*endpoint.Write{{Hostname: versionHost, Object: version}}
	}
	// If the leader's own copy has lost its version, it is being deleted with its namespace or its CRD.
	if t.source == nil || c.objects == nil || t.version > 0 && t.source.version() == 0 {
		return nil
	}
	check := func(name string) {
		if want, have := t.source.objects[name], c.objects[name]; want.IsCopyOf(have) {
			delete(c.unchecked, name)
		} else {
			out = append(out, &endpoint.Write{Hostname: cmp.Or(want, have).Hostname, Object: want})
		}
	}
	for name := range c.unchecked {
		if len(out) == endpoint.WritesPerRound {
			break
		}
		if name != versionName {
			check(name)
		}
	}
	if len(out) == 0 {
		check(versionName)
	}
	return out
}
