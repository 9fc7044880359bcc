// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file decides which changes can affect a hold.

// input names records on which a hold depends. It is one of these:
//   - the key of a route, or the key of a backend, which also stands for the backend's endpoints;
//   - only a cluster, for its records of other kinds, such as Gateways and namespaces;
//   - only a namespace, for its backends and exports in all clusters, on which a ServiceImport depends;
//   - everything.
type input record.Key

// everything is an input of every hold.
var everything = input{Kind: "everything"}

// inputsOfHold returns the inputs of the hold of a route, given the references of both versions of the route.
func inputsOfHold(route record.Key, refs []record.Key) []input {
	out := []input{everything, input(route), {Cluster: route.Cluster}}
	for _, ref := range refs {
		out = append(out, inputOf(ref))
		if kind, _ := ref.BackendObject(); kinds.Named(kind).Is(kinds.Imported) {
			out = append(out, input{Namespace: ref.Namespace})
		}
	}
	return out
}

// changedInputs returns the inputs that a log entry changes.
func changedInputs(e store.Event) (out []input) {
	if e.Reset || e.LevelRaised || e.ClustersMoved || e.Completed != "" || e.Removed != "" {
		return []input{everything}
	}
	for _, c := range e.Changes {
		in := inputOf(c.Key)
		out = append(out, in)
		if in.Kind == record.KindBackend || c.Key.Kind == record.KindExport {
			out = append(out, input{Namespace: c.Key.Namespace})
		}
	}
	return out
}

// inputOf returns the input to which a record belongs within its cluster.
func inputOf(k record.Key) input {
	switch k.Kind {
	case record.KindRoute, record.KindBackend:
		return input(k)
	case record.KindEndpoints:
		k.Kind = record.KindBackend
		return input(k)
	}
	return input{Cluster: k.Cluster}
}
