package installation

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/util/cert"

	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestUsersOfProxies: the API server knows neither the token that a proxy has issued, nor a user whose credential
// program returns a certificate. Both reach the replicas as the service account fleetgate-cli.
func TestUsersOfProxies(t *testing.T) {
	s, dir := apiserver.Start(t), t.TempDir()
	authorizer, err := NewAuthorizer(s.Config(apiserver.AdminToken), "test")
	if err != nil {
		t.Fatal(err)
	}
	replica := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, err := authorizer.user(r.Context(), strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
		if err != nil {
			w.WriteHeader(http.StatusUnauthorized)
		}
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%v sends %s", user["username"], body)
	}))
	defer replica.Close()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: replica.Certificate().Raw})
	s.Apply("/api/v1/namespaces/default/configmaps/fleetgate-ca",
		fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, metadata: {name: fleetgate-ca}, data: {ca.crt: %q}}`, authority))
	s.Apply("/api/v1/namespaces/default/serviceaccounts/fleetgate-cli",
		`{apiVersion: v1, kind: ServiceAccount, metadata: {name: fleetgate-cli}}`)

	certificate, key, err := cert.GenerateSelfSignedCertKey("person", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	credential, _ := json.Marshal(map[string]any{"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential",
		"status": map[string]string{"clientCertificateData": string(certificate), "clientKeyData": string(key)}})
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	proxied := apiserver.Kubeconfig(s.AuthenticatingProxy(t))
	const account = "system:serviceaccount:default:fleetgate-cli"
	for name, c := range map[string]struct{ kubeconfig, user string }{
		"a token of the cluster": {s.Kubeconfig(apiserver.AdminToken), "admin"},
		"a token of the proxy":   {proxied, account},
		"a program that returns a certificate": {strings.Replace(proxied, "token: "+apiserver.ProxyToken,
			"exec: {apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never, command: cat, args: ["+
				write("credential", string(credential))+"]}", 1), account},
	} {
		transport, err := CLIUser{Kubeconfig: write("kubeconfig", c.kubeconfig), Namespace: "default"}.Transport(
			t.Context(), false)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		resp, err := (&http.Client{Transport: transport}).Post(replica.URL, "text/plain", strings.NewReader("this"))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, _ := io.ReadAll(resp.Body)
		resp.Body.Close()
		if string(got) != c.user+" sends this" {
			t.Errorf("%s: %s: %s, want user %s", name, resp.Status, got, c.user)
		}
	}
}
