// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// guardsReplicas: the admin port serves only clients that the cluster's RBAC authorizes, and the NetworkPolicy blocks
// all pods that do not need a port.
func guardsReplicas(b bench) {
	b.asksWhoIsThere()
	b.hasPolicy()
}

func (b bench) asksWhoIsThere() {
	var published corev1.ConfigMap
	var pod corev1.Pod
	b.read(&published, "configmap", "fleetgate-ca")
	b.read(&pod, "pod", "fleetgate-0")
	authority := x509.NewCertPool()
	if !authority.AppendCertsFromPEM([]byte(published.Data["ca.crt"])) {
		b.Fatal("the ConfigMap fleetgate-ca holds no certificate")
	}
	verified := &tls.Config{RootCAs: authority, ServerName: "localhost", MinVersion: tls.VersionTLS13}
	client := &http.Client{Transport: &http.Transport{DialContext: b.r.Dial, TLSClientConfig: verified}}
	defer client.CloseIdleConnections()
	replica := "https://" + pod.Status.PodIP + ":9901"
	ask := func(method, page, token string) int {
		request, err := http.NewRequestWithContext(b.Context(), method, replica+page,
			strings.NewReader(`{"level": "default"}`))
		if err != nil {
			b.Fatal(err)
		}
		request.Header.Set("Content-Type", "application/json")
		request.Header.Set(api.UserHeader, "another")
		if token != "" {
			request.Header.Set("Authorization", "Bearer "+token)
		}
		response, err := client.Do(request)
		if err != nil {
			b.Fatal(err)
		}
		_ = response.Body.Close()
		return response.StatusCode
	}
	const account = "kube-system:default"
	nobody, scraper := b.kubectl("create", "token", "default"), b.kubectl("-n", "kube-system", "create", "token",
		"default")
	b.kubectl("create", "clusterrolebinding", "scraper", "--clusterrole=fleetgate-view", "--serviceaccount="+account)
	b.until("the binding is in force", func() bool {
		_, err := b.try("auth", "can-i", "get", "/metrics", "--as=system:serviceaccount:"+account)
		return err == nil
	})
	for _, c := range []struct {
		who, method, page, token string
		want                     int
	}{
		{"a probe", "GET", "/readyz", "", http.StatusOK},
		{"somebody without a token", "GET", "/v1/view", "", http.StatusUnauthorized},
		{"somebody with a token that the cluster does not know", "GET", "/v1/view", nobody + "x",
			http.StatusUnauthorized},
		{"a service account without rights", "GET", "/v1/view", nobody, http.StatusForbidden},
		{"a scraper", "GET", "/metrics", scraper, http.StatusOK},
		{"a scraper", "GET", "/v1/openapi.json", scraper, http.StatusOK},
		{"a scraper that wants to change something", "POST", "/v1/clusters/remove", scraper, http.StatusForbidden},
	} {
		if got := ask(c.method, c.page, c.token); got != c.want {
			b.Errorf("%s: %s %s is answered by %d, want %d", c.who, c.method, c.page, got, c.want)
		}
	}
	operator := b.kubectl("-n", install.Namespace, "create", "token", "fleetgate")
	b.until("the history names the owner of a token, and not whom the client states", func() bool {
		ask("POST", "/v1/log-level", operator)
		out, _ := b.try("-n", install.Namespace, "exec", "fleetgate-0", "--", "fleetgate", "history", "--actions")
		return strings.Contains(out, "system:serviceaccount:"+install.Namespace+":fleetgate ")
	})
}

// hasPolicy checks the policy against the labels of the pods in the cluster.
func (b bench) hasPolicy() {
	var policy networkingv1.NetworkPolicy
	var pods corev1.PodList
	b.read(&policy, "networkpolicy", "fleetgate")
	b.read(&pods, "pods")
	replicas, monitoring := pods.Items[0].Labels, map[string]string{"fleetgate.io/monitoring": "allowed"}
	for _, p := range pods.Items {
		if !selects(b, &policy.Spec.PodSelector, p.Labels) {
			b.Errorf("the policy does not hold for %s", p.Name)
		}
	}
	for _, c := range []struct {
		from      string
		pod       map[string]string // labels; nil = in another namespace
		namespace map[string]string
		want      []int32
	}{
		{"a replica", replicas, nil, []int32{17000, 18000, 18001, 9901}},
		{"another pod of the namespace", map[string]string{"app": "other"}, nil, []int32{18000, 18001}},
		{"an Envoy", nil, map[string]string{"app": "shop"}, []int32{18000, 18001}},
		{"monitoring", nil, monitoring, []int32{18000, 18001, 9901}},
	} {
		var open []int32
		for _, p := range pods.Items[0].Spec.Containers[0].Ports {
			if slices.ContainsFunc(policy.Spec.Ingress, func(r networkingv1.NetworkPolicyIngressRule) bool {
				return b.lets(r, p.ContainerPort, c.pod, c.namespace)
			}) {
				open = append(open, p.ContainerPort)
			}
		}
		if !slices.Equal(open, c.want) {
			b.Errorf("%s reaches the ports %v of a replica, want %v", c.from, open, c.want)
		}
	}
}

// lets reports whether a rule allows a pod to connect to a port. pod is nil if the pod is in another namespace.
func (b bench) lets(r networkingv1.NetworkPolicyIngressRule, port int32, pod, namespace map[string]string) bool {
	if !slices.ContainsFunc(r.Ports, func(of networkingv1.NetworkPolicyPort) bool { return of.Port.IntVal == port }) {
		return false
	}
	return len(r.From) == 0 || slices.ContainsFunc(r.From, func(peer networkingv1.NetworkPolicyPeer) bool {
		return peer.PodSelector != nil && pod != nil && selects(b, peer.PodSelector, pod) ||
			peer.NamespaceSelector != nil && pod == nil && selects(b, peer.NamespaceSelector, namespace)
	})
}

func (b bench) read(into any, what ...string) {
	b.Helper()
	text := b.kubectl(append([]string{"-n", install.Namespace, "-o", "json", "get"}, what...)...)
	if err := json.Unmarshal([]byte(text), into); err != nil {
		b.Fatal(err)
	}
}

func selects(b bench, s *metav1.LabelSelector, of map[string]string) bool {
	b.Helper()
	selector, err := metav1.LabelSelectorAsSelector(s)
	if err != nil {
		b.Fatal(err)
	}
	return selector.Matches(labels.Set(of))
}
