package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/format"
)

// MergeWorkload decodes the stored workload settings of a cluster's edge replicas or voter, and overrides them with the
// fields that are set in change. change may be nil.
func MergeWorkload(stored []byte, change *api.Workload) (w api.Workload, err error) {
	if len(stored) > 0 {
		if err := json.Unmarshal(stored, &w); err != nil {
			return w, fmt.Errorf("decoding the stored settings: %w", err)
		}
	}
	if change != nil {
		w = w.With(*change)
	}
	return w, nil
}

// WorkloadOf converts workload settings from the admin API's type to the type that is used to render manifests.
func WorkloadOf(w api.Workload) registration.Workload {
	out := registration.Workload{PullSecrets: w.PullSecrets, NodeSelector: w.NodeSelector, Tolerations: w.Tolerations,
		ServiceAnnotations: w.ServiceAnnotations, AssignedIDs: w.FixedIDs != nil && !*w.FixedIDs}
	if w.StorageClass != nil {
		out.StorageClass = *w.StorageClass
	}
	return out
}

// StoreWorkload stores workload settings in a field of a cluster's registration, so that manifests that are rendered
// later use them too.
func (r *Registry) StoreWorkload(ctx context.Context, entry store.Cluster, w api.Workload,
	field func(*store.Cluster) *[]byte) error {
	next, err := json.Marshal(w)
	if string(next) == "{}" {
		next = nil
	}
	switch {
	case err != nil || bytes.Equal(next, *field(&entry)):
		return err
	case r.Store.Level() >= format.KeepingWorkloads:
		return r.Change(ctx, entry.Name, func(c *store.Cluster) { *field(c) = next })
	case WorkloadOf(w).IsZero():
		// Only the address is set. It cannot be stored at this format level, so the user must give it again each time.
		return nil
	}
	return errors.New("these settings cannot be stored while replicas of an earlier release may return: run " +
		"fleetgate upgrade finish first")
}
