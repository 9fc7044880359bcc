// SPDX-License-Identifier: Apache-2.0

package study

import (
	"context"
	"net"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/load"
)

// Subject is an installation under test: one Gateway, and the control plane behind it.
type Subject struct {
	Name    string // in reports: "fleetgate", "envoy-gateway"
	Version string
	// Peer is set if the subject is measured for comparison only. What it cannot do becomes a note, and does not fail
	// the run.
	Peer bool
	// Load creates routes for the Gateway. The objects that it created are deleted after the last step.
	Load *load.Client
	// Address is the Gateway's HTTP address, HOST:PORT. Dial connects to it; nil = an ordinary connection from this
	// machine.
	Address string
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
	// Usage returns the resource usage of the processes of each role. It omits roles that cannot be measured.
	Usage func(ctx context.Context) (map[Role]Usage, error)
	// Local is the installation if it runs on a local Kubernetes cluster, and nil otherwise. Steps may inject faults
	// only into a local one.
	Local *Installation
}

// Starter starts a subject on a new local cluster. Subjects that never share a cluster cannot slow each other down, and
// discarding a cluster is much faster than deleting thousands of namespaces.
type Starter struct {
	Name string
	Peer bool // see Subject
	// Start returns the subject, and a function that discards its cluster.
	Start func(ctx context.Context) (subject *Subject, stop func() error, err error)
}

// Installation is an installation on a local Kubernetes cluster. Steps that inject faults need one.
type Installation struct {
	Rig     *rig.Rig
	Cluster rig.Cluster
	// ControlPlane and Proxies select pods: NAMESPACE/POD, with * for any part.
	ControlPlane, Proxies string
}

// Role is a part of an installation whose usage is measured separately.
type Role string

// The roles.
const (
	ControlPlane Role = "control plane" // all replicas
	Proxy        Role = "proxy"         // all Envoys of the Gateway
)

// Usage is the resource usage of all processes of a role.
type Usage struct {
	CPU      time.Duration // since they started
	Memory   int64         // sum of the resident memory now, in bytes
	Replicas int
	// Largest is the resident memory of the largest process now, and Peak the most that any of the processes has had.
	// Among proxies, only Envoy itself counts. Both are 0 unless the installation is local.
	Largest, Peak int64
	// Anonymous and LargestAnonymous are like Memory and Largest, without the pages of files. Both are 0 unless the
	// installation is local.
	Anonymous, LargestAnonymous int64
}
