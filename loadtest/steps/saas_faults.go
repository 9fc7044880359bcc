// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/loadtest/load"
)

// faults kills each of Fleetgate's replicas in turn, and then starts another Envoy.
func (p *platform) faults(ctx context.Context) error {
	replicas, err := podsLike(ctx, p.bench, p.bench.Subject.Local.ControlPlane)
	if err != nil {
		return err
	}
	for _, replica := range replicas {
		if err := p.kill(ctx, replica); err != nil {
			return fmt.Errorf("after killing %s: %w", replica.Name, err)
		}
	}
	if err := p.startProxy(ctx); err != nil {
		return fmt.Errorf("starting another Envoy: %w", err)
	}
	return nil
}

// kill kills a replica, measures the time until a changed route is served, and waits until the replica is back.
func (p *platform) kill(ctx context.Context, replica corev1.Pod) error {
	p.doing("killing " + replica.Name)
	if err := p.readPeaks(ctx); err != nil {
		return err
	}
	l, name, killed := p.bench.Subject.Local, replica.Namespace+"/"+replica.Name, time.Now()
	p.bench.Event("%s: %s killed", p.bench.Subject.Name, name)
	if err := l.Rig.SignalContainers(ctx, l.Cluster.Name, name, "KILL"); err != nil {
		return err
	}
	t, _, err := p.routeChange().do(ctx)
	if err != nil {
		return err
	}
	p.record("recovery", time.Since(killed).Seconds())
	err = poll(ctx, p.plan.Patience, leisurely, func() (string, error) {
		now, err := podsLike(ctx, p.bench, name)
		if len(now) == 1 && restarts(now[0]) > restarts(replica) && isReady(now[0]) {
			return "", err
		}
		return "it is not ready again", err
	})
	if err != nil {
		return err
	}
	return p.settle(ctx, t)
}

func restarts(pod corev1.Pod) (n int32) {
	for _, c := range pod.Status.ContainerStatuses {
		n += c.RestartCount
	}
	return n
}

// startProxy starts a second Envoy. As soon as that reports that it is ready, each tenant gets one request, in random
// order, and all of them must be served.
func (p *platform) startProxy(ctx context.Context) error {
	p.doing("starting another Envoy")
	gateway, began := p.bench.Subject.Load.Target.Gateway, time.Now()
	_, err := kubectl(p.bench).Ask(ctx, "-n", gateway.Namespace, "patch", "envoyfleet", gateway.Name, "--type=merge",
		`--patch={"spec":{"replicas":2}}`)
	if err != nil {
		return err
	}
	proxy, err := p.otherProxy(ctx)
	if err != nil {
		return err
	}
	client, order := p.https, slices.Clone(p.tenants)
	if client.Address, err = p.address(ctx, proxy, load.HTTPSPort); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(p.bench.Seed, 3))
	random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	err = poll(ctx, p.plan.Patience, func(time.Duration) time.Duration { return 20 * time.Millisecond },
		func() (string, error) {
			if _, err := p.fetch(ctx, "tcp", healthAddress(proxy), "/ready"); err != nil {
				return err.Error(), nil
			}
			return "", nil
		})
	if err != nil {
		return err
	}
	p.record("proxy-start", time.Since(began).Seconds())
	p.doing("asking the new Envoy for all")
	return askEach(order, func(t tenant) error {
		p.ask(ctx, t, p.expected(t), anew(client, t))
		return ctx.Err()
	})
}

// otherProxy waits until the pod of a second Envoy has an address.
func (p *platform) otherProxy(ctx context.Context) (other corev1.Pod, err error) {
	err = poll(ctx, p.plan.Patience, func(time.Duration) time.Duration { return 50 * time.Millisecond },
		func() (string, error) {
			all, err := podsLike(ctx, p.bench, p.bench.Subject.Local.Proxies)
			for _, other = range all {
				if other.UID != p.proxy.UID && other.Status.PodIP != "" {
					return "", nil
				}
			}
			return "it has no pod with an address", err
		})
	return other, err
}
