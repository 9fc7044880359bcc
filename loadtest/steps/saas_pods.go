// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/tools/cache"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// matchingPods returns the pods that match a pattern of the form NAMESPACE/POD. POD may contain * wildcards.
func matchingPods(ctx context.Context, b *study.Bench, pattern string) ([]corev1.Pod, error) {
	namespace, name, _ := strings.Cut(pattern, "/")
	all, err := b.Subject.Load.Core.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("listing the pods %s: %w", pattern, err)
	}
	return slices.DeleteFunc(all.Items, func(pod corev1.Pod) bool {
		matches, _ := path.Match(name, pod.Name)
		return !matches
	}), nil
}

func isReady(pod corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// awaitReadyPods waits until exactly n pods match a pattern and all are ready, and returns them.
func awaitReadyPods(ctx context.Context, b *study.Bench, pattern string, n int) (pods []corev1.Pod, err error) {
	err = poll(ctx, 3*stepTimeout, slowInterval, func() (missing string, err error) {
		pods, err = matchingPods(ctx, b, pattern)
		if len(pods) != n || slices.ContainsFunc(pods, func(pod corev1.Pod) bool { return !isReady(pod) }) {
			missing = fmt.Sprintf("there are %d pods %s instead of %d ready ones", len(pods), pattern, n)
		}
		return missing, err
	})
	return pods, err
}

// countUnready counts how often the proxy's pod becomes unready. The study sends requests directly to the pod, so they
// would not reveal that a load balancer would have stopped routing to it.
func (p *platform) countUnready(ctx context.Context) {
	source := cache.NewListWatchFromClient(p.bench.Subject.Load.Core.CoreV1().RESTClient(), "pods", p.proxy.Namespace,
		fields.OneTermEqualSelector("metadata.name", p.proxy.Name))
	startInformer(ctx, source, &corev1.Pod{}, func(before, after any) {
		if isReady(*before.(*corev1.Pod)) && !isReady(*after.(*corev1.Pod)) {
			p.proxyUnready.Add(1)
			p.bench.Event("%s: the Envoy's pod is not ready", p.bench.Subject.Name)
		}
	})
}

func (p *platform) address(ctx context.Context, proxy corev1.Pod, port int32) (string, error) {
	return podAddress(ctx, p.bench, proxy, port, p.config.Patience)
}

// podAddress waits until the Gateway's Service has the given port, and returns the address at which a proxy's pod
// serves that port.
func podAddress(ctx context.Context, b *study.Bench, proxy corev1.Pod, port int32,
	limit time.Duration) (address string, err error) {
	err = poll(ctx, limit, slowInterval, func() (string, error) {
		services, err := b.Subject.Load.Core.CoreV1().Services(proxy.Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return "", err
		}
		for _, s := range services.Items {
			i := slices.IndexFunc(s.Spec.Ports, func(of corev1.ServicePort) bool { return of.Port == port })
			if s.Spec.Type == corev1.ServiceTypeLoadBalancer && i >= 0 {
				address = net.JoinHostPort(proxy.Status.PodIP, s.Spec.Ports[i].TargetPort.String())
				return "", nil
			}
		}
		return fmt.Sprintf("the Gateway's Service has no port %d", port), nil
	})
	return address, err
}

// listenerUpdates returns how often Fleetgate's Envoy has added or replaced a Listener, or 0 for another control plane.
// It requests only these two counters from the admin socket, because dumping all statistics would distort the
// measurements.
func (p *platform) listenerUpdates(ctx context.Context) (int, error) {
	if p.bench.Subject.Peer {
		return 0, nil
	}
	pid, err := p.pidOf(p.proxy)
	if err != nil {
		return 0, err
	}
	socket := path.Join("/proc", pid, "root", fleet.StateDir, "admin.sock")
	const page = "/stats?type=Counters&filter=^listener_manager.listener_(added|modified)$"
	text, err := p.fetch(ctx, "unix", socket, page)
	if err != nil {
		return 0, fmt.Errorf("reading Envoy's statistics: %w", err)
	}
	var added, modified int
	_, err = fmt.Sscanf(text, "listener_manager.listener_added: %d\nlistener_manager.listener_modified: %d", &added,
		&modified)
	if err != nil {
		return 0, fmt.Errorf("reading Envoy's statistics %q: %w", text, err)
	}
	return added + modified, nil
}

// pidOf returns the ID of a pod's first process, as the clusters see it.
func (p *platform) pidOf(pod corev1.Pod) (string, error) {
	pid, err := os.ReadFile(filepath.Join(p.bench.Subject.Local.Cluster.Dir, "kubelet", "pids", pod.Namespace, pod.Name,
		pod.Spec.Containers[0].Name))
	return strings.TrimSpace(string(pid)), err
}

// fetch gets a URL path from a server in the cluster, and returns the body. Any status other than 200 is an error.
func (p *platform) fetch(ctx context.Context, network, address, page string) (string, error) {
	client := http.Client{Timeout: p.config.Patience, Transport: &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return p.bench.Subject.Dial(ctx, network, address)
		}}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+page, nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answers %s", page, response.Status)
	}
	return string(body), err
}

func healthAddress(proxy corev1.Pod) string {
	return net.JoinHostPort(proxy.Status.PodIP, strconv.Itoa(fleet.HealthPort))
}
