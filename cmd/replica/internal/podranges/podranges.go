// SPDX-License-Identifier: Apache-2.0

// Package podranges follows the ranges from which the nodes of a cluster give pods their addresses.
package podranges

import (
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// Interval is the least time between two reports. A new node needs longer to start a pod.
const Interval = time.Second

// Follow reports the ranges once all nodes are known, and after each change, until ctx is done. It repeats a report that
// has failed. While it may not read nodes, it reports nothing: `cluster check` names the missing permission.
func Follow(ctx context.Context, of kubeclient.Cluster, report func(ranges []string) error) error {
	config := kubeclient.Prepare(of.Connect, of.Replica)
	config.ContentType = runtime.ContentTypeProtobuf
	client, err := corev1client.NewForConfig(config)
	if err != nil {
		return err
	}
	nodes := &nodeStore{Store: cache.NewStore(cache.MetaNamespaceKeyFunc, cache.WithTransformer(trimNode)),
		changed: make(chan struct{}, 1)}
	list := func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
		return client.Nodes().List(ctx, o)
	}
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() {
		kubeclient.Reflect(ctx, "nodes", kubeclient.ListWatch(kubeclient.NewBudget(of.MaxObjects, of.MaxBytes).Reserve(),
			func(*metav1.ListOptions) {}, func(error) {}, list, client.Nodes().Watch), nodes)
	})
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-nodes.changed:
		}
		if report(rangesOf(nodes.List())) != nil {
			loop.Notify(nodes.changed)
		}
		loop.Pause(ctx, Interval)
	}
}

// rangesOf returns the fewest prefixes that cover exactly the pod ranges of the nodes.
func rangesOf(nodes []any) (out []string) {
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
