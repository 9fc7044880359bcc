// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/loadtest/study"
	"github.com/fleetgate/fleetgate/xds"
)

// installation is a group of replicas on loopback, with one Gateway and some routes in each member cluster.
type installation struct {
	*local.Group
	dir     string // removed by close
	changes int
}

// scale is the size of an installation.
type scale struct {
	replicas, clusters, routes int
	// number of namespaces in all clusters together, each with one Service for all its routes; 0 = each cluster has one
	// namespace, and each route its own Service
	namespaces   int
	scopedRoutes bool           // see the EnvoyFleet's field
	settings     map[string]any // of the replicas
}

// install starts replicas. The routes are spread over the clusters.
func install(ctx context.Context, b *study.Bench, s scale) (*installation, error) {
	program, err := findProgram()
	if err != nil {
		return nil, err
	}
	version, err := exec.CommandContext(ctx, program, "version").Output()
	if err != nil {
		return nil, fmt.Errorf("%s version: %w", program, err)
	}
	b.Note("The control plane is %s.", bytes.TrimSpace(version))
	return s.start(ctx, program)
}

// start starts replicas of a program.
func (s scale) start(ctx context.Context, program string) (_ *installation, err error) {
	i := &installation{}
	if i.dir, err = os.MkdirTemp("", "loadtest-"); err != nil {
		return nil, err
	}
	config := local.Config{Program: program, Replicas: s.replicas, State: filepath.Join(i.dir, "state"),
		Settings: s.settings}
	for c := range s.clusters {
		dir := i.manifests(local.ClusterName(c))
		config.Manifests = append(config.Manifests, dir)
		if err := s.writeRoutes(dir); err != nil {
			return nil, errors.Join(err, os.RemoveAll(i.dir))
		}
	}
	i.Group, err = local.Start(ctx, config)
	return i, err // after an error, the directory is kept for its logs
}

// writeRoutes writes a Gateway and the routes of one cluster into a directory, in files that are small enough for
// Fleetgate.
func (s scale) writeRoutes(dir string) error {
	const inFile = 500
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	var text strings.Builder
	if s.scopedRoutes {
		text.WriteString(gateway(
			", parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: scoped, namespace: default}"))
		text.WriteString(scopedRoutes)
	} else {
		text.WriteString(gateway(""))
	}
	save := func(name string) error {
		defer text.Reset()
		return os.WriteFile(filepath.Join(dir, name), []byte(text.String()), 0o600)
	}
	for n := range s.routes / s.clusters {
		name := fmt.Sprintf("route-%d", n)
		if spaces := s.namespaces / s.clusters; spaces > 0 {
			namespace := fmt.Sprintf("tenant-%d", n%spaces)
			if n < spaces {
				text.WriteString(service(namespace, "shared"))
			}
			text.WriteString(routeTo("shared", namespace, name, ""))
		} else {
			text.WriteString(route("default", name, ""))
		}
		if (n+1)%inFile == 0 {
			if err := save(fmt.Sprintf("routes-%d.yaml", n)); err != nil {
				return err
			}
		}
	}
	return save("routes.yaml")
}

// findProgram returns the path of the fleetgate binary next to this program, or else of the one on PATH.
func findProgram() (string, error) {
	own, err := os.Executable()
	if err != nil {
		return "", err
	}
	if path, err := exec.LookPath(filepath.Join(filepath.Dir(own), "fleetgate")); err == nil {
		return path, nil
	}
	path, err := exec.LookPath("fleetgate")
	if err != nil {
		return "", fmt.Errorf("%w: run make build, or add its directory to PATH", err)
	}
	return path, nil
}

func (i *installation) manifests(cluster string) string {
	return filepath.Join(i.dir, "manifests", cluster)
}

// write replaces a manifest of the first cluster atomically.
func (i *installation) write(name, text string) error { return i.writeIn(local.Cluster, name, text) }

func (i *installation) writeIn(cluster, name, text string) error {
	next := filepath.Join(i.dir, name)
	if err := os.WriteFile(next, []byte(text), 0o600); err != nil {
		return err
	}
	return os.Rename(next, filepath.Join(i.manifests(cluster), name))
}

// change prepares a change of one route, which write applies. Only this version of the route contains text.
func (i *installation) change() (text string, write func() error) {
	i.changes++
	text = fmt.Sprintf("change-%06d", i.changes)
	return text, func() error { return i.write("changed.yaml", route("default", "changed", filter(text))) }
}

// fleet connects simulated proxies of the first cluster, and waits until they have their configuration. Their names
// begin with name.
func (i *installation) fleet(
	ctx context.Context, name string, size, re2Program int, servers ...string,
) (*fleet.Fleet, error) {
	return i.fleetOf(ctx, local.Cluster, name, size, re2Program, servers...)
}

func (i *installation) fleetOf(
	ctx context.Context, cluster, name string, size, re2Program int, servers ...string,
) (*fleet.Fleet, error) {
	f, err := fleet.New(fleet.Config{
		Addresses: servers, ServerName: local.ServerName, Authority: i.Proxies, Size: size, RE2Program: re2Program,
		Gateway: xds.Identity{Cluster: cluster, Namespace: "default", Gateway: "gw", Proxy: name},
	})
	if err != nil {
		return nil, err
	}
	f.Start()
	if err := f.Ready(ctx); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (i *installation) close() error { return errors.Join(i.Stop(), os.RemoveAll(i.dir)) }

// gateway returns a Gateway and its class. The string parameters is appended to the fields of the class's spec.
func gateway(parameters string) string {
	return `apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller` + parameters + `}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: gw, namespace: default}
spec:
  gatewayClassName: envoy
  listeners:
  - {name: http, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}}
`
}

const scopedRoutes = `---
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: scoped, namespace: default}
spec: {scopedRoutes: "On"}
`

// route returns an HTTPRoute with a Service and an endpoint. The string rule is appended to the fields of the route's
// only rule.
func route(namespace, name, rule string) string {
	return service(namespace, name) + routeTo(name, namespace, name, rule)
}

// service returns a Service with an endpoint.
func service(namespace, name string) string {
	return strings.NewReplacer("NAMESPACE", namespace, "NAME", name).Replace(`---
apiVersion: v1
kind: Service
metadata: {name: NAME, namespace: NAMESPACE}
spec: {ports: [{port: 8080}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: NAME-1, namespace: NAMESPACE, labels: {kubernetes.io/service-name: NAME}}
addressType: IPv4
ports: [{port: 8080, protocol: TCP}]
endpoints: [{addresses: [127.0.0.1], conditions: {ready: true}}]
`)
}

func routeTo(service, namespace, name, rule string) string {
	return strings.NewReplacer("NAMESPACE", namespace, "NAME", name, "SERVICE", service, "RULE", rule).Replace(`---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: NAME, namespace: NAMESPACE}
spec:
  parentRefs: [{name: gw, namespace: default}]
  hostnames: [NAME.example]
  rules: [{backendRefs: [{name: SERVICE, port: 8080}]RULE}]
`)
}

// filter returns a filter that contains the text, for use in a rule.
func filter(text string) string {
	return ", filters: [{type: ResponseHeaderModifier, responseHeaderModifier: {set: [{name: x-change, value: " +
		text + "}]}}]"
}
