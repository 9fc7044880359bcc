// SPDX-License-Identifier: Apache-2.0

package apps

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	"github.com/fleetgate/fleetgate/loadtest/internal/oldkernel"
	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// way is how clients reach the servers: directly, or through one gateway.
type way struct {
	name  string
	ports map[*application]int // on localhost
}

const newKernel, oldKernel = "new kernel", "old kernel"

// kernel has the ways that are compared on one kind of kernel. Only gateways run on it, so the direct way is shared.
type kernel struct {
	name                        string
	direct, baseline, candidate *way
}

func (r *rig) ways() []*way {
	all := []*way{r.direct}
	for _, k := range r.kernels {
		all = append(all, k.baseline, k.candidate)
	}
	return all
}

// servers are the applications with their ports.
type servers map[*application]int

// startWays starts the servers of the rows and all ways to them, and waits until each server answers on each way.
func (r *rig) startWays(rows []*row, baseline, candidate string) {
	baseline, candidate = r.program(baseline), r.program(candidate)
	shared := servers{}
	r.direct = &way{"directly", map[*application]int{}}
	for _, row := range rows {
		if app := row.app; shared[app] == 0 {
			shared[app] = app.start(r)
			r.direct.ports[app] = r.relay(app.protocol, shared[app])
		}
	}
	for app := range shared {
		r.await(r.direct, app, app.prepare+"\n"+app.ready)
	}
	isOld, err := oldkernel.InEffect()
	r.must(err)
	for _, k := range []struct {
		name    string
		command func(string, ...string) *exec.Cmd
	}{{newKernel, exec.Command}, {oldKernel, oldkernel.Command}} {
		if k.name == oldKernel || !isOld {
			r.kernels = append(r.kernels, kernel{k.name, r.direct,
				r.startGateway("through the baseline on the "+k.name, k.command(baseline), shared),
				r.startGateway("through the candidate on the "+k.name, k.command(candidate), shared)})
		}
	}
}

// program builds fleetgate at a revision, or from the working tree if revision is "".
func (r *rig) program(revision string) string {
	if revision == "" {
		program, err := kubebuild.Command(r.t.Context(), "fleetgate", r.dir)
		r.must(err)
		return program
	}
	commit, err := kubebuild.Commit(r.t.Context(), revision)
	r.must(err)
	program, err := kubebuild.EarlierProgram(r.t.Context(), commit, os.Stderr)
	r.must(err)
	return program
}

// startGateway runs fleetgate dev with a listener and a plain route for each application.
func (r *rig) startGateway(name string, fleetgate *exec.Cmd, shared servers) *way {
	w := &way{name, map[*application]int{}}
	var listeners, routes []string
	for _, app := range applications {
		backend, ok := shared[app]
		if !ok {
			continue
		}
		if app.oneForEachWay {
			backend = app.start(r)
		}
		w.ports[app] = freeport.Take(r.t)
		listener, route := app.manifests(w.ports[app], backend)
		listeners, routes = append(listeners, listener), append(routes, route)
	}
	dir := r.t.TempDir()
	manifests := filepath.Join(dir, "manifests")
	r.must(os.Mkdir(manifests, 0o700))
	r.must(os.WriteFile(filepath.Join(manifests, "all.yaml"), fmt.Appendf(nil, gatewayManifests, r.server.PEM,
		r.server.KeyPEM, r.ca.PEM, strings.Join(listeners, ", "), strings.Join(routes, "")), 0o600))
	fleetgate.Args = slices.Concat(fleetgate.Args, []string{"dev", "--dir", manifests,
		"--state", filepath.Join(dir, "state"), "--replicas", "1", "--envoys", "1"})
	dev := devtest.Start(r.t, fleetgate, filepath.Join(dir, "log"))
	r.t.Cleanup(func() { dev.Stop(syscall.SIGTERM) })
	for app := range shared {
		r.await(w, app, app.ready)
	}
	return w
}

const gatewayManifests = `{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: envoy},
  spec: {controllerName: fleetgate.io/gatewayclass-controller}}
---
{apiVersion: v1, kind: Secret, metadata: {name: tls}, type: kubernetes.io/tls, stringData: {tls.crt: %q, tls.key: %q}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: ca}, data: {ca.crt: %q}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge},
  spec: {gatewayClassName: envoy, listeners: [%s]}}
%s`

const routeManifests = `---
{apiVersion: v1, kind: Service, metadata: {name: %[1]s}, spec: {ports: [{port: 80}]}}
---
{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
  metadata: {name: %[1]s, labels: {kubernetes.io/service-name: %[1]s}},
  ports: [{port: %[2]d}], endpoints: [{addresses: [127.0.0.1]}]}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: %[3]s, metadata: {name: %[1]s},
  spec: {parentRefs: [{name: edge, sectionName: %[1]s}], rules: [{backendRefs: [{name: %[1]s, port: 80}]}]}}
`

const backendTLSManifest = `---
{apiVersion: gateway.networking.k8s.io/v1, kind: BackendTLSPolicy, metadata: {name: %[1]s},
  spec: {targetRefs: [{group: "", kind: Service, name: %[1]s}],
    validation: {hostname: localhost, caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}}}
`

// manifests returns the application's listener, and the documents of its route.
func (a *application) manifests(port, backend int) (listener, route string) {
	name, kind, protocol := strings.ReplaceAll(a.name, " ", "-"), "HTTPRoute",
		"HTTPS, tls: {certificateRefs: [{name: tls}]}"
	switch a.protocol {
	case grpc:
		kind = "GRPCRoute"
	case tcp:
		kind, protocol = "TCPRoute", "TCP"
	case https:
		route = fmt.Sprintf(backendTLSManifest, name)
	}
	return fmt.Sprintf("{name: %s, port: %d, protocol: %s}", name, port, protocol),
		route + fmt.Sprintf(routeManifests, name, backend, kind)
}

// relay returns the port on which clients reach a server directly. A server without TLS gets a relay that terminates
// TLS and changes no byte, so that a client runs the same commands on all ways.
func (r *rig) relay(p protocol, backend int) int {
	if p == tcp || p == https {
		return backend
	}
	port := freeport.Take(r.t)
	listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	r.must(err)
	r.t.Cleanup(func() { listener.Close() })
	config := &tls.Config{Certificates: []tls.Certificate{r.server.Certificate}, NextProtos: []string{string(p)}}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go forward(tls.Server(conn, config), backend)
		}
	}()
	return port
}

func forward(client *tls.Conn, backend int) {
	defer client.Close()
	server, err := net.DialTCP("tcp", nil, &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: backend})
	if err != nil {
		return // The client reports the closed connection.
	}
	defer server.Close()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		io.Copy(server, client)
		server.CloseWrite()
	}()
	io.Copy(client, server)
	client.CloseWrite()
	client.NetConn().(*net.TCPConn).CloseWrite()
	<-sent
}
