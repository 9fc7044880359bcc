// Package kube implements a member cluster on top of a Kubernetes API server: it delivers objects as a stream of
// events, and writes their status back.
//
// Unknown does not mean absent. This package prevents fleets from losing their routes because an API server temporarily
// shows fewer objects than exist. It applies creations and updates at once, but verifies deletions first:
//   - Objects that disappear because their CRD is being removed are kept, except ReferenceGrants.
//   - If a relist lacks many of the known objects, their deletion waits for an operator's confirmation.
//   - If another cluster answers at the same address, it is ignored.
//   - 403 responses, timeouts and a missing CRD do not affect the objects that were delivered before.
//
// The event loop makes no API requests itself, so a slow API server delays only the work that needs its answer
// (ask.go).
//
// The package uses client-go's Reflector (watch-list, relist, backoff), but no informer: the shard controllers hold the
// objects, and one map (kept) is enough to detect what a relist has changed. It does not use a generated clientset
// either: the versions of the Gateway API differ only in their names, so a scheme that decodes v1beta1 into the v1 type
// is all the conversion needed, and a cluster with older CRDs takes the same path as one with the newest.
//
// Secrets, ConfigMaps and ClusterTrustBundles are read by name, and only if requested (Want). A few have one watch
// each, and many share a watch of metadata (index.go).
//
// A field that an older CRD hides is not treated as absent. An object that has lost a field in this way is replaced by
// a stand-in, and its status is not written. A test keeps the list of such fields complete (lost.go).
package kube
