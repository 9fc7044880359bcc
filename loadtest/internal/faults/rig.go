// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// rig is one installation: a group with the Envoys a and b, and an edge replica with the Envoy e. It serves many
// trials, one after another.
type rig struct {
	*site
	dir     string       // of its logs and keys
	program string       // that new Pods run
	log     *slog.Logger // what its trials do
	judge   *judge.Judge
	tenants *tenants
	keys    keys
	fleet   deployment

	churn        *churnMeter
	apiServers   *apiProxy
	quietServer  *apiProxy
	certificates *balancer // in front of the replicas, for Envoys and the edge replica
	replicas     []*replica
	edge         *replica
	a, b, e      *envoy

	trimmed bool     // its logs lack their first entries
	struck  []string // the Pods whose Envoy was ended by a fault

	closers []func()
}

func (r *rig) onClose(f func()) { r.closers = append(r.closers, f) }

func (r *rig) close() {
	for _, f := range slices.Backward(r.closers) {
		f()
	}
}

func (r *rig) newHost() (*machine.Host, error) {
	h, err := r.machine.NewHost()
	if err == nil {
		r.onClose(func() { _ = h.Close() })
	}
	return h, err
}

func (r *rig) envoys() []*envoy { return []*envoy{r.a, r.b, r.e} }

func (r *rig) voters() []*replica {
	return slices.DeleteFunc(slices.Clone(r.replicas), func(p *replica) bool { return !p.votes })
}

// newRig returns a rig that is well, under steady changes and requests. The caller must close it, even after an error.
func (s *site) newRig(ctx context.Context, replicas int, program string) (*rig, error) {
	name := fmt.Sprint("rig", s.rigs.Add(1))
	r := &rig{site: s, dir: filepath.Join(s.dir, name), program: program,
		judge: judge.New(tenantCount, []string{"a", "b", "e"}, s.limits.change)}
	r.tenants = &tenants{cluster: s.cluster, judge: r.judge, class: name, namespaces: spreadNamespaces(name)}
	r.onClose(func() { r.tenants.remove(ctx) })
	for _, step := range []func(context.Context) error{
		r.openLog, r.tenants.create, r.startProxies, func(ctx context.Context) error { return r.startGroup(ctx, replicas) },
		r.awaitFleet, r.startEdge, r.startEnvoys,
	} {
		if err := step(ctx); err != nil {
			return r, err
		}
	}
	r.startLoad(ctx)
	return r, poll(ctx, r.limits.heal, func() error { return r.well(ctx) })
}

func (r *rig) openLog(context.Context) error {
	if err := os.Mkdir(r.dir, 0o700); err != nil {
		return err
	}
	f, err := os.Create(filepath.Join(r.dir, "trials.log"))
	if err == nil {
		r.log = slog.New(slog.NewTextHandler(f, nil))
		r.onClose(func() { _ = f.Close() })
	}
	return err
}

// scope returns the namespaces that the rig reads: all, unless other rigs run beside it.
func (r *rig) scope() []string {
	if r.shared {
		return r.tenants.namespaces
	}
	return nil
}

func (r *rig) startProxies(context.Context) (err error) {
	r.churn = newChurnMeter(r.log)
	if r.apiServers, err = newAPIProxy(r.cluster, r.churn.listsOf(clusterName)); err != nil {
		return err
	}
	r.onClose(r.apiServers.close)
	if r.quietServer, err = newAPIProxy(r.cluster.quiet, r.churn.listsOf(quietName)); err != nil {
		return err
	}
	r.onClose(r.quietServer.close)
	return nil
}

func (r *rig) startGroup(ctx context.Context, size int) (err error) {
	if r.keys, err = newKeys(filepath.Join(r.dir, "keys")); err != nil {
		return err
	}
	var peers, issuers []string
	for n := range size {
		p, err := r.newReplica(fmt.Sprint("replica-", n+1), r.keys)
		if err != nil {
			return err
		}
		p.votes = size != nine || n < votersOfNine
		r.replicas = append(r.replicas, p)
		peers, issuers = append(peers, p.Host.At(raftPort)), append(issuers, p.Host.At(certificatesPort))
	}
	if r.certificates, err = newBalancer(r.cluster.host, issuers...); err != nil {
		return err
	}
	r.onClose(r.certificates.close)
	for _, p := range r.replicas {
		settings := map[string]any{"peers": peers, "marker-file": filepath.Join(r.dir, "founded"),
			"fleet-xds": r.cluster.host.At(xdsPort)}
		if size == nine {
			settings["voters"] = votersOfNine + 1 // the names begin with replica-1
		}
		if err := errors.Join(p.configure(r.tenants.controller(), settings), p.Start()); err != nil {
			return err
		}
	}
	return poll(ctx, r.limits.heal, func() error { return r.register(ctx) })
}

// register adds the member clusters, once all replicas are ready.
func (r *rig) register(ctx context.Context) error {
	if err := allReady(ctx, r.replicas); err != nil {
		return err
	}
	add := func(name string, at *apiProxy, namespaces []string) error {
		within, err := scope.New(namespaces, nil, false)
		if err != nil {
			return err
		}
		return r.replicas[0].call(ctx, "/v1/clusters/register",
			api.RegisterRequest{Cluster: name, Scope: within, Kubeconfig: at.kubeconfig()}, nil)
	}
	return errors.Join(add(clusterName, r.apiServers, r.scope()), add(quietName, r.quietServer, nil))
}

const edgeAccount = "fleetgate-edge"

func (r *rig) startEdge(ctx context.Context) error {
	own, err := newKeys(filepath.Join(r.dir, "edge-keys"))
	if err != nil {
		return err
	}
	if r.edge, err = r.newReplica("edge", own); err != nil {
		return err
	}
	token, kubeconfig := filepath.Join(r.edge.dir, "token"), filepath.Join(r.edge.dir, "kubeconfig")
	pod := metav1.ObjectMeta{Name: "edge-" + r.tenants.class, Namespace: registration.Namespace}
	if _, err := r.createPod(ctx, pod, edgeAccount, token); err != nil {
		return err
	}
	member := map[string]any{"name": clusterName, "kubeconfig": kubeconfig, "namespace": append([]string{}, r.scope()...)}
	return errors.Join(os.WriteFile(kubeconfig, []byte(r.apiServers.kubeconfig()), 0o600),
		r.edge.configure(r.tenants.controller(), map[string]any{"edge-of": r.certificates.address(),
			"group-ca": r.keys.Proxies.CertFile(), "group-token": token, "cluster": []any{member}}),
		r.edge.Start())
}

func (r *rig) startEnvoys(ctx context.Context) error {
	var errs [3]error
	r.a, errs[0] = r.newEnvoy("a", r.certificates.address(), r.replicas...)
	r.b, errs[1] = r.newEnvoy("b", r.certificates.address(), r.replicas...)
	r.e, errs[2] = r.newEnvoy("e", r.edge.Host.At(certificatesPort), r.edge)
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	var all errgroup.Group
	for _, e := range r.envoys() {
		all.Go(func() error {
			end := r.judge.Excuse(e.name, judge.Lost)
			defer func() { end(time.Now()) }()
			if err := poll(ctx, r.limits.heal, func() error { return allReady(ctx, e.servers) }); err != nil {
				return err
			}
			if err := errors.Join(r.replacePod(ctx, e), e.Start()); err != nil {
				return err
			}
			return errors.Join(poll(ctx, r.limits.heal, func() error { return e.sweep(ctx) }), r.markReady(ctx, e))
		})
	}
	return all.Wait()
}

func (r *rig) startLoad(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	r.onClose(func() {
		cancel()
		running.Wait()
	})
	for _, e := range r.envoys() {
		running.Go(func() { e.run(ctx) })
	}
	running.Go(func() { r.followLeader(ctx) })
	running.Go(func() {
		if err := r.tenants.changeSteadily(ctx); err != nil {
			r.judge.Violate(time.Now(), notInjected, "the changes", "%v", err)
		}
	})
}
