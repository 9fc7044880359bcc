package statuses

import (
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/globals"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Reader implements status.StateReader for the state that a replica serves.
type Reader struct {
	Store    *store.Store
	Pipeline *serving.Pipeline
	Registry *registry.Registry
	Progress *converge.Progress
	Globals  *globals.Controller
	Rollout  RolloutStatusFunc // Rollout may be nil.
}

// Converged returns how many proxies of a fleet have ACKed everything up to an index.
func (r *Reader) Converged(fleet string, index uint64, part record.Key) status.Convergence {
	return r.Progress.Converged(fleet, index, part)
}

// AckedIndex returns the index that all proxies of a fleet have ACKed, and whether any proxy rejects a resource.
func (r *Reader) AckedIndex(fleet string) (uint64, bool) { return r.Progress.AckedIndex(fleet) }

// Gateway returns the assembled state of a Gateway.
func (r *Reader) Gateway(k record.Key) (assemble.GatewayStatus, bool) {
	return readIfClusterComplete(r, k, r.Pipeline.Gateway)
}

// Route returns the assembled state of a route.
func (r *Reader) Route(k record.Key) (assemble.RouteStatus, bool) {
	s, ok := readIfClusterComplete(r, k, r.Pipeline.Route)
	return s, ok && !r.isDeletedRoute(k, s)
}

// readIfClusterComplete returns the result of the given function for key k. While the configuration of the object's
// cluster is still incomplete, it returns false instead, so that no status is derived from partial data.
func readIfClusterComplete[T any](r *Reader, k record.Key, read func(record.Key) (T, bool)) (status T, ok bool) {
	if !r.Pipeline.IsComplete(k.Cluster) {
		return status, false
	}
	return read(k)
}

// Addresses returns the addresses of a Gateway. If Fleetgate has provisioned the Gateway's fleet (its Envoy pods), they
// come from the fleet's stored state. Otherwise they come from the member cluster's configuration.
func (r *Reader) Addresses(gateway record.Key) status.FleetAddresses {
	if state, ok := r.Store.Fleet(record.FleetName(gateway.Cluster, gateway.Namespace, gateway.Name)); ok &&
		state.Provisioned {
		return status.FleetAddresses{Addresses: state.Addresses, ClusterIPs: state.ClusterIPs, Refused: state.Refused,
			Provisioned: true, Problem: state.Problem, Unconnected: r.Registry.ConnectionHint(gateway)}
	}
	c := r.Registry.Get(gateway.Cluster)
	if c == nil {
		return status.FleetAddresses{}
	}
	return status.FleetAddresses{Addresses: c.Addresses, Unknown: c.RunsFleets(gateway.Namespace)}
}

// Class returns the assembled state of a GatewayClass.
func (r *Reader) Class(k record.Key) (assemble.ClassStatus, bool) {
	return readIfClusterComplete(r, k, r.Pipeline.Class)
}

// Policy returns the assembled state of a policy.
func (r *Reader) Policy(k record.Key) (assemble.PolicyStatus, bool) {
	s, ok := readIfClusterComplete(r, k, r.Pipeline.Policy)
	s, known := r.addRuntimeConditions(k, s)
	return s, ok && known
}

// Complete extends the assembled status of a policy with the conditions that depend on the runtime state of its
// Gateways.
func (r *Reader) Complete(k record.Key, s assemble.PolicyStatus) assemble.PolicyStatus {
	// It is safe to ignore a failure to get the rollout state: s then lacks the Programmed condition, and so does not
	// count as live.
	s, _ = r.addRuntimeConditions(k, s)
	return s
}

func (r *Reader) addRuntimeConditions(k record.Key, s assemble.PolicyStatus) (_ assemble.PolicyStatus, known bool) {
	if r.Rollout != nil {
		s, known = r.Rollout(k, s)
	} else {
		s, known = r.Globals.AddProgrammedCondition(k, s), true
	}
	return s.Behind(func(fleet string) bool {
		state, _ := r.Store.Fleet(fleet)
		return state.Provisioned && !state.LocalTraffic && r.Store.Level() >= format.ClientAddresses
	}), known
}

// Export returns the assembled state of a ServiceExport.
func (r *Reader) Export(k record.Key) (assemble.ExportStatus, bool) {
	return readIfClusterComplete(r, k, r.Pipeline.Export)
}

// ListenerSet returns the assembled state of a ListenerSet.
func (r *Reader) ListenerSet(k record.Key) (assemble.ListenerSetStatus, bool) {
	return readIfClusterComplete(r, k, r.Pipeline.ListenerSet)
}

// Source returns the source of a member cluster's objects, or nil if this replica does not know the cluster.
func (r *Reader) Source(cluster string) member.Source { return r.Registry.Source(cluster) }

// isDeletedRoute reports whether the route with key k was deleted, and is served only because of a rollback.
func (r *Reader) isDeletedRoute(k record.Key, s assemble.RouteStatus) bool {
	if s.Object.UID != "" {
		return false
	}
	rec, err := r.Store.Get(k)
	return err != nil || rec == nil || rec.Absent
}
