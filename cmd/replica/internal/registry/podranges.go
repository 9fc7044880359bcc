// SPDX-License-Identifier: Apache-2.0

package registry

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// podRangesInterval is how often a writer may store changed pod ranges. A new node needs longer to start a pod.
const podRangesInterval = time.Second

// recordPodRanges keeps the pod ranges in a cluster's entry current, until ctx is done. It runs on the cluster's
// writer, and reads no node while nothing suggests that clusters will use each other's pods. `cluster check` reports a
// missing right to read nodes.
func (r *Registry) recordPodRanges(ctx context.Context, c *Cluster) {
	if len(c.Dirs) > 0 {
		return
	}
	entry, _ := r.Store.Cluster(c.Name)
	for entry.UID == "" || r.Store.Level() < format.PodNetworks ||
		entry.Labels[record.LabelNetwork] == "" && len(r.pipe.Assembled().Exports()) == 0 {
		if !loop.Pause(ctx, podRangesInterval) {
			return
		}
		entry, _ = r.Store.Cluster(c.Name)
	}
	to := r.connectionOf(entry)
	if c.registration.Load() == nil {
		to = c.connection(entry.UID)
	}
	config := kubeclient.Prepare(to.Connect, r.cfg.Pod)
	config.ContentType = runtime.ContentTypeProtobuf
	client, err := corev1client.NewForConfig(config)
	if err != nil {
		r.Log.Warn("cannot read the pod ranges of a member cluster", "cluster", c.Name, "err", err)
		return
	}
	nodes := &nodeStore{Store: cache.NewStore(cache.MetaNamespaceKeyFunc, cache.WithTransformer(trimNode)),
		changed: make(chan struct{}, 1)}
	list := func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
		return client.Nodes().List(ctx, o)
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		kubeclient.Reflect(ctx, "nodes", kubeclient.ListWatch(
			kubeclient.NewBudget(r.cfg.MaxObjects, r.cfg.MaxMegabytes<<20).Reserve(), func(*metav1.ListOptions) {},
			func(error) {}, list, client.Nodes().Watch), nodes)
	})
	for {
		select {
		case <-ctx.Done():
			return
		case <-nodes.changed:
		}
		if err := r.commitPodRanges(ctx, c.Name, podRangesOf(nodes.List())); err != nil {
			r.Log.Debug("storing the pod ranges of a member cluster failed, retrying", "cluster", c.Name, "err", err)
			loop.Notify(nodes.changed)
		}
		loop.Pause(ctx, podRangesInterval)
	}
}

func (r *Registry) commitPodRanges(ctx context.Context, cluster string, ranges []string) error {
	if entry, known := r.Store.Cluster(cluster); !known || slices.Equal(entry.PodRanges, ranges) {
		return nil
	}
	return r.commit(ctx, &store.ClusterCommand{Cluster: store.Cluster{Name: cluster, PodRanges: ranges}, PodRanges: true})
}

// podRangesOf returns the fewest prefixes that cover exactly the pod ranges of the nodes.
func podRangesOf(nodes []any) (out []string) {
	var all netipx.IPSetBuilder
	for _, node := range nodes {
		for _, text := range node.(*corev1.Node).Spec.PodCIDRs {
			prefix, _ := netip.ParsePrefix(text)
			all.AddPrefix(prefix.Masked())
		}
	}
	valid, _ := all.IPSet()
	for _, prefix := range valid.Prefixes() {
		out = append(out, prefix.String())
	}
	return out
}

func trimNode(o any) (any, error) {
	node, ok := o.(*corev1.Node)
	if !ok {
		return nil, errors.New("the API server has sent something other than a node")
	}
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node.Name, ResourceVersion: node.ResourceVersion},
		Spec: corev1.NodeSpec{PodCIDRs: node.Spec.PodCIDRs}}, nil
}

// nodeStore keeps the pod ranges of nodes, and signals each change once a whole list has arrived.
type nodeStore struct {
	cache.Store
	changed chan struct{}
}

func (s *nodeStore) signal(err error) error {
	loop.Notify(s.changed)
	return err
}

func (s *nodeStore) Add(o any) error                    { return s.signal(s.Store.Add(o)) }
func (s *nodeStore) Update(o any) error                 { return s.signal(s.Store.Update(o)) }
func (s *nodeStore) Delete(o any) error                 { return s.signal(s.Store.Delete(o)) }
func (s *nodeStore) Replace(all []any, rv string) error { return s.signal(s.Store.Replace(all, rv)) }
func (s *nodeStore) Transformer() cache.TransformFunc   { return trimNode }
