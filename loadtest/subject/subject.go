// SPDX-License-Identifier: Apache-2.0

// Package subject finds the installation to measure. It uses a kubeconfig, and needs no more permissions than an author
// of routes has. On a local Kubernetes cluster of loadtest/kube, it can also observe the processes.
package subject

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// Options identifies an installation. Find determines empty fields if it can.
type Options struct {
	Kubeconfig, Context string
	Namespace           string // of the routes
	Gateway             string // NAME or NAMESPACE/NAME
	Backend             string // SERVICE:PORT
	Address             string // HOST:PORT
	Metrics             []string
	Version             string
	Peer                bool // see study.Subject
	HTTPProxies         bool // see load.Target
	// Local is the local Kubernetes cluster on which the installation runs, or nil. ControlPlane and Proxies select its
	// pods there: NAMESPACE/POD, with * for any part.
	Local                 *rig.Rig
	ControlPlane, Proxies string
}

// Find returns the installation that w identifies. Objects that are created there are labelled with mark.
func Find(ctx context.Context, w Options, mark load.Mark) (*study.Subject, error) {
	if w.Local != nil {
		w = w.inLocal()
	}
	loader := clientcmd.NewDefaultClientConfigLoadingRules()
	loader.ExplicitPath = w.Kubeconfig
	client := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(loader,
		&clientcmd.ConfigOverrides{CurrentContext: w.Context})
	config, err := client.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("finding the cluster: %w (pass --context and --kubeconfig)", err)
	}
	if w.Namespace == "" {
		if w.Namespace, _, err = client.Namespace(); err != nil {
			return nil, err
		}
	}
	target, err := w.target()
	if err != nil {
		return nil, err
	}
	author, err := load.NewAuthor(config, target, mark)
	if err != nil {
		return nil, err
	}
	s := &study.Subject{Name: target.Gateway.Name, Version: w.Version, Peer: w.Peer, Load: author, Address: w.Address}
	if err := describe(ctx, s); err != nil {
		return nil, err
	}
	if err := setPort(s); err != nil {
		return nil, err
	}
	if author.Target.Backend == (load.Backend{}) {
		if author.Target.Backend, err = findBackend(ctx, author); err != nil {
			return nil, err
		}
	}
	if w.Local != nil {
		s.Local = w.local(target.Gateway)
		if s.Version == "" {
			if s.Version, err = build.Describe(ctx); err != nil {
				return nil, err
			}
		}
		s.Dial, s.Usage = w.Local.Dial, podsOf(s.Local).usage
	} else if len(w.Metrics) > 0 {
		s.Usage = endpoints{urls: w.Metrics, client: &http.Client{Timeout: 5 * time.Second}}.usage
	}
	return s, nil
}

// inLocal sets empty fields to the values for an installation of StartLocal.
func (w Options) inLocal() Options {
	cluster := w.Local.Cluster(0)
	w.Kubeconfig, w.Context = w.Local.State().Kubeconfig, cluster.Name
	w.Namespace = cmp.Or(w.Namespace, LocalNamespace)
	w.Gateway = cmp.Or(w.Gateway, LocalGateway)
	if w.Namespace == LocalNamespace {
		w.Backend = cmp.Or(w.Backend, "backend:80")
	}
	w.ControlPlane = cmp.Or(w.ControlPlane, install.Namespace+"/fleetgate-*")
	return w
}

func (w Options) local(gateway types.NamespacedName) *study.Installation {
	return &study.Installation{
		Rig: w.Local, Cluster: w.Local.Cluster(0),
		ControlPlane: w.ControlPlane,
		Proxies:      cmp.Or(w.Proxies, gateway.Namespace+"/*"+gateway.Name+"*"),
	}
}

// target parses the Gateway and the backend.
func (w Options) target() (load.Target, error) {
	t := load.Target{Namespace: w.Namespace, Gateway: types.NamespacedName{Namespace: w.Namespace, Name: w.Gateway}}
	t.HTTPProxies = w.HTTPProxies
	if namespace, name, both := strings.Cut(w.Gateway, "/"); both {
		t.Gateway = types.NamespacedName{Namespace: namespace, Name: name}
	}
	if t.Gateway.Name == "" {
		return t, errors.New("no Gateway was given: pass --gateway NAME or --gateway NAMESPACE/NAME")
	}
	if w.Backend == "" {
		return t, nil
	}
	service, port, _ := strings.Cut(w.Backend, ":")
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return t, fmt.Errorf("--backend %s: want SERVICE:PORT", w.Backend)
	}
	t.Backend = load.Backend{Service: service, Port: int32(number)}
	return t, nil
}

// describe sets the subject's name, and finds its address.
func describe(ctx context.Context, s *study.Subject) error {
	at := s.Load.Target.Gateway
	gateway, err := s.Load.API.GatewayV1().Gateways(at.Namespace).Get(ctx, at.Name, metav1.GetOptions{})
	if apierrors.IsForbidden(err) && s.Address != "" {
		return nil
	} else if apierrors.IsForbidden(err) {
		return fmt.Errorf("%w (pass the Gateway's address: --address HOST:PORT)", err)
	} else if err != nil {
		return fmt.Errorf("finding the Gateway: %w", err)
	}
	s.Name = nameOf(ctx, s.Load, string(gateway.Spec.GatewayClassName))
	if s.Address == "" {
		s.Address, err = addressOf(gateway)
	}
	return err
}

// nameOf returns result.Fleetgate if the GatewayClass belongs to Fleetgate, whatever its name is. Otherwise, or if the
// user may not read GatewayClasses, it returns the name of the class.
func nameOf(ctx context.Context, author *load.Client, class string) string {
	found, err := author.API.GatewayV1().GatewayClasses().Get(ctx, class, metav1.GetOptions{})
	if err == nil && found.Spec.ControllerName == "fleetgate.io/gatewayclass-controller" {
		return result.Fleetgate
	}
	return class
}

func setPort(s *study.Subject) error {
	_, port, err := net.SplitHostPort(s.Address)
	if err != nil {
		return fmt.Errorf("--address: %w (want HOST:PORT)", err)
	}
	number, err := strconv.ParseUint(port, 10, 16)
	s.Load.Target.Port = int32(number)
	return err
}

// addressOf returns the address of a Gateway's first HTTP listener that accepts every hostname.
func addressOf(g *gatewayv1.Gateway) (string, error) {
	if len(g.Status.Addresses) == 0 {
		return "", fmt.Errorf(
			"the Gateway %s/%s has no address yet: wait until it is programmed, or pass --address HOST:PORT",
			g.Namespace, g.Name)
	}
	for _, l := range g.Spec.Listeners {
		if l.Protocol == gatewayv1.HTTPProtocolType && l.Hostname == nil {
			return net.JoinHostPort(g.Status.Addresses[0].Value, strconv.Itoa(int(l.Port))), nil
		}
	}
	return "", fmt.Errorf(
		"the Gateway %s/%s has no HTTP listener without a hostname: add one, or pass --address HOST:PORT",
		g.Namespace, g.Name)
}

// findBackend returns the backend of an existing route of the Gateway.
func findBackend(ctx context.Context, a *load.Client) (load.Backend, error) {
	routes, err := a.API.GatewayV1().HTTPRoutes(a.Target.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return load.Backend{}, fmt.Errorf("looking for a backend: %w (pass --backend SERVICE:PORT)", err)
	}
	for _, r := range routes.Items {
		for _, rule := range r.Spec.Rules {
			for _, b := range rule.BackendRefs {
				if (b.Kind == nil || *b.Kind == "Service") && b.Namespace == nil && b.Port != nil &&
					r.Labels[load.RunLabel] == "" {
					return load.Backend{Service: string(b.Name), Port: *b.Port}, nil
				}
			}
		}
	}
	return load.Backend{}, fmt.Errorf("no route in %s refers to a Service that could be the backend: "+
		"pass --backend SERVICE:PORT, one that answers GET / with 200", a.Target.Namespace)
}

func podsOf(l *study.Installation) pods {
	return pods{
		// The rig's init process sees the process IDs of the rig's PID namespace.
		proc: fmt.Sprintf("/proc/%d/root/proc", l.Rig.State().Init.PID),
		pids: filepath.Join(l.Cluster.Dir, "kubelet", "pids"),
		patterns: map[study.Role][]string{
			study.ControlPlane: {l.ControlPlane},
			study.Proxy:        {l.Proxies},
		},
	}
}
