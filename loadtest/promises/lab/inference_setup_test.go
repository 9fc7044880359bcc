// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// inferenceLab is an installation with a pool in each of two clusters.
type inferenceLab struct {
	bench
	near  *modelPool // Clients use this cluster's Gateway.
	far   *modelPool // This is the home cluster.
	pages inferencePages

	lastID          atomic.Int64
	mu              sync.Mutex
	sent            []*completion // These are the requests of the current step. mu guards them while it runs.
	signalled, dead time.Time     // The victims of the current step died between these times.
}

func startInference(t *testing.T, pages inferencePages) *inferenceLab {
	if _, err := build.ModelsAndPicker(t.Context(), os.Stderr); err != nil {
		t.Fatal(err)
	}
	b := startClusters(t, 2)
	b.must(install.Fleetgate(t.Context(), b.r, deploy+b.manifest(), os.Stderr))
	b.must(install.InferencePoolCRD(t.Context(), b.r, os.Stderr))
	second := bench{t, b.r, b.r.Cluster(1)}
	l := &inferenceLab{bench: b, pages: pages, near: &modelPool{bench: second, member: second.c.Name},
		far: &modelPool{bench: b, member: "home"}}
	for _, p := range l.pools() {
		p.kubectl("apply", "-f", examples+"class.yaml")
		p.hurries()
		p.kubectl("apply", "-f", deploy+"examples/echo/edge.yaml")
		p.pickerConfig = pages.pickerConfig
		p.startsServers()
		p.startsPicker()
		p.wait("gtw/edge", "condition=Programmed")
		p.gateway = p.client(p.address("edge")+":80", "llama.example.com")
	}
	return l
}

func (l *inferenceLab) routesToPools() {
	for _, p := range l.pools() {
		p.follows(l.pages.route)
	}
	l.allWell(3)
}

// importsPools changes the routes from their own cluster's pool to those of both clusters, while clients use one.
func (l *inferenceLab) importsPools() {
	defer l.keepsSending()()
	l.near.kubectl("create", "namespace", install.Namespace)
	l.near.follows(l.pages.export)
	l.far.follows(l.pages.export)
	defer l.startsUpload()()
	l.near.follows(l.pages.routeToAll)
	l.far.follows(l.pages.routeToAll)
	l.allWell(3)
}

func (l *inferenceLab) pools() []*modelPool { return []*modelPool{l.near, l.far} }

func (l *inferenceLab) explainsFailure() {
	if l.Failed() {
		status, _ := l.replica("fleetgate-0", "status")
		l.Log(status)
	}
}
