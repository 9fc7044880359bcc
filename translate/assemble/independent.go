package assemble

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Part is a set of records that is independent of all other parts: it neither affects their fleets nor depends on their
// records. If a State has all records of a part, the resources of that part's fleets are final, even if the records of
// other parts are still missing.
type Part struct {
	Clusters []string // sorted
	Changes  []Change
}

// Parts divides all records of a State into parts: one for each member cluster, except that clusters which export or
// import Services share one. Each also has the records that belong to no cluster. Parts are sorted by their first
// cluster.
//
// Deprecated: A replica loads one cluster at a time, with the exports that it needs of others.
func Parts(all []Change) []Part {
	shares := map[string]bool{} // by cluster: it takes part in the clusterset
	for _, c := range all {
		_, imports := importedBy(c.Key)
		shares[c.Key.Cluster] = shares[c.Key.Cluster] || imports || c.Key.Kind == record.KindExport
	}
	at := map[string]int{}
	var out []Part
	common := -1
	for _, c := range all {
		i, known := at[c.Key.Cluster]
		if !known {
			if i = len(out); shares[c.Key.Cluster] && common >= 0 {
				i = common
			} else {
				out = append(out, Part{})
			}
			if shares[c.Key.Cluster] {
				common = i
			}
			at[c.Key.Cluster] = i
			out[i].Clusters = append(out[i].Clusters, c.Key.Cluster)
		}
		out[i].Changes = append(out[i].Changes, c)
	}
	for i, p := range out {
		slices.Sort(p.Clusters)
		if global, some := at[""]; some && i != global {
			out[i].Changes = append(p.Changes, out[global].Changes...)
		}
	}
	slices.SortFunc(out, func(a, b Part) int { return slices.Compare(a.Clusters, b.Clusters) })
	return out
}
