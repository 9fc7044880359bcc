// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"archive/tar"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// plantedSecrets has a secret in each place where users put one. Each contains "planted", or is plantedHash.
const plantedSecrets = `
apiVersion: v1
kind: Secret
metadata: {name: credentials, namespace: default}
stringData: {auth: "alice:` + plantedHash + `", client-secret: planted-oidc}
---
apiVersion: v1
kind: Secret
metadata: {name: keys, namespace: default}
stringData: {partner: planted-api-key-0123456789}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop, namespace: default, labels: {team: shop}, annotations: {token: planted-annotation}}
spec:
  parentRefs: [{name: gw}]
  rules:
  - name: basic
    matches:
    - path: {value: /basic}
      headers: [{name: x-gate, value: planted-match}, {name: x-re, type: RegularExpression, value: planted-re.*}]
      queryParams: [{name: q, value: planted-query}]
    filters:
    - {type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-upstream, value: planted-request}]}}
    - {type: ResponseHeaderModifier, responseHeaderModifier: {add: [{name: x-back, value: planted-response}]}}
    backendRefs:
    - name: a
      port: 8080
      filters: [{type: RequestHeaderModifier, requestHeaderModifier: {add: [{name: x-b, value: planted-backend}]}}]
  - {name: key, matches: [{path: {value: /key}}], backendRefs: [{name: a, port: 8080}]}
  - {name: login, matches: [{path: {value: /login}}], backendRefs: [{name: a, port: 8080}]}
`

const plantedHash = "$2y$05$Fleetgate0example0sale4FxM4orA68SBWzB3tDptO8LVCmJCtO."

func plantedPolicy(rule, authentication string) string {
	return fmt.Sprintf(`---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: %s, namespace: default}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: shop, sectionName: %[1]s}]
  authentication: {%s}
`, rule, authentication)
}

// TestInspectionShowsNoSecrets looks at an installation with many secrets, also while most of it is down.
func TestInspectionShowsNoSecrets(t *testing.T) {
	long(t)
	provider := httptest.NewTLSServer(http.NotFoundHandler()) // nobody logs in
	t.Cleanup(provider.Close)
	certificate := newSigner(t).secret("cert", 1, "secure.example")
	manifests := plantedSecrets + plantedPolicy("basic", "basic: {secretRef: {name: credentials, key: auth}}") +
		plantedPolicy("key", "apiKey: {secretRef: {name: keys}}") + plantedPolicy("login", fmt.Sprintf(
		`oidc: {issuer: %q, clientID: shop, secretRef: {name: credentials}}`, provider.URL))
	r := start(t, map[string]string{"shop.yaml": manifests, "other.yaml": route("default", "other", "/other", "a"),
		"gateway.yaml": base + fmt.Sprintf("  - {name: https, protocol: HTTPS, port: %d, tls: {certificateRefs: "+
			"[{name: cert}]}}\n", freeport.Take(t)) + backend("default", "a") + certificate})
	r.save("shop.yaml", strings.Replace(manifests, "planted-request", "planted-changed", 1))
	for _, what := range []string{"accesspolicy/basic", "accesspolicy/key", "accesspolicy/login"} {
		r.says("is live", "wait", what)
	}
	r.says("planted-changed", "history", "-o", "wide")
	r.says("ready for the upgrade", "check")
	r.save("broken.yaml", "apiVersion: v1\nkind: Secret\nmetadata: {name: broken}\n"+
		"data: {password: planted-not-base64}")
	r.says("broken.yaml", "status")
	hasNone := secretsOf(r, certificate)

	r.says("[shop]", "route", "list", "-l", "team in (shop)", "-o", "jsonpath=[{.items[*].name}]")
	r.says("[other]", "route", "list", "-l", "!team", "-o", "jsonpath=[{.items[*].name}]")

	r.says("[gw-1]", "proxy", "show", "gw-1", "-o", "jsonpath=[{.items[*].pod}]")
	r.says("x-upstream", "proxy", "config", "gw-1", "-o", "yaml")
	out, _ := r.command("proxy", "config", "gw-1", "-o", "json")
	hasAll(t, "proxy config", out, "/basic", "x-gate", "x-back", "x-b", `"secret"`, "AccessPolicy:login", "cert")
	hasNone(t, "proxy config", out)

	r.says("dev is Degraded", "check")
	files := r.bundle(t)
	hasAll(t, "the bundle", strings.Join(slices.Collect(maps.Keys(files)), " "), "history.json", "keys.json",
		"goroutines.txt", "logs/replica-3/serve.log", "envoy.log", "version.json")
	hasAll(t, "the configuration", files["gateways/dev/default/gw.json"], "x-upstream")
	hasAll(t, "the status", files["status.json"], "broken.yaml")
	for name, text := range files {
		hasNone(t, name, text)
	}

	for _, pid := range r.pidsOf("replica")[:2] {
		if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = syscall.Kill(pid, syscall.SIGCONT) }()
	}
	r.until("the last replica is in a bundle", soon, func() bool { // on a busy machine, it too may miss the timeout
		files = r.bundle(t, "--timeout", "2s")
		return strings.Contains(files["status.json"], "no leader") && files["gateways/dev/default/gw.json"] != ""
	})
	hasAll(t, "missing.txt", files["missing.txt"], "replicas/127.0.0.1_", "deadline exceeded")
	r.says("no leader answers", "check", "--timeout", "1s")
	for name, text := range files {
		hasNone(t, name, text)
	}
}

// secretsOf returns a function that fails if a text has a planted secret or a key of the installation, also in base64.
func secretsOf(r *rig, certificate string) func(t *testing.T, name, text string) {
	encoded := regexp.MustCompile(`tls.key: ([^}]+)`).FindStringSubmatch(certificate)[1]
	key, err := base64.StdEncoding.DecodeString(encoded)
	seal, unread := os.ReadFile(filepath.Join(r.state, "seal.key"))
	if err := errors.Join(err, unread); err != nil {
		r.t.Fatal(err)
	}
	var forms []string
	for _, secret := range []string{"planted-", plantedHash[7:], "PRIVATE KEY", strings.Split(string(key), "\n")[2],
		strings.TrimSpace(string(seal))} {
		forms = append(forms, secret)
		for shift := range 3 { // wherever it begins in an encoded text
			whole := secret[shift:]
			forms = append(forms, base64.StdEncoding.EncodeToString([]byte(whole[:len(whole)/3*3])))
		}
	}
	return func(t *testing.T, name, text string) {
		t.Helper()
		for _, form := range forms {
			if i := strings.Index(text, form); i >= 0 {
				t.Errorf("%s has a secret: %.200s", name, text[max(0, i-100):])
			}
		}
	}
}

func hasAll(t *testing.T, name, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%s lacks %q:\n%.3000s", name, part, text)
		}
	}
}

// bundle runs `fleetgate bundle`, and returns the files in the archive.
func (r *rig) bundle(t *testing.T, args ...string) map[string]string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "bundle.tar.gz")
	if out, code := r.command(append([]string{"bundle", name, "--state", r.state}, args...)...); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	plain, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for archive := tar.NewReader(plain); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		text, unread := io.ReadAll(archive)
		if err := errors.Join(err, unread); err != nil {
			t.Fatal(err)
		}
		files[strings.TrimPrefix(header.Name, "fleetgate-bundle/")] = string(text)
	}
}
