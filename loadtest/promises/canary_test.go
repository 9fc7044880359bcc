package promises

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const canaryManifests = `apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec: {controllerName: fleetgate.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: gw, namespace: default}
spec:
  gatewayClassName: envoy
  listeners:
  - {name: https, port: 8443, protocol: HTTPS, tls: {certificateRefs: [{name: canary-pair}]}}
---
apiVersion: v1
kind: Secret
metadata: {name: canary-pair, namespace: default}
type: kubernetes.io/tls
data: {tls.crt: %s, tls.key: %s}
`

// TestNoKeyIsReadableAtRest: a replica's data directory, its log and its admin port reveal no private key, neither a
// tenant's nor the group's.
func TestNoKeyIsReadableAtRest(t *testing.T) {
	long(t)
	s := newServing(t)
	cert, key, err := s.proxies.Issue(t.TempDir(), "canary", []string{"canary.example"}, nil, false, true)
	if err != nil {
		t.Fatal(err)
	}
	manifests, status := t.TempDir(), t.TempDir()
	in64 := func(file string) string { return base64.StdEncoding.EncodeToString(read(t, file)) }
	if err := os.WriteFile(filepath.Join(manifests, "in.yaml"), fmt.Appendf(nil, canaryManifests, in64(cert),
		in64(key)), 0o600); err != nil {
		t.Fatal(err)
	}
	s.flags["cluster"] = "name=c,dir=" + manifests + ",status-dir=" + status
	s.flags["log-level"] = "debug"
	s.begin()
	s.up()
	s.sealed("\x06secret\x0bcanary-pair") // the store's key for the record

	canaries := map[string][]byte{"the seal key": bytes.TrimSpace(read(t, s.flags["seal-key-file"]))}
	for name, file := range map[string]string{"a tenant's key": key, "the replica's key": s.flags["peer-key"],
		"the xDS server's key":    s.flags["proxy-key"],
		"the replicas' authority": filepath.Join(s.dir, "peers-ca.key"),
		"the proxies' authority":  filepath.Join(s.dir, "proxies-ca.key")} {
		block, _ := pem.Decode(read(t, file))
		canaries[name+" as bytes"] = block.Bytes[len(block.Bytes)/4 : len(block.Bytes)/2]
		canaries[name+" as PEM"] = bytes.Split(read(t, file), []byte("\n"))[2]
		canaries[name+" as base64 of PEM"] = []byte(in64(file)[120:200])
	}
	places := map[string][]byte{}
	for _, path := range []string{"/metrics", "/v1/view", "/v1/hash", "/readyz"} {
		resp, err := client.Get("http://" + s.flags["admin-listen"] + path)
		if err != nil {
			t.Fatal(err)
		}
		places[path], _ = io.ReadAll(resp.Body)
		_ = resp.Body.Close()
	}
	s.stop()
	places["the log"] = []byte(s.out.String())
	for _, root := range []string{s.flags["data-dir"], status} {
		err := filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				places[file] = read(t, file)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for place, content := range places {
		for name, canary := range canaries {
			if bytes.Contains(content, canary) {
				t.Errorf("%s holds %s", place, name)
			}
		}
	}
}

func read(t *testing.T, file string) []byte {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// sealed waits until the store's file contains a key.
func (s *serving) sealed(key string) {
	s.t.Helper()
	for begin := time.Now(); time.Since(begin) < soon; time.Sleep(10 * time.Millisecond) {
		// Poll, because another process sends no events.
		if strings.Contains(string(read(s.t, filepath.Join(s.flags["data-dir"], "store", "store.db"))), key) {
			return
		}
	}
	s.t.Fatalf("the Secret was not compiled:\n%s", tail(s.out.String(), 3000))
}
