// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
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

// rig is one Fleetgate installation under test. Its group of replicas serves the Envoys a and b, and one or two edge
// replicas serve the Envoy e. A rig runs many trials, one after another.
type rig struct {
	*testbed
	dir     string       // holds the rig's logs and keys
	program string       // the fleetgate binary that new Pods run
	log     *slog.Logger // logs the steps of the rig's trials
	judge   *judge.Judge
	tenants *tenants
	keys    keyDir
	fleet   deployment

	names        machine.NameServer
	hosts        []*machine.Host // of the replicas, the edge replicas and the Envoys
	churn        *churnMeter
	homeProxy    *apiProxy
	quietProxy   *apiProxy
	certBalancer *balancer // forwards certificate requests of the Envoys and the edge replica to the replicas
	replicas     []*replica
	edges        []*replica
	a, b, e      *envoy

	logsTrimmed bool     // the replicas' Raft logs no longer have their first entries
	crashedPods []string // the Pods whose Envoy a fault has killed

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
	if err != nil {
		return nil, err
	}
	r.onClose(func() { _ = h.Close() })
	r.hosts = append(r.hosts, h)
	stop, err := r.names.Serve(h)
	if err == nil {
		r.onClose(func() { _ = stop() })
	}
	return h, err
}

func (r *rig) envoys() []*envoy { return []*envoy{r.a, r.b, r.e} }

func (r *rig) voters() []*replica {
	return slices.DeleteFunc(slices.Clone(r.replicas), func(p *replica) bool { return !p.isVoter })
}

// newRig returns a healthy rig that receives a steady flow of changes and requests. The caller must close the rig, even
// after an error.
func (s *testbed) newRig(ctx context.Context, p trialPlan) (*rig, error) {
	name := fmt.Sprint("rig", s.rigCount.Add(1))
	r := &rig{testbed: s, dir: filepath.Join(s.dir, name), program: s.programs.initialBinary(p),
		judge: judge.New(tenantCount, []string{"a", "b", "e"}, s.limits.change)}
	r.tenants = &tenants{cluster: s.cluster, judge: r.judge, class: name, namespaces: spreadNamespaces(name)}
	r.onClose(func() { r.tenants.remove(ctx) })
	for _, step := range []func(context.Context) error{
		r.openLog, r.tenants.create, r.startAPIProxies,
		func(ctx context.Context) error { return r.startGroup(ctx, p.replicas) },
		r.awaitFleet, func(ctx context.Context) error { return r.startEdges(ctx, p.edges()) }, r.startEnvoys,
	} {
		if err := step(ctx); err != nil {
			return r, err
		}
	}
	r.startLoad(ctx)
	err := poll(ctx, r.limits.heal, func() error { return r.checkHealthy(ctx) })
	r.judge.ResetCounts() // The Envoys got requests before they were listening.
	return r, err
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

// watchedNamespaces returns the namespaces that the rig's replicas read. It returns nil, which means all namespaces,
// unless other rigs run concurrently.
func (r *rig) watchedNamespaces() []string {
	if r.concurrent {
		return r.tenants.namespaces
	}
	return nil
}

func (r *rig) startAPIProxies(context.Context) (err error) {
	r.churn = newChurnMeter(r.log)
	if r.homeProxy, err = newAPIProxy(r.cluster, r.churn.listCounter(clusterName)); err != nil {
		return err
	}
	r.onClose(r.homeProxy.close)
	if r.quietProxy, err = newAPIProxy(r.cluster.quiet, r.churn.listCounter(quietClusterName)); err != nil {
		return err
	}
	r.onClose(r.quietProxy.close)
	return nil
}

func (r *rig) startGroup(ctx context.Context, size int) (err error) {
	if r.keys, err = newKeys(filepath.Join(r.dir, "keys")); err != nil {
		return err
	}
	var peers, issuers []string
	for n := range size {
		p, err := r.newReplica(fmt.Sprint("replica-", n+1), groupService, r.keys)
		if err != nil {
			return err
		}
		p.isVoter = size != largeGroupSize || n < largeGroupVoters
		r.replicas = append(r.replicas, p)
		peers, issuers = append(peers, p.raftAddress()), append(issuers, p.Host.Addr(certificatesPort))
	}
	if r.certBalancer, err = newBalancer(r.cluster.host, issuers...); err != nil {
		return err
	}
	r.onClose(r.certBalancer.close)
	for _, p := range r.replicas {
		settings := map[string]any{"peers": peers, "marker-file": filepath.Join(r.dir, "founded"),
			"fleet-xds": r.cluster.host.Addr(xdsPort)}
		if size == largeGroupSize {
			settings["voters"] = largeGroupVoters + 1 // Replica names count from 1, not from 0.
		}
		if err := errors.Join(p.writeConfig(r.tenants.controllerName(), settings), p.Start()); err != nil {
			return err
		}
	}
	return poll(ctx, r.limits.heal, func() error { return r.registerClusters(ctx) })
}

// registerClusters registers both member clusters. It fails unless all replicas are ready.
func (r *rig) registerClusters(ctx context.Context) error {
	if err := checkAllReady(ctx, r.replicas); err != nil {
		return err
	}
	add := func(name string, at *apiProxy, namespaces []string) error {
		within, err := scope.New(namespaces, nil, false)
		if err != nil {
			return err
		}
		return r.replicas[0].callAdmin(ctx, "/v1/clusters/register",
			api.RegisterRequest{Cluster: name, Scope: within, Kubeconfig: at.kubeconfig()}, nil)
	}
	return errors.Join(add(clusterName, r.homeProxy, r.watchedNamespaces()), add(quietClusterName, r.quietProxy, nil))
}

const edgeAccount = "fleetgate-edge"

// startEdges starts edge replicas, which find each other by the name of their Service.
func (r *rig) startEdges(ctx context.Context, count int) error {
	own, err := newKeys(filepath.Join(r.dir, "edge-keys"))
	if err != nil {
		return err
	}
	var addresses []netip.Addr
	for n := range count {
		p, err := r.newReplica(fmt.Sprint("edge-", n+1), edgeService, own)
		if err != nil {
			return err
		}
		r.edges, addresses = append(r.edges, p), append(addresses, p.Host.IP)
		r.names.Set(edgeService, addresses...)
		if err := r.startEdge(ctx, p); err != nil {
			return err
		}
	}
	return nil
}

func (r *rig) startEdge(ctx context.Context, p *replica) error {
	token, kubeconfig := filepath.Join(p.dir, "token"), filepath.Join(p.dir, "kubeconfig")
	pod := metav1.ObjectMeta{Name: p.name + "-" + r.tenants.class, Namespace: registration.Namespace}
	if _, err := r.createPod(ctx, pod, edgeAccount, token); err != nil {
		return err
	}
	member := map[string]any{"name": clusterName, "kubeconfig": kubeconfig,
		"namespace": append([]string{}, r.watchedNamespaces()...)}
	return errors.Join(os.WriteFile(kubeconfig, []byte(r.homeProxy.kubeconfig()), 0o600),
		p.writeConfig(r.tenants.controllerName(), map[string]any{"edge-of": r.certBalancer.address(),
			"fleet-xds": fmt.Sprint(edgeService, ":", xdsPort), "group-ca": r.keys.Proxies.CertFile(),
			"group-token": token, "cluster": []any{member}}),
		p.Start())
}

func (r *rig) startEnvoys(ctx context.Context) error {
	var errs [3]error
	r.a, errs[0] = r.newEnvoy("a", r.certBalancer.address(), r.replicas...)
	r.b, errs[1] = r.newEnvoy("b", r.certBalancer.address(), r.replicas...)
	r.e, errs[2] = r.newEnvoy("e", fmt.Sprint(edgeService, ":", certificatesPort), r.edges...)
	if err := errors.Join(errs[:]...); err != nil {
		return err
	}
	var all errgroup.Group
	for _, e := range r.envoys() {
		all.Go(func() error {
			end := r.judge.SuspendRule(e.name, judge.RequestLost)
			defer func() { end(time.Now()) }()
			if err := poll(ctx, r.limits.heal, func() error { return checkAllReady(ctx, e.servers) }); err != nil {
				return err
			}
			if err := errors.Join(r.replacePod(ctx, e), e.Start()); err != nil {
				return err
			}
			return errors.Join(poll(ctx, r.limits.heal, func() error { return e.sendAllProbes(ctx) }), r.markReady(ctx, e))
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
			r.judge.AddViolation(time.Now(), harnessError, "the changes", "%v", err)
		}
	})
}
