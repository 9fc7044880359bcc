// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

//go:embed saas.yaml
var saasManifest string

// echoPort is the port of the manifest's pods.
const echoPort = 3000

// platform is a Gateway with tenants: the state of the step saas for one subject.
type platform struct {
	bench *study.Bench
	plan  *saas
	size  map[string]int

	issuer   *load.Issuer
	pods     []corev1.Pod // the backends
	statuses *statuses
	// tenants at even positions never change, and are the bystanders. Those at odd positions change in turn.
	tenants []tenant
	changed int // number of changes so far

	proxy      corev1.Pod
	https      probe.TLS   // reaches proxy
	bystanders *bystanders // nil until the first tenants are served

	rest  map[study.Role]float64 // cores
	peaks map[study.Role]int64

	answers                          tally
	closed, early, unserved, unready atomic.Int64
	failure                          error // wrong responses and closed connections that were recorded
}

// newPlatform prepares the cluster for tenants. Its watches run until ctx is cancelled.
func newPlatform(ctx context.Context, b *study.Bench, plan *saas) (*platform, error) {
	p := &platform{bench: b, plan: plan, peaks: map[study.Role]int64{}}
	gateway := b.Subject.Load.Target.Gateway
	names := strings.NewReplacer("GATEWAY_NAMESPACE", gateway.Namespace, "GATEWAY_NAME", gateway.Name)
	if err := kubectl(b).Apply(ctx, names.Replace(saasManifest)); err != nil {
		return nil, err
	}
	var err error
	if p.pods, err = readyPods(ctx, b, metav1.NamespaceDefault+"/tenants-*", 3); err != nil {
		return nil, err
	}
	proxies, err := readyPods(ctx, b, b.Subject.Local.Proxies, 1)
	if err != nil {
		return nil, err
	}
	p.proxy = proxies[0]
	p.countUnready(ctx)
	p.statuses = followStatuses(ctx, b.Subject.Load)
	if p.issuer, err = load.NewIssuer(); err != nil {
		return nil, err
	}
	b.Note("Each subject has a cluster of its own and one Envoy, whose pod gets the requests. Keys are ECDSA P-256.")
	b.Note("Times begin when the last write has returned. CPU for a change covers all of its objects and their " +
		"statuses, without the CPU at rest.")
	return p, nil
}

func (p *platform) record(metric string, value float64) { p.bench.Record(metric, p.size, value) }

func (p *platform) doing(what string) { p.bench.Doing("%d tenants, %s", p.size["tenants"], what) }

// recordCounts records what went wrong since the last call.
func (p *platform) recordCounts() {
	wrong, last := p.answers.mistakes()
	p.answers.record(p.bench, p.size)
	closed := p.closed.Swap(0)
	p.record("closed-connections", float64(closed))
	p.record("early-errors", float64(p.early.Swap(0)))
	p.record("unserved", float64(p.unserved.Swap(0)))
	p.record("proxy-unready", float64(p.unready.Swap(0)))
	if wrong > 0 {
		p.failure = errors.Join(p.failure, fmt.Errorf("%d wrong responses, such as %s", wrong, last))
	}
	if closed > 0 {
		p.failure = errors.Join(p.failure, fmt.Errorf("%d connections of other tenants were closed", closed))
	}
}

// finish ends the traffic. It returns an error if Fleetgate has failed any tenant.
func (p *platform) finish() error {
	p.bystanders.stop()
	p.recordCounts()
	if p.bench.Subject.Peer {
		return nil
	}
	return p.failure
}

// errLate means that the subject did not do something in time.
var errLate = errors.New("not in time")

// poll calls check until it reports that something has happened. It waits between calls for the time that pause
// returns for the time so far. After limit, it returns errLate with the last state that check has described.
func poll(ctx context.Context, limit time.Duration, pause func(time.Duration) time.Duration,
	check func() (missing string, err error)) error {
	for began := time.Now(); ; {
		missing, err := check()
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil || missing == "":
			return err
		case time.Since(began) > limit:
			return fmt.Errorf("%w: after %v, %s", errLate, time.Since(began).Round(time.Second), missing)
		}
		sleep(ctx, pause(time.Since(began)))
	}
}

// closely is a pause for poll that resolves short times to 5 ms and long ones to 2 %, with few requests.
func closely(elapsed time.Duration) time.Duration { return max(4*time.Millisecond, elapsed/50) }

// leisurely is a pause for poll where the time is not measured, or is long.
func leisurely(time.Duration) time.Duration { return 200 * time.Millisecond }
