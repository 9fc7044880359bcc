// SPDX-License-Identifier: Apache-2.0

// Package netplane implements the network of a local cluster, apart from the pods' own: kube-proxy, the cluster's DNS
// server, and the cloud's load balancer controller.
//
// Services are nftables rules, written over netlink (no nft program is needed), in a separate table for each cluster:
// one map from (address, protocol, port) to a chain for each port of a Service, which picks one of the endpoints at
// random. A Service's cluster IP, its externalIPs and its load balancer addresses are treated alike. The rules serve
// clients in pods and in the network namespace itself. Traffic to a virtual address without endpoints, or to a port
// that no Service has, is rejected at once (TCP reset, ICMP port unreachable), because clients would otherwise wait for
// a time-out.
//
// After each change, a pure function (compile) computes the whole desired state, and one transaction writes the
// differences to the kernel. Changes do not affect existing TCP connections. UDP flows to removed endpoints are
// deleted, so that the next datagram reaches another endpoint.
//
// Not supported are NodePorts, session affinity, traffic policies and IPv6.
package netplane

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	v1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	discoverylisters "k8s.io/client-go/listers/discovery/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/loadtest/kube/link"
)

// Options configures a cluster's network. All clusters in a network namespace need their own ranges.
type Options struct {
	// Cluster names the cluster in logs and in its nftables table.
	Cluster string
	// Config is an administrator's configuration for the cluster's API server.
	Config *rest.Config
	// NodeIP is the source address of clients in the network namespace.
	NodeIP netip.Addr
	// ServiceCIDR is the range of cluster IPs, PodCIDR that of pods. Services of type LoadBalancer get addresses from
	// LoadBalancerCIDR.
	ServiceCIDR, PodCIDR, LoadBalancerCIDR netip.Prefix
	// NoBalancer leaves the assignment of those addresses to another controller.
	NoBalancer bool
	// DNS is the address of the cluster's DNS server, which listens on port 53.
	DNS netip.Addr
	Log *slog.Logger
}

// Run runs the cluster's network until ctx is cancelled. It leaves the rules and routes in place then: the network
// namespace is expected to end too, and another Run takes them over.
func Run(ctx context.Context, o Options) error {
	if err := o.prepare(); err != nil {
		return err
	}
	config := rest.CopyConfig(o.Config)
	config.QPS, config.UserAgent = -1, "netplane"
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return fmt.Errorf("creating a client for cluster %s: %w", o.Cluster, err)
	}
	objects, changed, err := watch(ctx, client)
	if err != nil {
		return err
	}
	server, err := newNameServer(o, objects)
	if err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return server.serve(ctx) })
	g.Go(func() error {
		follow(ctx, o, client, objects, changed)
		return nil
	})
	return g.Wait()
}

// prepare makes the virtual addresses routable and enables forwarding.
func (o Options) prepare() error {
	return errors.Join(
		link.Sysctl("net.ipv4.ip_forward", "1"),
		link.AddAddress(o.NodeIP),
		link.AddAddress(o.DNS),
		link.RouteVirtual(o.ServiceCIDR, o.NodeIP),
		link.RouteVirtual(o.LoadBalancerCIDR, o.NodeIP),
	)
}

// objects reads Services and EndpointSlices from the informers' caches.
type objects struct {
	services corelisters.ServiceLister
	slices   discoverylisters.EndpointSliceLister
}

// snapshot contains all Services and EndpointSlices. The caller must not modify them.
type snapshot struct {
	services []*v1.Service
	slices   []*discoveryv1.EndpointSlice
}

func (o objects) snapshot() (snapshot, error) {
	services, errServices := o.services.List(labels.Everything())
	slices, errSlices := o.slices.List(labels.Everything())
	return snapshot{services, slices}, errors.Join(errServices, errSlices)
}

// watch watches Services and EndpointSlices. The channel contains a token while there are unprocessed changes.
func watch(ctx context.Context, client kubernetes.Interface) (objects, <-chan struct{}, error) {
	factory := informers.NewSharedInformerFactory(client, 0)
	services, slices := factory.Core().V1().Services(), factory.Discovery().V1().EndpointSlices()
	changed := make(chan struct{}, 1)
	known := objects{services.Lister(), slices.Lister()}
	poke := func(versions ...any) {
		if !known.matters(versions) {
			return
		}
		select {
		case changed <- struct{}{}:
		default:
		}
	}
	for _, informer := range []cache.SharedIndexInformer{services.Informer(), slices.Informer()} {
		_, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(o any) { poke(o) },
			UpdateFunc: func(before, o any) { poke(before, o) }, DeleteFunc: func(o any) { poke(o) }})
		if err != nil {
			return objects{}, nil, fmt.Errorf("watching Services: %w", err)
		}
	}
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	return known, changed, ctx.Err()
}

// matters reports whether the change of an object, given by its versions, can affect the rules. Each change that does
// costs a pass over all Services, which would occupy a core while a study creates thousands of headless ones.
func (o objects) matters(versions []any) bool {
	for _, version := range versions {
		service, _ := version.(*v1.Service)
		if slice, is := version.(*discoveryv1.EndpointSlice); is {
			var err error
			service, err = o.services.Services(slice.Namespace).Get(slice.Labels[discoveryv1.LabelServiceName])
			if err != nil {
				continue // the arrival of the Service is a change too
			}
		}
		if service == nil || service.Spec.ClusterIP != v1.ClusterIPNone || len(service.Spec.ExternalIPs) > 0 {
			return true
		}
	}
	return false
}

const retry = time.Second

// follow programs the kernel and assigns addresses after each change, and retries after a failure.
func follow(ctx context.Context, o Options, client kubernetes.Interface, objects objects, changed <-chan struct{}) {
	proxy := newProxy(o)
	balancer := &balancer{within: o.LoadBalancerCIDR, client: client, off: o.NoBalancer}
	for {
		var again <-chan time.Time
		if err := step(ctx, objects, proxy, balancer); err != nil && ctx.Err() == nil {
			o.Log.Warn("cannot program the network, trying again", "error", err)
			again = time.After(retry)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-again:
		}
	}
}

func step(ctx context.Context, objects objects, proxy *proxy, balancer *balancer) error {
	now, err := objects.snapshot()
	if err != nil {
		return err
	}
	// An address that is assigned now comes back as a change, and is programmed then.
	return errors.Join(proxy.apply(compile(now)), balancer.apply(ctx, now.services))
}
