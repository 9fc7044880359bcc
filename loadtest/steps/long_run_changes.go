// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/subject"
)

// changeTenant changes the route, the endpoint or the certificate of the next tenant, and waits until that is served.
func (s *site) changeTenant(ctx context.Context) error {
	s.apiServer.RLock()
	defer s.apiServer.RUnlock()
	kinds := []changeKind{s.routeChange(), s.endpointChange(), s.certificateRenewal()}
	// The second term shifts the kinds with each pass over the tenants.
	c := kinds[(s.changeCount%(len(s.tenants)/2)+s.changeCount/(len(s.tenants)/2))%len(kinds)]
	_, took, err := c.apply(ctx)
	if err != nil {
		return fmt.Errorf("%s in %s: %w", c.title, s.bench.Subject.Local.Cluster.Name, err)
	}
	s.slowest.Store(max(s.slowest.Load(), int64(took)))
	s.changes.Add(1)
	return nil
}

// replaceSomething replaces a tenant, a backend's pod or a Gateway, in turn. Each successor has a new name, so that any
// state that leaks by name would grow.
func (s *site) replaceSomething(ctx context.Context) error {
	s.apiServer.RLock()
	defer s.apiServer.RUnlock()
	s.replacements++
	replace := []func(context.Context) error{s.replaceTenant, s.replacePod, s.replaceTenant, s.replaceGateway}
	if err := replace[s.replacements%len(replace)](ctx); err != nil {
		return fmt.Errorf("replacement %d in %s: %w", s.replacements, s.bench.Subject.Local.Cluster.Name, err)
	}
	return nil
}

func (s *site) replaceTenant(ctx context.Context) (err error) {
	if old := s.guest.route.Namespace; old != "" {
		if err := s.bench.Subject.Load.Core.CoreV1().Namespaces().Delete(ctx, old, metav1.DeleteOptions{}); err != nil {
			return err
		}
	}
	if s.guest, err = s.newTenant(len(s.tenants) + s.replacements); err != nil {
		return err
	}
	if err := s.createTenant(ctx, &s.guest, &s.guest.certificate); err != nil {
		return err
	}
	credentials, err := s.guards.Protect(ctx, s.guest.route, "bcrypt")
	if err != nil {
		return err
	}
	return s.awaitProtected(ctx, visitor{s.guest, credentials})
}

func (s *site) replacePod(ctx context.Context) error {
	_, err := kubectl(s.bench).Ask(ctx, "-n", subject.LocalNamespace, "rollout", "restart", "deployment/rolling")
	return err
}

const guestGateway = `
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: NAME, namespace: default}
spec:
  gatewayClassName: fleetgate
  listeners: [{name: http, protocol: HTTP, port: 80}]
`

// replaceGateway creates a Gateway, waits until its Envoys serve it, and deletes it.
func (s *site) replaceGateway(ctx context.Context) error {
	k, name := kubectl(s.bench), fmt.Sprint("guest-", s.replacements)
	if err := k.Apply(ctx, strings.Replace(guestGateway, "NAME", name, 1)); err != nil {
		return err
	}
	_, errWait := k.Ask(ctx, "wait", "--timeout=5m", "--for=condition=Programmed", "gateway/"+name)
	_, errDelete := k.Ask(ctx, "delete", "--timeout=5m", "gateway/"+name)
	return errors.Join(errWait, errDelete)
}

// restartOne restarts a replica, an Envoy or an API server, and waits until it is back.
func restartOne(ctx context.Context, sites []*site, random *rand.Rand) error {
	s := sites[random.IntN(len(sites))]
	switch random.IntN(4) {
	case 0:
		return s.restartProxy(ctx)
	case 1:
		return s.restartAPIServer(ctx)
	}
	return sites[0].restartReplica(ctx, fmt.Sprint("fleetgate-", 1+random.IntN(2)), random.IntN(2) == 0)
}

func (s *site) restartReplica(ctx context.Context, name string, kill bool) (err error) {
	l := s.bench.Subject.Local
	if kill {
		s.bench.Event("%s killed", name)
		err = l.Rig.KillContainers(ctx, l.Cluster.Name, install.Namespace+"/"+name)
	} else {
		s.bench.Event("%s deleted", name)
		_, err = kubectl(s.bench).Ask(ctx, "-n", install.Namespace, "delete", "pod", name)
	}
	if err == nil {
		_, err = awaitReadyPods(ctx, s.bench, l.ControlPlane, 3)
	}
	return err
}

func (s *site) restartProxy(ctx context.Context) error {
	pod, err := s.otherProxy(ctx)
	if err != nil {
		return err
	}
	s.bench.Event("an Envoy of %s deleted", s.bench.Subject.Local.Cluster.Name)
	if _, err := kubectl(s.bench).Ask(ctx, "-n", pod.Namespace, "delete", "pod", pod.Name); err != nil {
		return err
	}
	_, err = s.otherProxy(ctx)
	return err
}

func (s *site) restartAPIServer(ctx context.Context) error {
	s.apiServer.Lock()
	defer s.apiServer.Unlock()
	l := s.bench.Subject.Local
	s.bench.Event("the API server of %s killed", l.Cluster.Name)
	if err := l.Rig.Stop(ctx, l.Cluster.Name, "kube-apiserver"); err != nil {
		return err
	}
	if err := l.Rig.Start(ctx, l.Cluster.Name, "kube-apiserver"); err != nil {
		return err
	}
	return poll(ctx, longPatience, slowInterval, func() (string, error) {
		ready := s.bench.Subject.Load.Core.Discovery().RESTClient().Get().AbsPath("/readyz")
		if err := ready.Do(ctx).Error(); err != nil {
			return err.Error(), nil
		}
		return "", nil
	})
}
