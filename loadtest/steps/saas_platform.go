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

// echoPort is the port of the backend pods in saasManifest.
const echoPort = 3000

// platform is the state of the saas step for one subject: a Gateway and its tenants.
type platform struct {
	bench  *study.Bench
	config *saas
	size   map[string]int

	issuer   *load.Issuer
	pods     []corev1.Pod // the backends
	statuses *statusWatcher
	// tenants holds all tenants. The tenants at even indexes never change, and get the bystander traffic. The tenants
	// at odd indexes are changed round-robin.
	tenants     []tenant
	changeCount int // number of changes so far

	proxy      corev1.Pod
	https      probe.TLS   // connects to the proxy pod
	bystanders *bystanders // nil until the first tenants are served

	idleCores  map[study.Role]float64 // the CPU usage of each role while idle
	peakMemory map[study.Role]int64

	answers                                                 tally
	closedConns, earlyErrors, unservedTenants, proxyUnready atomic.Int64

	// failure describes the wrong responses and closed connections that have been recorded so far.
	failure error
}

// newPlatform prepares the cluster for tenants. Its watches run until ctx is cancelled.
func newPlatform(ctx context.Context, b *study.Bench, plan *saas) (*platform, error) {
	p, err := preparePlatform(ctx, b, plan, 1)
	if err != nil {
		return nil, err
	}
	p.statuses = watchStatuses(ctx, b.Subject.Load)
	b.Note("Each subject has a cluster of its own and one Envoy, whose pod gets the requests. Keys are ECDSA P-256.")
	b.Note("Times begin when the last write has returned. CPU for a change covers all of its objects and their " +
		"statuses, without the CPU at rest.")
	return p, nil
}

// preparePlatform starts the backends of the tenants, and waits for them and for the Gateway's Envoys.
func preparePlatform(ctx context.Context, b *study.Bench, plan *saas, envoys int) (*platform, error) {
	p := &platform{bench: b, config: plan, peakMemory: map[study.Role]int64{}}
	gateway := b.Subject.Load.Target.Gateway
	names := strings.NewReplacer("GATEWAY_NAMESPACE", gateway.Namespace, "GATEWAY_NAME", gateway.Name)
	if err := kubectl(b).Apply(ctx, names.Replace(saasManifest)); err != nil {
		return nil, err
	}
	var err error
	if p.pods, err = awaitReadyPods(ctx, b, metav1.NamespaceDefault+"/tenants-*", 3); err != nil {
		return nil, err
	}
	proxies, err := awaitReadyPods(ctx, b, b.Subject.Local.Proxies, envoys)
	if err != nil {
		return nil, err
	}
	p.proxy = proxies[0]
	p.countUnready(ctx)
	p.issuer, err = load.NewIssuer()
	return p, err
}

func (p *platform) record(metric string, value float64) { p.bench.Record(metric, p.size, value) }

func (p *platform) reportActivity(what string) {
	p.bench.Doing("%d tenants, %s", p.size["tenants"], what)
}

// recordCounts records the error counters as metrics, and resets them.
func (p *platform) recordCounts() {
	wrong, last := p.answers.mistakes()
	p.answers.record(p.bench, p.size)
	closed := p.closedConns.Swap(0)
	p.record("closed-connections", float64(closed))
	p.record("early-errors", float64(p.earlyErrors.Swap(0)))
	p.record("unserved", float64(p.unservedTenants.Swap(0)))
	p.record("proxy-unready", float64(p.proxyUnready.Swap(0)))
	if wrong > 0 {
		p.failure = errors.Join(p.failure, fmt.Errorf("%d wrong responses, such as %s", wrong, last))
	}
	if closed > 0 {
		p.failure = errors.Join(p.failure, fmt.Errorf("%d connections of other tenants were closed", closed))
	}
}

// finish stops the traffic. If the subject is Fleetgate, it returns an error for any wrong response or closed
// connection.
func (p *platform) finish() error {
	p.bystanders.stop()
	p.recordCounts()
	if p.bench.Subject.Peer {
		return nil
	}
	return p.failure
}

// errTimeout means that the subject did not reach an expected state in time.
var errTimeout = errors.New("not in time")

// poll calls check until it returns an error or an empty description of what is missing. Between calls, it sleeps for
// pause(elapsed). After limit, it returns errTimeout with the last description.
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
			return fmt.Errorf("%w: after %v, %s", errTimeout, time.Since(began).Round(time.Second), missing)
		}
		sleep(ctx, pause(time.Since(began)))
	}
}

// fastInterval is a pause function for poll. It measures short times to within 5 ms and long times to within 2%, with
// few requests.
func fastInterval(elapsed time.Duration) time.Duration { return max(4*time.Millisecond, elapsed/50) }

// slowInterval is a pause function for poll, for waits that are long or are not measured.
func slowInterval(time.Duration) time.Duration { return 200 * time.Millisecond }
