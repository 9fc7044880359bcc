// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/deploy/image"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// The servers of testdata/outside.yaml stand for the internet, and the names of their namespace for public DNS.
const (
	acmeModule   = "loadtest/promises/lab/testdata/acme"
	appHost      = "app.outside.svc.cluster.local"
	pebbleHost   = "pebble.outside.svc.cluster.local"
	providerHost = "login.outside.svc.cluster.local"
	invitedUser  = "test-user2"
	otherUser    = "test-user@" + providerHost
)

// addACMEImages builds cert-manager, Pebble and the OpenID provider.
func addACMEImages(ctx context.Context, o *rig.Options) error {
	fmt.Fprintln(os.Stderr, "build: cert-manager and Pebble (the first time takes some minutes)")
	for name, pkg := range map[string]string{
		"cert-manager-controller": "./controller", "cert-manager-acmesolver": "./acmesolver",
		"pebble": "github.com/letsencrypt/pebble/v2/cmd/pebble", "provider": "./provider",
	} {
		program, err := build.Tool(ctx, acmeModule, name, pkg)
		if err != nil {
			return err
		}
		o.Images[name] = kubelet.Image{Binary: program, Entrypoint: []string{"/" + name}, User: image.Nonroot,
			Group: image.Nonroot}
	}
	return nil
}

// outside is a cluster with the servers of testdata/outside.yaml.
type outside struct {
	bench
	authority []byte            // of the servers' own certificates
	root      []byte            // of the certificates that Pebble issues
	addresses map[string]string // by hostname
}

func startOutside(b bench) outside {
	o := outside{bench: b, addresses: map[string]string{}}
	dir := b.TempDir()
	ca, err := pki.NewAuthority(dir, "outside")
	o.check(err)
	cert, key, err := ca.Issue(dir, "outside", []string{pebbleHost, providerHost}, nil, false, true)
	o.check(err)
	o.authority, err = os.ReadFile(ca.CertFile())
	o.check(err)
	b.kubectl("create", "namespace", "outside")
	b.kubectl("-n", "outside", "wait", "serviceaccount/default", "--for=create", patience)
	b.kubectl("-n", "outside", "create", "secret", "tls", "tls", "--cert", cert, "--key", key)
	b.kubectl("create", "configmap", "outside", "--from-file=ca.crt="+ca.CertFile())
	b.kubectl("apply", "-f", "testdata/outside.yaml")
	b.kubectl("-n", "outside", "wait", "pod", "--all", "--for=condition=Ready", patience)
	for host, service := range map[string]string{pebbleHost: "pebble", providerHost: "login"} {
		o.addresses[host] = b.kubectl("-n", "outside", "get", "service", service, "-o", "jsonpath={.spec.clusterIP}")
	}
	b.until("Pebble serves its root", func() bool {
		r, body, err := pageOf(o.browser().Get("https://" + pebbleHost + ":15000/roots/0"))
		o.root = []byte(body)
		return err == nil && r.StatusCode == http.StatusOK
	})
	return o
}

func (o outside) check(err error) {
	o.Helper()
	if err != nil {
		o.Fatal(err)
	}
}

// publishes creates the DNS record of the application.
func (o outside) publishes(address string) {
	o.addresses[appHost] = address
	o.applies(`{"apiVersion": "v1", "kind": "Service", "metadata": {"name": "app", "namespace": "outside"},
		"spec": {"clusterIP": "None", "ports": [{"port": 80}]}}`)
	o.applies(fmt.Sprintf(`{"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": {"name": "app",
		"namespace": "outside", "labels": {"kubernetes.io/service-name": "app"}}, "addressType": "IPv4",
		"ports": [{"port": 80}], "endpoints": [{"addresses": [%q]}]}`, address))
}

// browser returns a client with its own cookies and connections.
func (o outside) browser() *http.Client {
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM(o.authority)
	config.RootCAs.AppendCertsFromPEM(o.root)
	jar, err := cookiejar.New(nil)
	o.check(err)
	return &http.Client{Jar: jar, Timeout: bound, Transport: &http.Transport{TLSClientConfig: config,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			host, port, err := net.SplitHostPort(address)
			if err != nil || o.addresses[host] == "" {
				return nil, fmt.Errorf("%s is not a server of this test", address)
			}
			return o.r.Dial(ctx, network, net.JoinHostPort(o.addresses[host], port))
		}}}
}

// chart returns a copy of cert-manager's chart without the programs that are not built.
func (o outside) chart() string {
	module, err := build.Source(o.Context(), acmeModule, "github.com/cert-manager/cert-manager")
	o.check(err)
	dir := o.TempDir()
	o.check(os.CopyFS(dir, os.DirFS(filepath.Join(module.Dir, "deploy/charts/cert-manager"))))
	for _, program := range []string{"webhook", "cainjector", "startupapicheck"} {
		files, err := filepath.Glob(filepath.Join(dir, "templates", program+"-*"))
		o.check(err)
		for _, file := range files {
			o.check(os.Remove(file))
		}
	}
	return dir
}

// guideExamples returns a copy of deploy/examples/https with the values of this test. authority is Pebble's, in PEM.
func guideExamples(t *testing.T, authority []byte) string {
	dir := t.TempDir()
	for name, values := range map[string]map[string]string{
		"gateway.yaml": {"app.example.com": appHost},
		"issuer.yaml": {"https://acme-v02.api.letsencrypt.org/directory": "https://" + pebbleHost + ":14000/dir\n" +
			"    caBundle: " + base64.StdEncoding.EncodeToString(authority)},
		"app.yaml": {"you@example.com": invitedUser + "@zitadel.ch",
			"login.example.com": providerHost + "\n      caConfigMapRef: {name: outside}"},
	} {
		file, err := os.ReadFile(deploy + "examples/https/" + name)
		if err != nil {
			t.Fatal(err)
		}
		text := string(file)
		for example, value := range values {
			if !strings.Contains(text, example) {
				t.Fatalf("%s has no %s any more", name, example)
			}
			text = strings.ReplaceAll(text, example, value)
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
