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

// injectFaults kills each of Fleetgate's replicas in turn, and then starts another Envoy.
func (p *platform) injectFaults(ctx context.Context) error {
	replicas, err := matchingPods(ctx, p.bench, p.bench.Subject.Local.ControlPlane)
	if err != nil {
		return err
	}
	for _, replica := range replicas {
		if err := p.killReplica(ctx, replica); err != nil {
			return fmt.Errorf("after killing %s: %w", replica.Name, err)
		}
	}
	if err := p.startSecondProxy(ctx); err != nil {
		return fmt.Errorf("starting another Envoy: %w", err)
	}
	return nil
}

// killReplica kills a replica, measures the time until a changed route is served, and waits until the replica is back.
func (p *platform) killReplica(ctx context.Context, replica corev1.Pod) error {
	p.reportActivity("killing " + replica.Name)
	if err := p.readPeaks(ctx); err != nil {
		return err
	}
	l, name, killed := p.bench.Subject.Local, replica.Namespace+"/"+replica.Name, time.Now()
	p.bench.Event("%s: %s killed", p.bench.Subject.Name, name)
	if err := l.Rig.SignalContainers(ctx, l.Cluster.Name, name, "KILL"); err != nil {
		return err
	}
	t, _, err := p.routeChange().apply(ctx)
	if err != nil {
		return err
	}
	p.record("recovery", time.Since(killed).Seconds())
	err = poll(ctx, p.config.Patience, slowInterval, func() (string, error) {
		now, err := matchingPods(ctx, p.bench, name)
		if len(now) == 1 && restartCount(now[0]) > restartCount(replica) && isReady(now[0]) {
			return "", err
		}
		return "it is not ready again", err
	})
	if err != nil {
		return err
	}
	return p.settle(ctx, t)
}

func restartCount(pod corev1.Pod) (n int32) {
	for _, c := range pod.Status.ContainerStatuses {
		n += c.RestartCount
	}
	return n
}

// startSecondProxy starts a second Envoy. As soon as that Envoy reports ready, it gets one request for each tenant, in
// random order, and must serve them all.
func (p *platform) startSecondProxy(ctx context.Context) error {
	p.reportActivity("starting another Envoy")
	gateway, began := p.bench.Subject.Load.Target.Gateway, time.Now()
	_, err := kubectl(p.bench).Ask(ctx, "-n", gateway.Namespace, "patch", "envoyfleet", gateway.Name, "--type=merge",
		`--patch={"spec":{"replicas":2}}`)
	if err != nil {
		return err
	}
	proxy, err := p.awaitSecondProxy(ctx)
	if err != nil {
		return err
	}
	client, order := p.https, slices.Clone(p.tenants)
	if client.Address, err = p.address(ctx, proxy, load.HTTPSPort); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(p.bench.Seed, 3))
	random.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
	err = poll(ctx, p.config.Patience, func(time.Duration) time.Duration { return 20 * time.Millisecond },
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
	p.reportActivity("asking the new Envoy for all")
	return forEachTenant(order, func(t tenant) error {
		p.probeTenant(ctx, t, p.expectedOutcome(t), newConnGetter(client, t))
		return ctx.Err()
	})
}

// awaitSecondProxy waits until the pod of a second Envoy has an address.
func (p *platform) awaitSecondProxy(ctx context.Context) (other corev1.Pod, err error) {
	err = poll(ctx, p.config.Patience, func(time.Duration) time.Duration { return 50 * time.Millisecond },
		func() (string, error) {
			all, err := matchingPods(ctx, p.bench, p.bench.Subject.Local.Proxies)
			for _, other = range all {
				if other.UID != p.proxy.UID && other.Status.PodIP != "" {
					return "", nil
				}
			}
			return "it has no pod with an address", err
		})
	return other, err
}
