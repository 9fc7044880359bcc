// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/rest"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
	"github.com/fleetgate/fleetgate/loadtest/kube/controlplane"
)

// The ports of the API servers. The second API server can be made to lag. quietAPIPort belongs to the quiet cluster.
const firstAPIPort, secondAPIPort, quietAPIPort = 6443, 6444, 6445

const etcdAddress = "127.0.0.1:2379"

// cluster is a member cluster that all rigs share. Its host also runs the rigs' backends and clients.
type cluster struct {
	host      *machine.Host
	processes []*machine.Process
	dir       string
	port      uint16 // the port of the first API server
	token     string // an administrator's bearer token
	caPEM     []byte
	client    *http.Client

	// quiet is a second cluster that gets no faults and no changes. It has its own prefix in the same etcd.
	quiet *cluster

	secondServerLock chan struct{} // holds a value while a trial uses the second API server
	lagging          atomic.Bool
	etcdProxy        *http.Server
}

// start starts etcd and the API servers of both clusters. If second is true, it also starts the API server that can be
// made to lag.
func (c *cluster) start(ctx context.Context, m *machine.Machine, p programPaths, second bool) (err error) {
	c.port, c.token, c.secondServerLock = firstAPIPort, rand.Text(), make(chan struct{}, 1)
	if c.host, err = m.NewHost(); err != nil {
		return err
	}
	if err := c.writeKeys(); err != nil {
		return err
	}
	err = errors.Join(
		c.startProcess("etcd", controlPlaneNiceness, filepath.Join(p.kubernetesDir, "etcd"),
			"--data-dir="+filepath.Join(c.dir, "etcd"),
			"--listen-client-urls=http://"+etcdAddress, "--advertise-client-urls=http://"+etcdAddress,
			"--unsafe-no-fsync", "--log-level=error"),
		c.runAPIServer(p, firstAPIPort, etcdAddress, clusterName),
		c.runAPIServer(p, quietAPIPort, etcdAddress, quietClusterName))
	if err != nil {
		return err
	}
	if c.client, err = rest.HTTPClientFor(c.adminConfig()); err != nil {
		return err
	}
	c.quiet = &cluster{host: c.host, dir: c.dir, port: quietAPIPort, token: c.token, caPEM: c.caPEM,
		client: c.client}
	var all errgroup.Group
	all.Go(func() error { return c.install(ctx, p.crds) })
	all.Go(func() error { return c.quiet.install(ctx, p.crds) })
	if err := all.Wait(); err != nil || !second {
		return err
	}
	return c.startSecondAPIServer(ctx, p)
}

func (c *cluster) adminConfig() *rest.Config {
	return &rest.Config{Host: "https://" + c.host.Addr(c.port), BearerToken: c.token, Dial: c.host.Dial, QPS: -1,
		TLSClientConfig: rest.TLSClientConfig{CAData: c.caPEM}}
}

func (c *cluster) install(ctx context.Context, crds []string) error {
	if err := c.awaitReady(ctx, c.port); err != nil {
		return err
	}
	if err := (&controlplane.ControlPlane{Admin: c.adminConfig()}).Install(ctx, crds); err != nil {
		return err
	}
	return c.fillCaches(ctx, c.port, crds)
}

func (c *cluster) startSecondAPIServer(ctx context.Context, p programPaths) error {
	linked, err := c.startEtcdProxy()
	if err != nil {
		return err
	}
	if err := c.runAPIServer(p, secondAPIPort, linked, clusterName); err != nil {
		return err
	}
	return errors.Join(c.awaitReady(ctx, secondAPIPort), c.fillCaches(ctx, secondAPIPort, p.crds))
}

// fillCaches lists each custom resource at an API server, because the server starts to cache a resource only at its
// first use.
func (c *cluster) fillCaches(ctx context.Context, port uint16, crds []string) (err error) {
	for _, file := range crds {
		group, resource, _ := strings.Cut(strings.TrimSuffix(filepath.Base(file), ".yaml"), "_")
		path := gatewayAPI + "/" + resource
		if strings.Contains(policyAPI, group) {
			path = policyAPI + "/" + resource
		}
		err = errors.Join(err, poll(ctx, controlplane.ReadyTimeout, func() error {
			return c.doAt(ctx, port, "GET", path+"?resourceVersion=0", "", nil)
		}))
	}
	return err
}

// keyFiles returns the files of the certificate and the key of all API servers.
func (c *cluster) keyFiles() (cert, key string) {
	return filepath.Join(c.dir, "server.crt"), filepath.Join(c.dir, "server.key")
}

func (c *cluster) writeKeys() error {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	ca, err := pki.NewAuthority(c.dir, "cluster")
	if err != nil {
		return err
	}
	if _, _, err := ca.Issue(c.dir, "server", []string{c.host.IP.String()}, nil, false, true); err != nil {
		return err
	}
	if c.caPEM, err = os.ReadFile(ca.CertFile()); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.dir, "tokens.csv"), []byte(c.token+",admin,admin,system:masters\n"), 0o600)
}

// controlPlaneNiceness raises the priority of control plane processes, which would normally have a machine to
// themselves. Otherwise a starting rig could stall the API server for all other rigs.
const controlPlaneNiceness = -10

// startProcess starts a process of the control plane.
func (c *cluster) startProcess(name string, niceness int, args ...string) error {
	args = append([]string{"nice", "-n", fmt.Sprint(niceness)}, args...)
	p := &machine.Process{Host: c.host, Args: args, Log: filepath.Join(c.dir, name+".log"), Env: []string{"GOGC=300"}}
	c.processes = append(c.processes, p)
	return p.Start()
}

func (c *cluster) runAPIServer(p programPaths, port int, etcd, prefix string) error {
	cert, key := c.keyFiles()
	niceness := controlPlaneNiceness
	// After a lag, this server processes all delayed events at once, which could stall the replicas.
	if port == secondAPIPort {
		niceness = 0
	}
	return c.startProcess(fmt.Sprint("apiserver-", port), niceness, filepath.Join(p.kubernetesDir, "kube-apiserver"),
		"--etcd-servers=http://"+etcd, "--advertise-address="+c.host.IP.String(), fmt.Sprint("--secure-port=", port),
		"--etcd-prefix=/"+prefix, "--tls-cert-file="+cert, "--tls-private-key-file="+key,
		"--token-auth-file="+filepath.Join(c.dir, "tokens.csv"), "--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc", "--service-account-key-file="+cert,
		"--service-account-signing-key-file="+key, "--service-cluster-ip-range=10.96.0.0/16",
		"--endpoint-reconciler-type=none", "--disable-admission-plugins=ServiceAccount", "--profiling=false")
}

func (c *cluster) awaitReady(ctx context.Context, port uint16) error {
	return poll(ctx, controlplane.ReadyTimeout, func() error { return c.doAt(ctx, port, "GET", "/readyz", "", nil) })
}

// startEtcdProxy starts a proxy through which the second API server reaches etcd, and returns its address. While
// c.lagging is set, the proxy holds back watch events. Reads and writes still work, so the server looks healthy while
// its caches become stale.
func (c *cluster) startEtcdProxy() (string, error) {
	l, port, err := c.host.Listen()
	if err != nil {
		return "", err
	}
	var grpc http.Protocols
	grpc.SetUnencryptedHTTP2(true)
	c.etcdProxy = &http.Server{Protocols: &grpc, Handler: &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", etcdAddress },
		Transport: &http.Transport{Protocols: &grpc, DialContext: c.host.Dial}, ErrorLog: log.New(io.Discard, "", 0),
		FlushInterval: -1,
		ModifyResponse: func(r *http.Response) error {
			if strings.HasSuffix(r.Request.URL.Path, "/Watch") {
				r.Body = laggingBody{r.Body, c}
			}
			return nil
		}}}
	go func() { _ = c.etcdProxy.Serve(l) }()
	return c.host.Addr(port), nil
}

type laggingBody struct {
	io.ReadCloser
	c *cluster
}

func (b laggingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	for b.c.lagging.Load() {
		time.Sleep(pollInterval)
	}
	return n, err
}

func (c *cluster) close() {
	c.lagging.Store(false)
	for _, p := range c.processes {
		p.Kill()
	}
	if c.etcdProxy != nil {
		_ = c.etcdProxy.Close()
	}
	if c.host != nil {
		_ = c.host.Close()
	}
}

// kubeconfig returns an administrator's kubeconfig for a port of the cluster's host.
func (c *cluster) kubeconfig(port uint16) string {
	authority, _ := json.Marshal(c.caPEM) // as base64
	return fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c,
  contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: {token: %s}}],
  clusters: [{name: c, cluster: {server: "https://%s", certificate-authority-data: %s}}]}
`, c.token, c.host.Addr(port), authority)
}

// do sends a request to the first API server. The body is a JSON merge patch for PATCH, and YAML for other methods.
func (c *cluster) do(ctx context.Context, method, path, body string, answer any) error {
	return c.doAt(ctx, c.port, method, path, body, answer)
}

func (c *cluster) doAt(ctx context.Context, port uint16, method, path, body string, answer any) error {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+c.host.Addr(port)+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/yaml")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	return doJSON(c.client, req, answer)
}

// doJSON sends a request, and decodes the JSON of a successful response into answer, unless that is nil.
func doJSON(client *http.Client, req *http.Request, answer any) error {
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(resp.Body)
	switch err = errors.Join(err, resp.Body.Close()); {
	case err != nil:
		return err
	case resp.StatusCode >= http.StatusMultipleChoices:
		return fmt.Errorf("%s %s: %s: %.400s", req.Method, req.URL.Path, resp.Status, bytes.TrimSpace(text))
	case answer == nil:
		return nil
	}
	return json.Unmarshal(text, answer)
}

// pollInterval is the pause between two checks of a condition.
const pollInterval = 100 * time.Millisecond

// poll calls check until it succeeds. It returns the last error if the limit passes or ctx is cancelled first. Slow
// checks get longer pauses, so that waiting uses little CPU.
func poll(ctx context.Context, limit time.Duration, check func() error) error {
	for deadline := time.Now().Add(limit); ; {
		began := time.Now()
		err := check()
		if err == nil || began.After(deadline) || !pause(ctx, min(pollInterval+3*time.Since(began), time.Second)) {
			return err
		}
	}
}

// pause sleeps, and reports whether ctx is still active.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
