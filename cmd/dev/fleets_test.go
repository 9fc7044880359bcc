package dev

import (
	"net"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/supervisor"
	"github.com/fleetgate/fleetgate/xds"
)

// TestLongestNames: objects with the longest names must get endpoints and proxies too, and their files must not
// collide.
func TestLongestNames(t *testing.T) {
	long := strings.Repeat("n", 250)
	seen := map[string]bool{}
	for _, name := range []string{long + "-1", long + "-2", "a"} {
		b := backing{service: &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: long[:63], Name: long[:63]}},
			pod: pod{name: name}}
		s := b.slice(nil)
		file := s.Namespace + "." + s.Name + ".yaml"
		if len(file) > 255 || seen[file] {
			t.Errorf("%d characters, seen: %t", len(file), seen[file])
		}
		seen[file] = true
	}
	f := &fleets{dir: t.TempDir()}
	var err error
	if f.certs, err = pki.NewAuthorities(t.TempDir()); err != nil {
		t.Fatal(err)
	}
	f.xds = []string{"127.0.0.1:1"}
	one := &fleet{}
	defer one.stopAgents()
	for _, proxy := range proxyNames(long, 2) {
		p, err := f.prepare(t.Context(), one,
			xds.Identity{Cluster: "dev", Namespace: long[:63], Gateway: long, Proxy: proxy})
		if err != nil {
			t.Fatal(err)
		}
		if seen[p.Dir] {
			t.Errorf("two proxies in one directory")
		}
		seen[p.Dir] = true
	}
}

func TestPortTaken(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	port := int32(l.Addr().(*net.TCPAddr).Port)
	f := &fleets{listen: "127.0.0.1", running: map[string]*fleet{}}
	if why := f.unavailable(&fleet{}, []int32{port}); !strings.Contains(why, "port taken") {
		t.Errorf("a port in use: %q", why)
	}
	f.running["a"] = &fleet{name: "a", ports: []int32{1234}, running: []*supervisor.Process{{}}}
	if why := f.unavailable(&fleet{}, []int32{1234}); !strings.Contains(why, "used by the Gateway of fleet a") {
		t.Errorf("a port of another Gateway: %q", why)
	}
}
