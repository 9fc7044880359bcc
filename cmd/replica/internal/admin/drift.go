package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// recordReader returns a record from the store, or nil if the record does not exist.
type recordReader func(record.Key) (*store.Record, error)

// findDrift returns the objects that differ between member clusters, sorted by namespace, kind and name. It normally
// compares an object only across the clusters in which the object's namespace exists. If only one cluster has that
// namespace, and the query selects a namespace or a name, it compares the object across all clusters.
func findDrift(ctx context.Context, state *assemble.State, get recordReader, q api.HistoryQuery) ([]api.Drift, error) {
	objects := map[record.Key]bool{}       // keys with Cluster cleared
	spaces := map[string]map[string]bool{} // for each namespace, the clusters that have it
	for _, k := range state.Keys(record.KindNamespace, record.KindRoute, record.KindGateway, record.KindListenerSet,
		record.KindPolicy) {
		if spaces[k.Namespace] == nil {
			spaces[k.Namespace] = map[string]bool{}
		}
		spaces[k.Namespace][k.Cluster] = true
		kind, namespace, name := translate.ObjectOf(k)
		compared := k.Kind != record.KindNamespace && (k.Kind != record.KindPolicy || record.HasTargets(kind))
		if compared && cmp.Or(q.Namespace, namespace) == namespace &&
			strings.EqualFold(cmp.Or(q.Kind, kind), kind) && cmp.Or(q.Name, name) == name {
			k.Cluster = ""
			objects[k] = true
		}
	}
	found := []api.Drift{}
	for _, object := range slices.SortedFunc(maps.Keys(objects), record.Key.Compare) {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		clusters := slices.Sorted(maps.Keys(spaces[object.Namespace]))
		if len(clusters) == 1 && q.Namespace+q.Name != "" {
			clusters = state.Clusters()
		}
		if len(clusters) < 2 {
			continue
		}
		d, err := driftOf(state, get, object, clusters)
		if err != nil {
			return nil, err
		}
		if len(d.Others) > 0 {
			found = append(found, d)
		}
	}
	return found, nil
}

// objectVariant is a version of an object, with the clusters that serve it.
type objectVariant struct {
	changes.Version
	hash        string // the content hash in the first of the clusters
	fingerprint string
	degraded    bool
	clusters    []string
}

// variantOf returns the version of an object that one member cluster serves. The result's clusters field is left empty.
func variantOf(k record.Key, served assemble.InEffect) (v objectVariant, err error) {
	v.Cluster, v.hash, v.degraded = k.Cluster, served.Hash, served.Degraded
	if v.Payload, err = record.Marshal(served.Value); err == nil {
		v.fingerprint, err = v.Fingerprint(k.Kind)
	}
	return v, err
}

// driftOf compares the versions of one object that the given clusters serve.
func driftOf(state *assemble.State, get recordReader, k record.Key, clusters []string) (out api.Drift, err error) {
	out.Kind, out.Namespace, out.Name = translate.ObjectOf(k)
	out.Outdated = map[string]string{}
	var variants []objectVariant
	var missing []string
	for _, k.Cluster = range clusters {
		served, ok := state.InEffect("", k)
		if !ok {
			missing = append(missing, k.Cluster)
			continue
		}
		if served.RolledBack {
			out.Outdated[k.Cluster] = api.RolledBack
		} else if served.Pending != "" {
			out.Outdated[k.Cluster] = api.NotLive
		}
		v, err := variantOf(k, served)
		if err != nil {
			return out, err
		}
		i := slices.IndexFunc(variants, func(w objectVariant) bool {
			return w.fingerprint == v.fingerprint && w.degraded == v.degraded
		})
		if i < 0 {
			i, variants = len(variants), append(variants, v)
		}
		variants[i].clusters = append(variants[i].clusters, k.Cluster)
	}
	if len(variants) == 0 {
		return out, nil
	}
	slices.SortStableFunc(variants, func(a, b objectVariant) int { return cmp.Compare(len(b.clusters), len(a.clusters)) })
	out.Same = variants[0].clusters
	for _, v := range variants[1:] {
		details := compareVariants(k.Kind, variants[0].withSpec(get, k), v.withSpec(get, k))
		out.Others = append(out.Others,
			api.DriftGroup{Clusters: v.clusters, Differences: changes.Lines(details), Details: details})
	}
	if len(missing) > 0 {
		out.Others = append(out.Others, api.DriftGroup{Clusters: missing, Missing: true})
	}
	return out, nil
}

// withSpec returns a route's variant with its payload replaced by the payload from the store. Only the stored payload
// includes the route's spec, which assemble.State does not keep. If the store no longer has that version, the variant
// is returned unchanged.
func (v objectVariant) withSpec(get recordReader, k record.Key) objectVariant {
	k.Cluster = v.Cluster
	if k.Kind != record.KindRoute {
		return v
	}
	r, err := get(k)
	if err != nil || r == nil {
		return v
	}
	for _, c := range []*store.Content{&r.Cur, r.Prev, converge.ServedContent(r)} {
		if c != nil && c.Hash == v.hash {
			v.Payload = c.Payload
		}
	}
	return v
}

func compareVariants(kind record.Kind, a, b objectVariant) []changes.Difference {
	out, err := changes.CompareAcross(kind, a.Version, b.Version)
	switch {
	case err != nil:
		return []changes.Difference{{Text: "unreadable: " + err.Error()}}
	case a.degraded && !b.degraded:
		return append([]changes.Difference{{Text: "rejected by the proxies -> served"}}, out...)
	case b.degraded && !a.degraded:
		return append([]changes.Difference{{Text: "served -> rejected by the proxies"}}, out...)
	}
	return out
}
