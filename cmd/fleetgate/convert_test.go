package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestConvertReadsACluster: a Service gives the number of a named port, and the ConfigMaps need more than one page.
func TestConvertReadsACluster(t *testing.T) {
	t.Parallel()
	s := apiserver.Start(t)
	configMap := func(name, data string) {
		s.Apply("/api/v1/namespaces/default/configmaps/"+name,
			fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {%s}}", name, data))
	}
	for i := range 500 {
		configMap(fmt.Sprint("a", i), "")
	}
	configMap("ingress-nginx-controller", "proxy-body-size: 9m")
	s.Apply("/api/v1/namespaces/default/services/web",
		"{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {clusterIP: None, ports: [{name: http, port: "+
			"8080}]}}")
	s.Apply("/apis/networking.k8s.io/v1/namespaces/default/ingresses/web", "{apiVersion: networking.k8s.io/v1, kind: "+
		"Ingress, metadata: {name: web}, spec: {defaultBackend: {service: {name: web, port: {name: http}}}}}")
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	if err := os.WriteFile(kubeconfig, []byte(s.Kubeconfig(apiserver.AdminToken)), 0o600); err != nil {
		t.Fatal(err)
	}
	var out, report bytes.Buffer
	now := time.Now()
	code := run(t.Context(), []string{"convert", "--kubeconfig", kubeconfig}, terminal{out: &out, err: &report,
		getenv: func(string) string { return "" }, now: func() time.Time { now = now.Add(time.Minute); return now }})
	if code != exitFine || !strings.Contains(report.String(), "converting Ingresses: 0 of 1\n") {
		t.Errorf("exit code %d, with\n%s", code, &report)
	}
	for _, want := range []string{"maxRequestBody: 9Mi", "{name: web, port: 8080}"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in\n%s", want, &out)
		}
	}
}
