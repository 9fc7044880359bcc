// SPDX-License-Identifier: Apache-2.0

// Package podranges follows the ranges from which the nodes of a cluster give pods their addresses.
package podranges

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// Interval is the minimum time between two reports. A new node takes longer than that to start a pod.
const Interval = time.Second

// sampleSize is the number of pods that are sampled to see whether the nodes' ranges are in use.
const sampleSize = 20

// Follow reports the ranges once all nodes are listed, and after each change, until ctx is done. It retries a failed
// report. Without permission to read nodes, it reports nothing, and `cluster check` names the missing permission.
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
		contain.Keep(ctx, of.Log(), "following pod ranges", func(ctx context.Context) {
			budget := kubeclient.NewBudget(of.MaxObjects, of.MaxBytes)
			kubeclient.Reflect(ctx, "nodes", kubeclient.ListWatch(budget.Reserve(), func(*metav1.ListOptions) {},
				func(error) {}, list, client.Nodes().Watch), nodes)
		})
	})
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-nodes.changed:
		}
		if err := reportIfUsed(ctx, config, client, of.UID, rangesOf(nodes.List()), report); err != nil {
			of.Log().Debug("storing the pod ranges of a member cluster failed, retrying", "err", err)
			loop.Notify(nodes.changed)
		}
		loop.Pause(ctx, Interval)
	}
}

// reportIfUsed reports the ranges of the cluster with the given UID, if its pods use them. Some CNI plugins ignore the
// nodes' ranges and use their own pool. Another cluster's pods may then legitimately be in those ranges, so
// reportIfUsed reports no ranges.
func reportIfUsed(ctx context.Context, config *rest.Config, client corev1client.CoreV1Interface, uid types.UID,
	ranges *netipx.IPSet, report func([]string) error) error {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	if found, err := kubeclient.Identify(ctx, config); err != nil || found != uid {
		return errors.Join(err, errors.New("the cluster's identity is not confirmed"))
	}
	sample, err := client.Pods("").List(ctx, metav1.ListOptions{Limit: sampleSize,
		FieldSelector: "status.phase=Running,spec.hostNetwork=false"})
	if err != nil && !apierrors.IsForbidden(err) && !apierrors.IsBadRequest(err) { // These two leave the ranges in force.
		return err
	}
	var out []string
	if err != nil || len(sample.Items) == 0 || slices.ContainsFunc(sample.Items, func(p corev1.Pod) bool {
		address, _ := netip.ParseAddr(p.Status.PodIP)
		return ranges.Contains(address)
	}) {
		for _, prefix := range ranges.Prefixes() {
			out = append(out, prefix.String())
		}
	}
	return report(out)
}

// rangesOf returns the pod ranges of the nodes.
func rangesOf(nodes []any) *netipx.IPSet {
	var all netipx.IPSetBuilder
	for _, node := range nodes {
		for _, text := range node.(*corev1.Node).Spec.PodCIDRs {
			prefix, _ := netip.ParsePrefix(text)
			all.AddPrefix(prefix.Masked())
		}
	}
	valid, _ := all.IPSet()
	return valid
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
func (s *nodeStore) Delete(o any) error                 { return s.signal(s.Store.Delete(o)) }
func (s *nodeStore) Replace(all []any, rv string) error { return s.signal(s.Store.Replace(all, rv)) }
func (s *nodeStore) Transformer() cache.TransformFunc   { return trimNode }

// Update signals only new ranges. Most updates are of a node's status.
func (s *nodeStore) Update(o any) error {
	old, known, err := s.Get(o)
	if err == nil && known && slices.Equal(old.(*corev1.Node).Spec.PodCIDRs, o.(*corev1.Node).Spec.PodCIDRs) {
		return nil
	}
	return s.signal(s.Store.Update(o))
}
