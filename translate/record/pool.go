// SPDX-License-Identifier: Apache-2.0

package record

import "github.com/fleetgate/fleetgate/translate/internal/backendref"

// The kinds of the Gateway API Inference Extension.
const (
	InferencePool       = "InferencePool"
	InferencePoolImport = "InferencePoolImport"
)

// AnnotationExport exports an InferencePool if it has the value ExportToClusterSet.
const AnnotationExport, ExportToClusterSet = "inference.networking.x-k8s.io/export", "ClusterSet"

// PoolExport is what an east-west Gateway needs to serve an exported InferencePool.
type PoolExport struct {
	Host   []byte // envoy.config.route.v3.VirtualHost
	Picker *Key   `json:",omitempty"` // the backend that Host calls, or nil
}

// IsPool reports whether a backend is an InferencePool, or an import of one.
func (k Key) IsPool() bool {
	kind, _ := k.BackendObject()
	return backendref.Named(kind).ExportedAs == InferencePool
}

// NoRetryOfPool returns the notice for a rule that has a retry policy and an imported pool.
func NoRetryOfPool(rule int) Problem {
	p := Limited(rule, "retry, and with it timeouts.backendRequest, has no effect on an InferencePoolImport, which "+
		"repeats only the requests that no model has received: use timeouts.request")
	p.Field = "retry"
	return p
}
