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

// The ports of the API servers. The second one can be made to lag, and the last one is that of the quiet cluster.
const firstAPIPort, secondAPIPort, quietAPIPort = 6443, 6444, 6445

const etcdAddress = "127.0.0.1:2379"

// cluster is a member cluster that all rigs share. Its host also has the rigs' backends and clients.
type cluster struct {
	host      *machine.Host
	processes []*machine.Process
	dir       string
	port      uint16 // of its first API server
	token     string // of an administrator
	authority []byte
	client    *http.Client

	// quiet is another cluster, which gets no fault and no change. It has its own prefix in the same etcd.
	quiet *cluster

	second   chan struct{} // holds a value while a trial uses the second API server
	lagging  atomic.Bool
	etcdLink *http.Server
}

// start starts etcd and the API servers of both clusters, the second one only if a trial needs it.
func (c *cluster) start(ctx context.Context, m *machine.Machine, p programs, second bool) (err error) {
	c.port, c.token, c.second = firstAPIPort, rand.Text(), make(chan struct{}, 1)
	if c.host, err = m.NewHost(); err != nil {
		return err
	}
	if err := c.writeKeys(); err != nil {
		return err
	}
	err = errors.Join(
		c.run("etcd", preferred, filepath.Join(p.kubernetes, "etcd"), "--data-dir="+filepath.Join(c.dir, "etcd"),
			"--listen-client-urls=http://"+etcdAddress, "--advertise-client-urls=http://"+etcdAddress,
			"--unsafe-no-fsync", "--log-level=error"),
		c.runAPIServer(p, firstAPIPort, etcdAddress, clusterName), c.runAPIServer(p, quietAPIPort, etcdAddress, quietName))
	if err != nil {
		return err
	}
	if c.client, err = rest.HTTPClientFor(c.admin()); err != nil {
		return err
	}
	c.quiet = &cluster{host: c.host, dir: c.dir, port: quietAPIPort, token: c.token, authority: c.authority,
		client: c.client}
	var all errgroup.Group
	all.Go(func() error { return c.install(ctx, p.crds) })
	all.Go(func() error { return c.quiet.install(ctx, p.crds) })
	if err := all.Wait(); err != nil || !second {
		return err
	}
	return c.startSecond(ctx, p)
}

func (c *cluster) admin() *rest.Config {
	return &rest.Config{Host: "https://" + c.host.At(c.port), BearerToken: c.token, Dial: c.host.Dial, QPS: -1,
		TLSClientConfig: rest.TLSClientConfig{CAData: c.authority}}
}

func (c *cluster) install(ctx context.Context, crds []string) error {
	if err := c.awaitReady(ctx, c.port); err != nil {
		return err
	}
	if err := (&controlplane.ControlPlane{Admin: c.admin()}).Install(ctx, crds); err != nil {
		return err
	}
	return c.fillCaches(ctx, c.port, crds)
}

func (c *cluster) startSecond(ctx context.Context, p programs) error {
	linked, err := c.linkEtcd()
	if err != nil {
		return err
	}
	if err := c.runAPIServer(p, secondAPIPort, linked, clusterName); err != nil {
		return err
	}
	return errors.Join(c.awaitReady(ctx, secondAPIPort), c.fillCaches(ctx, secondAPIPort, p.crds))
}

// fillCaches lists each custom resource at an API server, which begins to cache one at its first use.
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
	if c.authority, err = os.ReadFile(ca.CertFile()); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.dir, "tokens.csv"), []byte(c.token+",admin,admin,system:masters\n"), 0o600)
}

// preferred gives a part of the control plane a higher priority, in place of the machine that it would have to itself.
// Otherwise a rig that starts could stall the API server of all others.
const preferred = -10

// run starts a part of the control plane.
func (c *cluster) run(name string, niceness int, args ...string) error {
	args = append([]string{"nice", "-n", fmt.Sprint(niceness)}, args...)
	p := &machine.Process{Host: c.host, Args: args, Log: filepath.Join(c.dir, name+".log"), Env: []string{"GOGC=300"}}
	c.processes = append(c.processes, p)
	return p.Start()
}

func (c *cluster) runAPIServer(p programs, port int, etcd, prefix string) error {
	cert, key := c.keyFiles()
	niceness := preferred
	if port == secondAPIPort { // It works off all events of a lag at once, which could stall the replicas.
		niceness = 0
	}
	return c.run(fmt.Sprint("apiserver-", port), niceness, filepath.Join(p.kubernetes, "kube-apiserver"),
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

// linkEtcd returns the address at which the second API server reaches etcd. While the cluster is lagging, the events of
// watches wait there. Reads and writes still work, so that the server looks well while its caches grow old.
func (c *cluster) linkEtcd() (string, error) {
	l, port, err := c.host.Listen()
	if err != nil {
		return "", err
	}
	var grpc http.Protocols
	grpc.SetUnencryptedHTTP2(true)
	c.etcdLink = &http.Server{Protocols: &grpc, Handler: &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", etcdAddress },
		Transport: &http.Transport{Protocols: &grpc, DialContext: c.host.Dial}, ErrorLog: log.New(io.Discard, "", 0),
		FlushInterval: -1,
		ModifyResponse: func(r *http.Response) error {
			if strings.HasSuffix(r.Request.URL.Path, "/Watch") {
				r.Body = laggingBody{r.Body, c}
			}
			return nil
		}}}
	go func() { _ = c.etcdLink.Serve(l) }()
	return c.host.At(port), nil
}

type laggingBody struct {
	io.ReadCloser
	c *cluster
}

func (b laggingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	for b.c.lagging.Load() {
		time.Sleep(tick)
	}
	return n, err
}

func (c *cluster) close() {
	c.lagging.Store(false)
	for _, p := range c.processes {
		p.Kill()
	}
	if c.etcdLink != nil {
		_ = c.etcdLink.Close()
	}
	if c.host != nil {
		_ = c.host.Close()
	}
}

// kubeconfig returns an administrator's kubeconfig for a port of the cluster's host.
func (c *cluster) kubeconfig(port uint16) string {
	authority, _ := json.Marshal(c.authority) // as base64
	return fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c,
  contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: {token: %s}}],
  clusters: [{name: c, cluster: {server: "https://%s", certificate-authority-data: %s}}]}
`, c.token, c.host.At(port), authority)
}

// do sends a request to the first API server. The body of a PATCH is a JSON merge patch, and any other is YAML.
func (c *cluster) do(ctx context.Context, method, path, body string, answer any) error {
	return c.doAt(ctx, c.port, method, path, body, answer)
}

func (c *cluster) doAt(ctx context.Context, port uint16, method, path, body string, answer any) error {
	req, err := http.NewRequestWithContext(ctx, method, "https://"+c.host.At(port)+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/yaml")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	return exchange(c.client, req, answer)
}

// exchange sends a request, and decodes the JSON of a successful response into answer, unless that is nil.
func exchange(client *http.Client, req *http.Request, answer any) error {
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

// tick is the pause between two checks of a condition.
const tick = 100 * time.Millisecond

// poll calls check until it succeeds, and returns its last error if the limit passes or ctx is cancelled first. Slow
// checks get longer pauses, so that waiting takes little of the processors.
func poll(ctx context.Context, limit time.Duration, check func() error) error {
	for deadline := time.Now().Add(limit); ; {
		began := time.Now()
		err := check()
		if err == nil || began.After(deadline) || !pause(ctx, min(tick+3*time.Since(began), time.Second)) {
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
