package apiserver

import (
	"crypto/tls"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"k8s.io/client-go/rest"
)

// StartAccountControllers runs the controllers of Kubernetes that fill the Secrets of service accounts, and publish
// the cluster's CA certificate.
func (s *Server) StartAccountControllers() {
	s.T.Helper()
	file := s.path("accounts.kubeconfig")
	if err := os.WriteFile(file, []byte(s.Kubeconfig(AdminToken)), 0o600); err != nil {
		s.T.Fatal(err)
	}
	s.start(exec.Command(filepath.Join(binaries(s.T), "kube-controller-manager"), "--kubeconfig="+file,
		"--controllers=serviceaccount-token-controller,root-ca-certificate-publisher-controller",
		"--service-account-private-key-file="+s.path("sa.key"), "--root-ca-file="+s.path("server.crt"),
		"--leader-elect=false", "--secure-port=0", "--profiling=false"))
	s.WaitFor("the cluster's CA certificate", func() bool {
		return s.Do("GET", "/api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt", "", "", nil) == nil
	})
}

// ProxyToken is a bearer token that only the proxy from AuthenticatingProxy accepts.
const ProxyToken = "token-of-the-proxy"

// AuthenticatingProxy starts a proxy in front of the API server that has its own CA and users, like Rancher or
// Teleport. A request with ProxyToken or any client certificate is forwarded with the administrator's credentials. All
// other requests are refused.
func (s *Server) AuthenticatingProxy(t *testing.T) *rest.Config {
	t.Helper()
	to, err := url.Parse(s.Host)
	if err != nil {
		t.Fatal(err)
	}
	forward := httputil.NewSingleHostReverseProxy(to)
	if forward.Transport, err = rest.TransportFor(s.Config(AdminToken)); err != nil {
		t.Fatal(err)
	}
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+ProxyToken && len(r.TLS.PeerCertificates) == 0 {
			http.Error(w, "unknown user", http.StatusUnauthorized)
			return
		}
		r.Header.Del("Authorization")
		forward.ServeHTTP(w, r)
	}))
	proxy.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	proxy.StartTLS()
	t.Cleanup(proxy.Close)
	return &rest.Config{Host: proxy.URL, BearerToken: ProxyToken, TLSClientConfig: rest.TLSClientConfig{
		CAData: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})}}
}
