package converge

import (
	"context"
	"errors"
	"log/slog"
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

// Departed holds the proxies whose pods were deleted while they were connected. Their certificates remain valid for
// days, but such a proxy is neither served nor issued another certificate.
type Departed struct {
	mu    sync.Mutex
	since map[xds.Identity]time.Time
}

// Has reports whether the pod of a proxy was deleted.
func (d *Departed) Has(who xds.Identity) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, gone := d.since[who]
	return gone
}

// Refuse implements xds.Config.Refuse.
func (d *Departed) Refuse(who xds.Identity) error {
	if d.Has(who) {
		return errors.New("the pod of this proxy was deleted, so its certificate is no longer accepted")
	}
	return nil
}

// note records the connected proxies of a cluster whose pods do not exist, and returns how many are new. The pods must
// have been listed after the proxies were seen connected. One wrong list must not cut off a fleet: a pod that reappears
// is served again, and a list without any of the proxies is ignored.
func (d *Departed) note(connected []xds.Identity, there map[string]bool, now time.Time) int {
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
		if _, known := d.since[who]; !known && IsUID(who.Proxy) && !there[who.Proxy] {
			d.since[who] = now
		}
	}
	return len(d.since) - before
}

// clusters returns the clusters of departed proxies.
func (d *Departed) clusters() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	of := map[string]bool{}
	for who := range d.since {
		of[who.Cluster] = true
	}
	return slices.Collect(maps.Keys(of))
}

// IsUID reports whether a proxy's name is the UID of a pod. Proxies that are started by hand have other names.
func IsUID(proxy string) bool { return len(proxy) == 36 && strings.Count(proxy, "-") == 4 }

// PodChecker finds the connected proxies whose pods were deleted.
type PodChecker struct {
	Departed *Departed
	Server   *xds.Server
	// InPods reports whether the proxies of a fleet run in pods that Fleetgate has created.
	InPods func(fleet string) bool
	// Lister returns the function that lists the UIDs of those pods in a cluster, or nil if there is none.
	Lister func(cluster string) func(context.Context) (map[string]bool, error)
	Log    *slog.Logger
}

// Run periodically disconnects the proxies of deleted pods, until ctx is done.
func (c *PodChecker) Run(ctx context.Context) error {
	loop.Every(ctx, podCheckInterval, func() { c.disconnectDeletedPods(ctx) })
	return nil
}

// disconnectDeletedPods ends the streams of proxies whose pods were deleted. If a cluster's API server does not answer,
// its proxies keep their streams.
func (c *PodChecker) disconnectDeletedPods(ctx context.Context) {
	connected := map[string][]xds.Identity{}
	for _, who := range c.Server.Identities() {
		if c.InPods(who.Fleet()) {
			connected[who.Cluster] = append(connected[who.Cluster], who)
		}
	}
	for _, cluster := range c.Departed.clusters() { // their pods may exist after all
		if _, asked := connected[cluster]; !asked {
			connected[cluster] = nil
		}
	}
	var running sync.WaitGroup
	for cluster, proxies := range connected {
		pods := c.Lister(cluster)
		if pods == nil {
			continue
		}
		running.Go(func() {
			there, err := pods(ctx)
			if err != nil {
				c.Log.Debug("cannot determine which pods were deleted", "cluster", cluster, "err", err)
				return
			}
			if n := c.Departed.note(proxies, there, time.Now()); n > 0 {
				c.Log.Info("disconnected proxies whose pods were deleted", "cluster", cluster, "proxies", n)
			}
		})
	}
	running.Wait()
	c.Server.Recheck()
}
