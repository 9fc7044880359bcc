package v1alpha1

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// CheckGateways rejects the EnvoyFleet of a Gateway if it sets fields that only the EnvoyFleet of a GatewayClass may
// set. The author of a Gateway needs no permission to create pods or Services, and could use these fields to run any
// image, preempt other pods, create any load balancer, take a node's port or a service account, and make the control
// plane use more memory.
func (s EnvoyFleetSpec) CheckGateways() error {
	var names []string
	for _, f := range []struct {
		name string
		set  bool
	}{{"image", s.Image != nil}, {"service", s.Service != nil}, {"placement", s.Placement != nil},
		{"pod", s.Pod != nil}, {"allowed", s.Allowed != nil}, {"scopedRoutes", s.ScopedRoutes != nil}} {
		if f.set {
			names = append(names, "spec."+f.name)
		}
	}
	if names == nil {
		return nil
	}
	return fmt.Errorf("%s can only be set in the EnvoyFleet of a GatewayClass: remove it, or use a GatewayClass "+
		"whose EnvoyFleet sets it", strings.Join(names, ", "))
}

func (a *Allowed) validate() error {
	if a == nil {
		return nil
	}
	var errs []error
	for _, cidr := range a.Addresses {
		if _, err := netip.ParsePrefix(cidr); err != nil {
			errs = append(errs, fmt.Errorf("spec.allowed.addresses %q: write a CIDR such as 192.0.2.0/24", cidr))
		}
	}
	for _, key := range a.Annotations {
		if prefix, name, _ := strings.Cut(key, "/"); prefix == "" || name == "" {
			errs = append(errs, fmt.Errorf("spec.allowed.annotations %q: write example.com/key, or example.com/*", key))
		}
	}
	for _, key := range a.Labels {
		if prefix, name, prefixed := strings.Cut(key, "/"); key == "" ||
			key != "*" && strings.Contains(prefix, "*") || prefixed && (prefix == "" || name == "") {
			errs = append(errs, fmt.Errorf("spec.allowed.labels %q: write key, example.com/key, or example.com/*", key))
		}
	}
	return errors.Join(errs...)
}

// Address reports whether a Gateway may request an IP address.
func (a *Allowed) Address(ip netip.Addr) bool {
	return a != nil && slices.ContainsFunc(a.Addresses, func(cidr string) bool {
		p, err := netip.ParsePrefix(cidr)
		return err == nil && p.Contains(ip.Unmap())
	})
}

// Annotation reports whether a Gateway may request an annotation. Controllers read only annotations with a prefix
// (Kubernetes, "Annotations", "Syntax and character set"), some of which select addresses, DNS names or cloud
// identities.
func (a *Allowed) Annotation(key string) bool {
	return !strings.Contains(key, "/") || a != nil && listed(a.Annotations, key)
}

// selectors are the keys by which the Services and NetworkPolicies of applications usually select pods: those that
// `kubectl run` and `kubectl create deployment` set, and the recommended labels of Kubernetes.
var selectors = []string{"app", "k8s-app", "name", "run", "app.kubernetes.io/*"}

// Label reports whether a Gateway may request a label. Its pods get the label too. With the labels of an application,
// the author of a Gateway could receive that application's requests, or pass NetworkPolicies that admit only it. If
// other keys select applications, the operator must list the allowed ones.
func (a *Allowed) Label(key string) bool {
	if a == nil || a.Labels == nil {
		return !listed(selectors, key)
	}
	return listed(a.Labels, key) || slices.Contains(a.Labels, "*") && !listed(selectors, key)
}

// listed reports whether a list contains a key, or the wildcard for its prefix.
func listed(keys []string, key string) bool {
	prefix, _, prefixed := strings.Cut(key, "/")
	return slices.Contains(keys, key) || prefixed && slices.Contains(keys, prefix+"/*")
}
