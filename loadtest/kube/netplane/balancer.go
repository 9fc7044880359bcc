// SPDX-License-Identifier: Apache-2.0

package netplane

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

// balancer is the cloud's load balancer controller: it assigns an address to Services of type LoadBalancer, which the
// proxy then serves.
type balancer struct {
	within netip.Prefix
	client kubernetes.Interface
	off    bool // another controller assigns the addresses

	// written contains the Services whose address was written, as they are after the write, until the informer has
	// caught up. Otherwise a newly assigned address would be assigned twice.
	written map[types.UID]write
}

type write struct {
	from  string // resourceVersion of what was read
	after *v1.Service
}

func (b *balancer) apply(ctx context.Context, services []*v1.Service) error {
	if b.off {
		return nil
	}
	var errs []error
	for _, change := range assign(b.newest(services), b.within) {
		service := change.service.DeepCopy()
		service.Status.LoadBalancer.Ingress = nil
		if change.addr.IsValid() {
			mode := v1.LoadBalancerIPModeVIP
			service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: change.addr.String(), IPMode: &mode}}
		}
		after, err := b.client.CoreV1().Services(service.Namespace).UpdateStatus(ctx, service, metav1.UpdateOptions{})
		switch {
		case err == nil:
			b.written[service.UID] = write{service.ResourceVersion, after}
		case !apierrors.IsNotFound(err):
			errs = append(errs, fmt.Errorf("writing the address of Service %s/%s: %w", service.Namespace, service.Name,
				err))
		}
	}
	return errors.Join(errs...)
}

// newest replaces each Service that the informer still has in the state before a write with the result of the write. It
// forgets the writes with which the informer has caught up.
func (b *balancer) newest(services []*v1.Service) []*v1.Service {
	pending := map[types.UID]write{}
	out := slices.Clone(services)
	for i, s := range out {
		if w, ok := b.written[s.UID]; ok && w.from == s.ResourceVersion {
			pending[s.UID], out[i] = w, w.after
		}
	}
	b.written = pending
	return out
}

// assignment is a new address for a Service's status. An invalid one removes the present address.
type assignment struct {
	service *v1.Service
	addr    netip.Addr
}

// assign returns the addresses to assign and to remove. A Service keeps its address unless it requests another one. A
// requested address that is taken, or outside the range, is not assigned, and the Service waits without one.
func assign(services []*v1.Service, within netip.Prefix) []assignment {
	used := map[netip.Addr]bool{}
	var wanting []*v1.Service
	var out []assignment
	for _, s := range services {
		held, requested := currentAddress(s), requestedAddress(s)
		switch {
		case !balanced(s):
			if held.IsValid() {
				out = append(out, assignment{service: s})
			}
		case held.IsValid() && within.Contains(held) && !used[held] && (requested == netip.Addr{} || requested == held):
			used[held] = true
		default:
			wanting = append(wanting, s)
		}
		for _, text := range s.Spec.ExternalIPs {
			if a, err := netip.ParseAddr(text); err == nil {
				used[a] = true
			}
		}
	}
	for _, s := range wanting {
		addr := choose(s, within, used)
		used[addr] = addr.IsValid()
		if addr != currentAddress(s) {
			out = append(out, assignment{s, addr})
		}
	}
	return out
}

// balanced reports whether this balancer is responsible for the Service.
func balanced(s *v1.Service) bool {
	return s.Spec.Type == v1.ServiceTypeLoadBalancer && s.Spec.LoadBalancerClass == nil && s.DeletionTimestamp == nil
}

func currentAddress(s *v1.Service) netip.Addr {
	if s.Spec.LoadBalancerClass != nil || len(s.Status.LoadBalancer.Ingress) == 0 {
		return netip.Addr{}
	}
	a, _ := netip.ParseAddr(s.Status.LoadBalancer.Ingress[0].IP) // a host name was not assigned by this balancer
	return a
}

func requestedAddress(s *v1.Service) netip.Addr {
	a, _ := netip.ParseAddr(s.Spec.LoadBalancerIP) // empty requests any address
	return a
}

func choose(s *v1.Service, within netip.Prefix, used map[netip.Addr]bool) netip.Addr {
	if s.Spec.LoadBalancerIP != "" {
		if a := requestedAddress(s); within.Contains(a) && !used[a] {
			return a
		}
		return netip.Addr{}
	}
	for a := within.Masked().Addr().Next(); within.Contains(a); a = a.Next() {
		if !used[a] {
			return a
		}
	}
	return netip.Addr{}
}
