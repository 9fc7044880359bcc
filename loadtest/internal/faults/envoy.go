// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// envoy is a `fleetgate proxy run` on its own host. No kubelet runs, so the rig creates its Pod and its token.
type envoy struct {
	*machine.Process
	*prober
	name       string
	servers    []*replica // the replicas that it may get its configuration from
	certServer string     // the host:port at which it requests certificates

	pod      string // the name of its Pod
	podCount int    // the number of Pods that it has had
	dir      string // the state directory of the current Pod
}

func (r *rig) newEnvoy(name, certificates string, servers ...*replica) (*envoy, error) {
	host, err := r.newHost()
	if err != nil {
		return nil, err
	}
	e := &envoy{name: name, servers: servers, certServer: certificates,
		Process: &machine.Process{Host: host, Log: filepath.Join(r.dir, "envoy-"+name+".log")}}
	e.prober = r.newProber(e)
	r.onClose(e.Kill)
	return e, nil
}

// deployment holds the fields that the rig needs from the Deployment that Fleetgate creates for the Gateway.
type deployment struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		Template struct{ Metadata metav1.ObjectMeta }
	}
}

// awaitFleet waits until the Gateway's fleet is provisioned, and gives its Service an address.
func (r *rig) awaitFleet(ctx context.Context) error {
	name := fleet.Name("web", r.tenants.class)
	return poll(ctx, r.limits.heal, func() error {
		return errors.Join(
			r.cluster.do(ctx, "GET", r.tenants.path("/apis/apps/v1", 0, "deployments/"+name), "", &r.fleet),
			r.cluster.do(ctx, "GET", r.tenants.path(coreAPI, 0, "serviceaccounts/"+name), "", nil),
			r.cluster.do(ctx, "PATCH", r.tenants.path(coreAPI, 0, "services/"+name+"/status"),
				fmt.Sprintf(`{"status": {"loadBalancer": {"ingress": [{"ip": "%s"}]}}}`, r.cluster.host.IP), nil))
	})
}

// createPod creates a Pod, writes its token to a file, and returns its UID.
func (r *rig) createPod(ctx context.Context, meta metav1.ObjectMeta, account, tokenFile string) (string, error) {
	in := coreAPI + "/namespaces/" + meta.Namespace
	metadata, _ := json.Marshal(meta) // Encoding plain data cannot fail.
	var pod struct{ Metadata metav1.ObjectMeta }
	err := r.cluster.do(ctx, "POST", in+"/pods", fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: %s,
  spec: {serviceAccountName: %s, containers: [{name: main, image: fleetgate}]}}`, metadata, account), &pod)
	if err != nil {
		return "", err
	}
	var token struct{ Status struct{ Token string } }
	err = r.cluster.do(ctx, "POST", in+"/serviceaccounts/"+account+"/token", fmt.Sprintf(
		`{apiVersion: authentication.k8s.io/v1, kind: TokenRequest, spec: {audiences: [%s], expirationSeconds: 864000,
  boundObjectRef: {apiVersion: v1, kind: Pod, name: %s}}}`, fleet.Audience(clusterName), meta.Name), &token)
	return string(pod.Metadata.UID), errors.Join(err, os.WriteFile(tokenFile, []byte(token.Status.Token), 0o600))
}

// replacePod gives a stopped Envoy a new Pod, which keeps no state from the previous Pod.
func (r *rig) replacePod(ctx context.Context, e *envoy) error {
	if e.pod != "" {
		if err := r.cluster.do(ctx, "DELETE", r.tenants.path(coreAPI, 0, "pods/"+e.pod), "", nil); err != nil {
			return err
		}
	}
	e.pod = fmt.Sprintf("envoy-%s%03d", e.name, e.podCount)
	e.podCount++
	e.dir = filepath.Join(r.dir, e.pod)
	if err := os.Mkdir(e.dir, 0o700); err != nil {
		return err
	}
	owner, template, token := r.fleet.Metadata, r.fleet.Spec.Template.Metadata, filepath.Join(e.dir, "token")
	uid, err := r.createPod(ctx, metav1.ObjectMeta{Name: e.pod, Namespace: owner.Namespace,
		Labels: template.Labels, Annotations: template.Annotations, OwnerReferences: []metav1.OwnerReference{{
			APIVersion: "apps/v1", Kind: "Deployment", Name: owner.Name, UID: owner.UID, Controller: new(true)}}},
		owner.Name, token)
	e.Env = []string{"POD_NAME=" + e.pod, "POD_UID=" + uid}
	e.Args = []string{r.program, "proxy", "run", "--cluster", clusterName, "--namespace", owner.Namespace, "--gateway",
		"web", "--certificates", e.certServer, "--authority", e.servers[0].keys.Proxies.CertFile(), "--token", token,
		"--state-dir", e.dir, "--envoy", r.programs.envoy, "--concurrency", "1"}
	for _, p := range e.servers {
		e.Args = append(e.Args, "--xds", p.Host.Addr(xdsPort))
	}
	return err
}

// markReady marks an Envoy's Pod as running and ready, as the kubelet would.
func (r *rig) markReady(ctx context.Context, e *envoy) error {
	return r.cluster.do(ctx, "PATCH", r.tenants.path(coreAPI, 0, "pods/"+e.pod+"/status"),
		`{"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}}`, nil)
}

// serversWithCounter returns the replicas for which an Envoy upstream counter, such as rq_active, is not zero.
func (e *envoy) serversWithCounter(ctx context.Context, counter string) []*replica {
	counts := e.readCounter(ctx, counter)
	return slices.DeleteFunc(slices.Clone(e.servers), func(p *replica) bool { return counts[p] == 0 })
}

// readCounter returns an Envoy upstream counter for each replica, or nil if Envoy does not answer.
func (e *envoy) readCounter(ctx context.Context, counter string) map[*replica]int {
	ctx, cancel := context.WithTimeout(ctx, e.client.Timeout)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://envoy/clusters", nil) // the URL is valid
	resp, err := (&http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", filepath.Join(e.dir, "admin.sock"))
		}}).RoundTrip(req)
	if err != nil {
		return nil
	}
	defer func() { _ = resp.Body.Close() }()
	text, _ := io.ReadAll(resp.Body)
	counts := map[*replica]int{}
	for _, p := range e.servers {
		line := regexp.QuoteMeta(strings.Join([]string{"xds", p.Host.Addr(xdsPort), counter, ""}, "::"))
		if m := regexp.MustCompile(line + "([0-9]+)").FindSubmatch(text); m != nil {
			counts[p], _ = strconv.Atoi(string(m[1]))
		}
	}
	return counts
}
