// SPDX-License-Identifier: Apache-2.0

// Package conformance runs the Gateway API's official conformance suite against the cluster of the current kubeconfig.
// It consists of tests, which `go run ./loadtest/kube conformance` builds into a program (`go test -c`) and runs inside
// the network of local clusters. The suite is unmodified, timeouts included. Fleetgate's own tests, of features that
// the suite names but does not test, are separate from it. TestInference runs the Inference Extension's suite.
//
// It is a separate module because the suite needs a replace directive and a few dozen modules that Fleetgate does not
// use.
package conformance
