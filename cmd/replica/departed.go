package replica

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/xds"
)

// podCheckInterval is the interval at which the pods of connected proxies are checked.
const podCheckInterval = 3 * time.Minute

// departed holds the proxies whose pods were deleted while they were connected. Their certificates remain valid for
// days, but such a proxy is neither served nor issued another certificate.
type departed struct {
	mu    sync.Mutex
	since map[xds.Identity]time.Time
}

func (d *departed) has(who xds.Identity) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, gone := d.since[who]
	return gone
}

func (d *departed) refuse(who xds.Identity) error {
	if d.has(who) {
		return errors.New("the pod of this proxy was deleted, so its certificate is no longer accepted")
	}
	return nil
}

// note records the connected proxies of a cluster whose pods do not exist, and returns how many are new. The pods must
// have been listed after the proxies were seen connected. One wrong list must not cut off a fleet: a pod that reappears
// is served again, and a list without any of the proxies is ignored.
func (d *departed) note(connected []xds.Identity, there map[string]bool, now time.Time) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.since == nil {
		d.since = map[xds.Identity]time.Time{}
	}
	for who, since := range d.since {
		if there[who.Proxy] || now.Sub(since) > enroll.MaxRenewal { // its certificate has expired
			delete(d.since, who)
		}
	}
	if !slices.ContainsFunc(connected, func(who xds.Identity) bool { return there[who.Proxy] }) {
		return 0
	}
	before := len(d.since)
	for _, who := range connected {
		if _, known := d.since[who]; !known && isUID(who.Proxy) && !there[who.Proxy] {
			d.since[who] = now
		}
	}
	return len(d.since) - before
}

// clusters returns the clusters of departed proxies.
func (d *departed) clusters() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	of := map[string]bool{}
	for who := range d.since {
		of[who.Cluster] = true
	}
	return slices.Collect(maps.Keys(of))
}

// isUID reports whether a proxy's name is the UID of a pod. Proxies that are started by hand have other names.
func isUID(proxy string) bool { return len(proxy) == 36 && strings.Count(proxy, "-") == 4 }

// checkPods periodically disconnects the proxies of deleted pods, until ctx is done.
func (r *replica) checkPods(ctx context.Context) error {
	loop.Every(ctx, podCheckInterval, func() { r.disconnectDeletedPods(ctx) })
	return nil
}

// disconnectDeletedPods ends the streams of proxies whose pods were deleted. If a cluster's API server does not answer,
// its proxies keep their streams.
func (r *replica) disconnectDeletedPods(ctx context.Context) {
	connected := map[string][]xds.Identity{}
	for _, who := range r.xds.Identities() {
		if entry, _ := r.db.Fleet(who.Fleet()); entry.Provisioned || r.cfg.EdgeOf != "" {
			connected[who.Cluster] = append(connected[who.Cluster], who)
		}
	}
	for _, cluster := range r.departed.clusters() { // their pods may exist after all
		if _, asked := connected[cluster]; !asked {
			connected[cluster] = nil
		}
	}
	var running sync.WaitGroup
	for cluster, proxies := range connected {
		c := r.members.get(cluster)
		if c == nil || c.infrastructure == nil {
			continue
		}
		running.Go(func() {
			there, err := c.infrastructure.Pods(ctx)
			if err != nil {
				r.log.Debug("cannot determine which pods were deleted", "cluster", cluster, "err", err)
				return
			}
			if n := r.departed.note(proxies, there, time.Now()); n > 0 {
				r.log.Info("disconnected proxies whose pods were deleted", "cluster", cluster, "proxies", n)
			}
		})
	}
	running.Wait()
	r.xds.Recheck()
}
