package enroll

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// Client requests certificates from inside a pod.
type Client struct {
	Address    string // host:port of the certificate port; a name may resolve to several replicas
	ServerName string // DNS name in the replicas' certificates
	Cluster    string // member cluster of the pod
	Authority  string // PEM file with the authorities to trust
	Token      string // file with the pod's token
}

// Get requests a certificate for a new key. have is the current certificate, or nil if there is none.
func (c *Client) Get(ctx context.Context, have *tls.Certificate) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("generating a private key: %w", err)
	}
	csr, err := x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
	if err != nil {
		return nil, nil, fmt.Errorf("creating a certificate request: %w", err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, fmt.Errorf("encoding the private key: %w", err)
	}
	cert, err := c.requestCertificate(ctx, csr, have)
	if err != nil {
		return nil, nil, fmt.Errorf("requesting a certificate from %s: %w", c.Address, err)
	}
	keyPEM = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	if _, err := tls.X509KeyPair(cert, keyPEM); err != nil {
		return nil, nil, fmt.Errorf("the certificate from %s: %w", c.Address, err)
	}
	return cert, keyPEM, nil
}

func (c *Client) requestCertificate(ctx context.Context, csr []byte, have *tls.Certificate) ([]byte, error) {
	body, err := json.Marshal(request{Cluster: c.Cluster, CSR: csr, Trusts: c.trusts()})
	if err != nil {
		return nil, err
	}
	text, err := c.Post(ctx, Path, body, have)
	if err != nil {
		return nil, err
	}
	var got response
	err = json.Unmarshal(text, &got)
	return []byte(got.Certificate), err
}

// authorities returns the authorities that the pod trusts.
func (c *Client) authorities() ([]*x509.Certificate, error) {
	raw, err := os.ReadFile(c.Authority)
	if err != nil {
		return nil, err
	}
	return pki.ParseCertificates(raw)
}

// trusts returns the fingerprints of the authorities that the pod trusts. Post reports a file that cannot be read.
func (c *Client) trusts() (fingerprints []string) {
	all, _ := c.authorities()
	for _, ca := range all {
		fingerprints = append(fingerprints, pki.Fingerprint(ca))
	}
	return fingerprints
}

// Post sends a request with the pod's token, and returns the body of the response.
func (c *Client) Post(ctx context.Context, path string, body []byte, have *tls.Certificate) ([]byte, error) {
	config, err := c.tls(have)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+c.Address+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	token, err := os.ReadFile(c.Token)
	if err != nil {
		return nil, fmt.Errorf("reading the pod's token: %w", err)
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	// One connection for each request: the next one may go to another replica, and presents another certificate.
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	client := &http.Client{Transport: transport, Timeout: requestTimeout}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(text)))
	}
	return text, nil
}

func (c *Client) tls(have *tls.Certificate) (*tls.Config, error) {
	config, err := Trust(c.Authority, c.ServerName)
	if err == nil && have != nil {
		config.Certificates = []tls.Certificate{*have}
	}
	return config, err
}

// Trust returns the TLS configuration with which a pod verifies a replica, against the authorities in a PEM file and
// the DNS name in the replicas' certificates.
func Trust(authority, serverName string) (*tls.Config, error) {
	raw, err := os.ReadFile(authority)
	if err != nil {
		return nil, fmt.Errorf("reading the control plane's CA certificate: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pemfile.Read(raw).Bundle()) {
		return nil, fmt.Errorf("%s holds no certificate: put the control plane's CA certificate there", authority)
	}
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots, ServerName: serverName}, nil
}
