package registry

import (
	"context"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/translate/format"
)

// Drain stores the percentage by which a member cluster is drained; 0 ends the drain. It works for both registered and
// configured clusters, and does not contact the cluster.
func (r *Registry) Drain(ctx context.Context, cluster string, percent int, force bool) error {
	entry, stored := r.Store.Cluster(cluster)
	force = force && percent == 100 && r.Store.Level() >= format.ForcedDrains
	switch {
	case percent < 0 || percent > 100:
		return fmt.Errorf("a cluster cannot be drained by %d%%: give a percentage from 0 to 100", percent)
	case !stored && r.Get(cluster) == nil:
		return fmt.Errorf("there is no member cluster %q; see fleetgate cluster list", cluster)
	case entry.Drained == percent && (entry.DrainForced || !force): // `drain --wait` keeps a drain forced.
		return nil
	case r.Store.Level() < format.Draining:
		return fmt.Errorf("a drain needs format level %d, because replicas of an earlier release would ignore it, and "+
			"the group has level %d: run fleetgate upgrade finish first", format.Draining, r.Store.Level())
	case percent == 0:
		entry.DrainedSince = 0
	case entry.Drained == 0:
		entry.DrainedSince = time.Now().Unix()
	}
	entry.Name, entry.Drained, entry.DrainForced = cluster, percent, force
	return r.commitRegistration(ctx, entry)
}
