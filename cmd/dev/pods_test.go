package dev

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/cluster/member/directory"
)

const shop = `apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, version: v1}}
    spec: {containers: [{name: c, image: i, ports: [{name: http, containerPort: 80}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop}
spec: {selector: {app: web}, ports: [{name: a, port: 8080, targetPort: http}, {name: b, port: 8081, targetPort: 81, appProtocol: kubernetes.io/h2c}, {name: c, port: 8082, targetPort: nowhere}]}
---
apiVersion: v1
kind: Service
metadata: {name: other, namespace: elsewhere}
spec: {selector: {app: web}, ports: [{port: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: manual, namespace: shop}
spec: {ports: [{port: 8080}]}
---
apiVersion: gateway.networking.x-k8s.io/v1alpha1
kind: XBackend
metadata: {name: pods, namespace: shop}
spec: {type: EndpointSelector, port: {number: 81}, endpointSelector: {matchLabels: {app: web}}}
---
apiVersion: gateway.networking.x-k8s.io/v1alpha1
kind: XBackend
metadata: {name: outside, namespace: shop}
spec: {type: ExternalHostname, port: {number: 81}, externalHostname: {hostname: a.example}}
`

func TestPlanBackings(t *testing.T) {
	objects, problems := directory.Decode(map[string][]byte{"shop.yaml": []byte(shop)})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	var got []string
	for _, b := range planBackings(objects, planPods(objects)) {
		line := b.service.Namespace + "/" + b.service.Name + " " + b.pod.name + " " + b.pod.version
		for _, p := range b.ports {
			line += fmt.Sprintf(" %s=%d", p.name, p.container)
		}
		got = append(got, line)
	}
	want := []string{"shop/web web-1 v1 a=80 b=81", "shop/web web-2 v1 a=80 b=81", "shop/xbackend.pods web-1 v1 =81",
		"shop/xbackend.pods web-2 v1 =81"}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func testPods(t *testing.T) *pods {
	t.Helper()
	p := newPods(t.TempDir(), t.TempDir(), &savedState{Backends: map[string]int{}}, func() error { return nil }, t.Logf)
	t.Cleanup(p.close)
	return p
}

func step(t *testing.T, p *pods) {
	t.Helper()
	if !p.read() {
		t.Fatal("a change was not seen")
	}
	if err := p.apply(); err != nil {
		t.Fatal(err)
	}
}

func listDir(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return out
}

func TestPodsFollowTheDirectory(t *testing.T) {
	p := testPods(t)
	file := filepath.Join(p.dir, "app", "shop.yaml")
	if err := os.Mkdir(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	write := func(s string) {
		if err := os.WriteFile(file, []byte(s), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write(shop)
	step(t, p)
	if d := cmp.Diff([]string{"shop.web-web-1.yaml", "shop.web-web-2.yaml", "shop.xbackend.pods-web-1.yaml",
		"shop.xbackend.pods-web-2.yaml"}, listDir(t, p.endpoints)); d != "" {
		t.Fatal(d)
	}
	if p.read() {
		t.Error("nothing changed, yet a change was seen")
	}
	port := p.state.Backends["shop/web-1/80"]
	write(strings.Replace(shop, "replicas: 2", "replicas: 1", 1))
	step(t, p)
	if d := cmp.Diff([]string{"shop.web-web-1.yaml", "shop.xbackend.pods-web-1.yaml"},
		listDir(t, p.endpoints)); d != "" {
		t.Error("after one replica less:", d)
	}
	write("half: [written")
	step(t, p)
	if len(listDir(t, p.endpoints)) != 2 || p.state.Backends["shop/web-1/80"] != port {
		t.Error("a broken file took away its pods")
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	step(t, p)
	if got := listDir(t, p.endpoints); len(got) != 0 {
		t.Error("after the file was deleted:", got)
	}
}

func TestEndpointSlicesAreWhatTheSourceTakes(t *testing.T) {
	p := testPods(t)
	if err := os.WriteFile(filepath.Join(p.dir, "shop.yaml"), []byte(shop), 0o644); err != nil {
		t.Fatal(err)
	}
	step(t, p)
	files := map[string][]byte{}
	for _, name := range listDir(t, p.endpoints) {
		b, err := os.ReadFile(filepath.Join(p.endpoints, name))
		if err != nil {
			t.Fatal(err)
		}
		files[name] = b
	}
	if _, problems := directory.Decode(files); len(problems) > 0 {
		t.Error(problems)
	}
}
