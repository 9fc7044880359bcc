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

// Departed holds the proxies whose pods were deleted while the proxies were connected. Replicas send these proxies
// neither configuration nor new certificates, although the proxies' current certificates remain valid for days.
type Departed struct {
	mu         sync.Mutex
	detectedAt map[xds.Identity]time.Time
}

// Has reports whether the pod of a proxy was deleted.
func (d *Departed) Has(who xds.Identity) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	_, gone := d.detectedAt[who]
	return gone
}

// Refuse implements xds.Config.Refuse.
func (d *Departed) Refuse(who xds.Identity) error {
	if d.Has(who) {
		return errors.New("the pod of this proxy was deleted, so its certificate is no longer accepted")
	}
	return nil
}

// update records which of a cluster's connected proxies have no pod in podUIDs, and returns how many proxies it has
// added. The pods must have been listed after the proxies were seen connected, or a new pod would seem deleted.
//
// Two rules keep one wrong pod list from cutting off a fleet. A proxy whose pod reappears is served again. A list that
// contains the pod of no connected proxy marks no proxy as deleted.
func (d *Departed) update(connected []xds.Identity, podUIDs map[string]bool, now time.Time) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.detectedAt == nil {
		d.detectedAt = map[xds.Identity]time.Time{}
	}
	for who, since := range d.detectedAt {
		// Forget the proxy if its pod is listed again, or if its certificate has expired by now.
		if podUIDs[who.Proxy] || now.Sub(since) > enroll.MaxRenewal {
			delete(d.detectedAt, who)
		}
	}
	if !slices.ContainsFunc(connected, func(who xds.Identity) bool { return podUIDs[who.Proxy] }) {
		return 0
	}
	before := len(d.detectedAt)
	for _, who := range connected {
		if _, known := d.detectedAt[who]; !known && IsPodUID(who.Proxy) && !podUIDs[who.Proxy] {
			d.detectedAt[who] = now
		}
	}
	return len(d.detectedAt) - before
}

// clusters returns the member clusters that have proxies with deleted pods.
func (d *Departed) clusters() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	of := map[string]bool{}
	for who := range d.detectedAt {
		of[who.Cluster] = true
	}
	return slices.Collect(maps.Keys(of))
}

// IsPodUID reports whether a proxy's name is the UID of a pod. Proxies that are started by hand have other names.
func IsPodUID(proxy string) bool { return len(proxy) == 36 && strings.Count(proxy, "-") == 4 }

// PodChecker finds the connected proxies whose pods were deleted.
type PodChecker struct {
	Deleted *Departed
	Server  *xds.Server
	// RunsInPods reports whether the proxies of a fleet run in pods that Fleetgate has created.
	RunsInPods func(fleet string) bool
	// Lister returns a function that lists the UIDs of the proxy pods in a cluster, or nil if they cannot be listed.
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
		if c.RunsInPods(who.Fleet()) {
			connected[who.Cluster] = append(connected[who.Cluster], who)
		}
	}
	// Also check the clusters of proxies that were already cut off, because their pods may turn out to exist.
	for _, cluster := range c.Deleted.clusters() {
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
			if n := c.Deleted.update(proxies, there, time.Now()); n > 0 {
				c.Log.Info("disconnected proxies whose pods were deleted", "cluster", cluster, "proxies", n)
			}
		})
	}
	running.Wait()
	c.Server.Recheck()
}
