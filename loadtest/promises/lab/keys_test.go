// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// farService is exported by a cluster with an east-west Gateway.
const farService = `apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: east-west, namespace: fleetgate-system}
spec:
  gatewayClassName: fleetgate
  listeners: [{name: services, protocol: fleetgate.io/EastWest, port: 15443}]
---
apiVersion: multicluster.x-k8s.io/v1alpha1
kind: ServiceExport
metadata: {name: far}
`

// farRoute makes one of the routes under load lead to farService.
const farRoute = `[{"op":"replace","path":"/spec/rules/0/backendRefs","value":` +
	`[{"group":"multicluster.x-k8s.io","kind":"ServiceImport","name":"far","port":8080}]}]`

// rotatesKeys rotates all keys with the commands of deploy/docs/keys.md, while requests also flow from one cluster to
// the other. No Envoy is replaced. Afterwards the old keys are refused, and new pods of every kind work.
func (c campaign) rotatesKeys() {
	defer c.tellsOfKeys()
	home, away := yardOf(c.bench), yardOf(bench{c.T, c.r, c.r.Cluster(1)})
	secure := []func(){home.getsHTTPS(), away.getsHTTPS()}
	c.importsFrom(home, away)
	before, envoys := home.keys(), home.envoys()+" "+away.envoys()

	c.waitsForAbsentReplica()
	c.recordsNoResealing(func() { c.followsKeysPage(secure) })
	c.flow(2 * rate)
	for _, envoy := range strings.Fields(home.envoys() + " " + away.envoys()) {
		if !strings.Contains(envoys, envoy) {
			c.Errorf("%s is new: an Envoy was replaced", envoy)
		}
	}
	home.refuses(before)

	home.kubectl("-n", install.Namespace, "delete", "pod", "-l", "app.kubernetes.io/name=fleetgate", patience)
	// One edge replica stays ready. On a slow machine, the Envoys would otherwise move to the group.
	away.kubectl("-n", install.Namespace, "rollout", "restart", "statefulset/fleetgate-edge")
	away.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate-edge", patience)
	c.allWell(3)
	for i, y := range []yard{home, away} {
		y.serves("rotated")
		for _, pod := range strings.Fields(y.envoys()) {
			y.kubectl("delete", pod, patience)
			y.kubectl("rollout", "status", y.kubectl("get", "deployment", "-l", ofFleet, "-o", "name"), patience)
		}
		secure[i]()
	}
	c.flow(2 * rate)
	c.endsImport(home, away)
}

// TestMeasureKeysOfVoters: a rotation reaches the Secrets of voters in other clusters, which start again with them.
func TestMeasureKeysOfVoters(t *testing.T) {
	if !measuring {
		t.Skip("needs three clusters: make measure runs it; TestMeasureVoters rotates one key")
	}
	yards := installsFor(t, 3)
	spreads(yards)
	before := yards[0].keys()
	rotatesAmong(yards, "peers", "seal", "proxies")
	for _, y := range yards {
		for name, now := range y.keys() {
			if bytes.Equal(now, before[name]) {
				t.Errorf("%s has an old %s", y.c.Name, name)
			}
		}
		y.kubectl("-n", install.Namespace, "delete", "pod", y.voter(), patience)
		y.hasVoters()
		y.serves("rotated")
	}
}

// rotatesAmong rotates keys, each through the voter of another cluster, and waits until the Secrets of all clusters have
// the same new keys.
func rotatesAmong(yards []yard, names ...string) {
	keysOf := func(y yard) map[string][]byte {
		keys := y.keys()
		delete(keys, "rotation")
		return keys
	}
	for i, name := range names {
		y := yards[(i+1)%len(yards)]
		before := keysOf(y)
		y.until(name+" is rotated", func() bool { // the command fails while the group has no leader
			out, err := y.replica(y.voter(), "keys", "rotate", name, patience)
			y.Log(out)
			return err == nil
		})
		for _, other := range yards {
			y.until(other.c.Name+" has the new key "+name, func() bool {
				now := keysOf(other)
				return maps.EqualFunc(now, keysOf(y), bytes.Equal) && !maps.EqualFunc(now, before, bytes.Equal)
			})
		}
	}
}

// tellsOfKeys prints the state of the keys, and what replicas have logged, if the test has failed.
func (c campaign) tellsOfKeys() {
	if !c.Failed() {
		return
	}
	out, _ := c.replica("fleetgate-0", "keys", "list", "-o", "wide")
	c.Log(out)
	for _, in := range c.r.State().Clusters {
		out, _ := bench{c.T, c.r, in}.try("-n", install.Namespace, "logs", "--prefix", "--tail=25", "-l",
			"app.kubernetes.io/name in (fleetgate, fleetgate-edge)")
		c.Log(out)
	}
}

// importsFrom sends a part of the load of one cluster through the east-west Gateway of another.
func (c campaign) importsFrom(home, away yard) {
	c.Helper()
	away.makeService("far")
	away.applies(farService)
	away.kubectl("-n", install.Namespace, "wait", "gtw/east-west", "--for=condition=Programmed", patience)
	away.kubectl("-n", install.Namespace, "wait", "deployment", "--all", "--for=condition=Available", patience)
	home.makeRoute("far", "far.example", "none")
	home.kubectl("patch", "httproute/far", "--type=json", "-p", farRoute)
	home.eventually("the other cluster's Service", home.address, "far.example", isWelcome)
	home.kubectl("patch", "httproute/load-0", "--type=json", "-p", farRoute)
}

// endsImport undoes importsFrom.
func (c campaign) endsImport(home, away yard) {
	home.kubectl("delete", "httproute/far")
	home.kubectl("patch", "httproute/load-0", "--type=json", "-p",
		`[{"op":"replace","path":"/spec/rules/0/backendRefs","value":[{"name":"nginx-service","port":8080}]}]`)
	home.allLive("load-")
	c.flow(rate)
	away.kubectl("delete", "serviceexport/far", "service/far")
	away.kubectl("-n", install.Namespace, "delete", "gtw/east-west")
}

// getsHTTPS adds a listener with a certificate, and returns a function that checks that it answers.
func (y yard) getsHTTPS() (check func()) {
	y.Helper()
	dir := y.TempDir()
	ca, err := pki.NewAuthority(dir, "web")
	if err != nil {
		y.Fatal(err)
	}
	cert, key, err := ca.Issue(dir, "web", []string{"load-1.example"}, nil, false, true)
	if err != nil {
		y.Fatal(err)
	}
	y.kubectl("create", "secret", "tls", "web", "--cert", cert, "--key", key)
	y.kubectl("patch", "gtw", "nginx-gateway", "--type=json", "-p", `[{"op":"add","path":"/spec/listeners/-","value":`+
		`{"name":"https","protocol":"HTTPS","port":8443,"tls":{"certificateRefs":[{"name":"web"}]}}}]`)
	root, err := os.ReadFile(ca.CertFile())
	if err != nil {
		y.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM(root)
	client := &http.Client{Timeout: bound, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return y.r.Dial(ctx, network, strings.Replace(y.address, ":8080", ":8443", 1))
		}}}
	y.wait("gtw/nginx-gateway",
		`jsonpath={.status.listeners[?(@.name=="https")].conditions[?(@.type=="Programmed")].status}=True`)
	y.until("HTTPS is served", func() bool { return ask(client, "https://load-1.example/") == "" })
	return func() {
		for range 10 {
			if wrong := ask(client, "https://load-1.example/"); wrong != "" {
				y.Errorf("HTTPS in %s: %s", y.c.Name, wrong)
			}
		}
	}
}

// keys returns the entries of the cluster's Secret with the keys of the group.
func (y yard) keys() map[string][]byte {
	y.Helper()
	secret, err := y.core.CoreV1().Secrets(install.Namespace).Get(y.Context(), "fleetgate-keys", metav1.GetOptions{})
	if err != nil {
		y.Fatal(err)
	}
	return secret.Data
}

func (y yard) envoys() string { return y.kubectl("get", "pods", "-l", ofFleet, "-o", "name") }

// key returns a key as `keys list` shows it, or none if the group does not answer.
func (c campaign) key(name string) api.Key {
	out, _ := c.replica("fleetgate-0", "keys", "list", "-o", "json")
	var keys struct{ Items []api.Key }
	if json.Unmarshal([]byte(out), &keys) != nil {
		return api.Key{}
	}
	return keys.Items[slices.IndexFunc(keys.Items, func(k api.Key) bool { return k.Name == name })]
}

// waitsForAbsentReplica: a replica that hangs holds up the first phase of a rotation, and is named. Then all replicas
// are killed in the middle of the rotation, which ends nevertheless.
func (c campaign) waitsForAbsentReplica() {
	if err := c.r.SignalContainers(c.Context(), c.c.Name, install.Namespace+"/fleetgate-2", "STOP"); err != nil {
		c.Fatal(err)
	}
	c.until("a rotation starts", func() bool {
		_, err := c.replica("fleetgate-0", "keys", "rotate", "seal", "--timeout=0")
		return err == nil
	})
	c.until("the replica is named", func() bool {
		k := c.key("seal")
		others := func(who string) bool {
			return strings.HasPrefix(who, "replica ") && !strings.Contains(who, "fleetgate-2")
		}
		return k.Phase == "trust" && len(k.WaitsFor) > 0 && !slices.ContainsFunc(k.WaitsFor, others) &&
			strings.HasPrefix(k.WaitsFor[0], "replica fleetgate-2")
	})
	c.killed(install.Namespace + "/fleetgate-*")
	c.until("the rotation ends", func() bool { k := c.key("seal"); return k.Name != "" && k.Phase == "" })
	c.allWell(3)
}

// recordsNoResealing checks that a rotation adds no change of a Secret to the history. A compiler that starts between
// the phases use and reissue does add one, since it seals with the new key. So this holds only while no shard moves.
func (c campaign) recordsNoResealing(rotate func()) {
	const entry = "the certificate or its key"
	owners := func() string { return c.operator("shard", "list", "-o", "jsonpath={.items[*].owner}") }
	owned, before := owners(), strings.Count(c.operator("history"), entry)
	rotate()
	out := c.operator("history")
	if now := owners(); now != owned {
		c.Logf("the history is not checked, since shards have moved from %s to %s", owned, now)
	} else if strings.Count(out, entry) > before {
		c.Errorf("resealing is in the history:\n%s", out)
	}
}

// followsKeysPage runs the commands of the page, and some checks after each.
func (c campaign) followsKeysPage(checks []func()) {
	commands, err := readme.Section(deploy+"docs/keys.md", "## Rotate a key")
	if err != nil {
		c.Fatal(err)
	}
	for _, command := range commands {
		begin := time.Now()
		args := strings.Fields(strings.TrimPrefix(command.Line, "fleetgate --context home"))
		if slices.Contains(args, "rotate") {
			args = append(args, patience)
		}
		out := c.person(args...)
		c.Logf("| %s | %v |\n%s", command.Line, time.Since(begin).Round(time.Second), out)
		for _, check := range checks {
			check()
		}
	}
}

// refuses checks that the Secret holds nothing of some earlier keys, and that a replica accepts client certificates of
// the current authorities only.
func (y yard) refuses(old map[string][]byte) {
	now := y.keys()
	for name, text := range old {
		if bytes.Contains(now[name], bytes.TrimSpace(text)) {
			y.Errorf("the Secret still holds the old %s", name)
		}
	}
	ip := y.kubectl("-n", install.Namespace, "get", "pod/fleetgate-0", "-o", "jsonpath={.status.podIP}")
	for name, port := range map[string]string{"peers": "17000", "proxies": "18000"} {
		if err := y.handshake(net.JoinHostPort(ip, port), name, now); err != nil {
			y.Errorf("a certificate of the new authority of %s: %v", name, err)
		}
		if err := y.handshake(net.JoinHostPort(ip, port), name, old); err == nil ||
			!strings.Contains(err.Error(), "unknown certificate authority") {
			y.Errorf("a certificate of the old authority of %s: %v", name, err)
		}
	}
}

// handshake connects with a client certificate from an authority, and returns the server's alert, if it sends one.
func (y yard) handshake(address, authority string, keys map[string][]byte) error {
	dir := y.TempDir()
	for name, text := range keys {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			y.Fatal(err)
		}
	}
	ca, err := pki.NewAuthority(dir, authority)
	if err != nil {
		y.Fatal(err)
	}
	cert, key, err := ca.Issue(dir, "client", nil, nil, true, false)
	if err != nil {
		y.Fatal(err)
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		y.Fatal(err)
	}
	raw, err := y.r.Dial(y.Context(), "tcp", address)
	if err != nil {
		y.Fatal(err)
	}
	defer func() { _ = raw.Close() }()
	conn := tls.Client(raw, &tls.Config{NextProtos: []string{"h2", "fleetgate-rpc"},
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
		InsecureSkipVerify:   true}) //nolint:gosec // the test is about the client's identity, not the server's
	if err := conn.HandshakeContext(y.Context()); err != nil {
		return err
	}
	// In TLS 1.3 the server's verdict comes after the handshake. A server that accepts the client ends with it.
	_ = conn.CloseWrite()
	if _, err := conn.Read(make([]byte, 1)); err != nil && strings.Contains(err.Error(), "remote error") {
		return err
	}
	return nil
}
