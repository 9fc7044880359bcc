package enroll

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/xds"
)

// maxRequest is the maximum size of a request in bytes. A request with the CSR of an ECDSA key is much smaller.
const maxRequest = 16 << 10

// skew is the maximum clock skew that is tolerated.
const skew = time.Hour

// Server issues certificates to proxies, on every replica.
type Server struct {
	// Sign returns a client certificate for a public key.
	Sign func(key any, who *url.URL, from, until time.Time) (pem []byte, err error)
	// Authority, if it is set, takes the place of Sign. It returns the authority for a pod that trusts those with the
	// given fingerprints.
	Authority func(trusted []string) (*pki.Authority, error)
	// Review asks the API server of a member cluster which pod a token belongs to. It returns ErrDenied if the token is
	// invalid, and another error if the API server is unavailable.
	Review func(ctx context.Context, cluster, token string) (Pod, error)
	// Vouch returns the pod that a request proves to be without its token. It has no UID. The method Pod asks only if
	// the review has failed without a verdict on the token, and passes that failure. Vouch may be nil.
	Vouch func(r *http.Request, cluster string, failure error) (Pod, bool)
	// Gateway returns the Gateway whose fleet runs under a service account.
	Gateway func(cluster, namespace, serviceAccount string) (string, bool)
	// HasAccount reports whether the EnvoyFleet of a pod's Gateway names the pod's service account, or with renews
	// any account. renews means that the pod has a valid certificate for itself and that Gateway. It may be nil.
	HasAccount func(cluster string, pod Pod, renews bool) bool
	// Gone reports whether the pod of a proxy is known to be deleted.
	Gone func(xds.Identity) bool
	Now  func() time.Time
	Log  *slog.Logger

	limits limits
}

// TLS returns the configuration of the port. It verifies a client certificate if there is one, but does not require it,
// since a pod that requests its first certificate has none.
func TLS(c *tls.Config) *tls.Config {
	c = c.Clone()
	optional := func(c *tls.Config) *tls.Config { c.ClientAuth = tls.VerifyClientCertIfGiven; return c }
	if build := c.GetConfigForClient; build != nil {
		c.GetConfigForClient = func(h *tls.ClientHelloInfo) (*tls.Config, error) {
			one, err := build(h)
			if err != nil {
				return nil, err
			}
			return optional(one.Clone()), nil
		}
	}
	return optional(c)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path != Path || r.Method != http.MethodPost {
		http.Error(w, "certificates are issued at POST "+Path, http.StatusNotFound)
		return
	}
	if !s.admit(w, r) {
		return
	}
	cert, who, err := s.issue(r)
	if err != nil {
		s.Log.Warn("no certificate issued", "remote", r.RemoteAddr, "err", err)
		refuse(w, err)
		return
	}
	s.Log.Info("certificate issued", "proxy", who.URI().String())
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response{Certificate: string(cert)})
}

// admit limits the rate of requests, before any of them costs a request to an API server.
func (s *Server) admit(w http.ResponseWriter, r *http.Request) bool {
	if s.limits.allow(r.RemoteAddr, s.Now()) {
		return true
	}
	w.Header().Set("Retry-After", "1")
	http.Error(w, "too many requests: try again", http.StatusTooManyRequests)
	return false
}

func refuse(w http.ResponseWriter, err error) {
	code := http.StatusServiceUnavailable
	if errors.Is(err, ErrDenied) {
		code = http.StatusForbidden
	}
	http.Error(w, err.Error(), code)
}

// Pod returns the pod of a member cluster that sent a request, which it identifies by its token. If the token is not
// valid, or if check returns an error for the pod, Pod writes an error response and returns false.
func (s *Server) Pod(w http.ResponseWriter, r *http.Request, cluster string, check func(Pod) error) (Pod, bool) {
	if !s.admit(w, r) {
		return Pod{}, false
	}
	var pod Pod
	token, err := bearerToken(r)
	if err == nil {
		pod, err = s.review(r.Context(), cluster, token)
	}
	if errors.Is(err, errUnavailable) && s.Vouch != nil {
		if vouched, ok := s.Vouch(r, cluster, err); ok {
			pod, err = vouched, nil
		}
	}
	if err == nil {
		err = check(pod)
	}
	if err != nil {
		s.Log.Warn("a pod was refused", "remote", r.RemoteAddr, "err", err)
		refuse(w, err)
	}
	return pod, err == nil
}

func bearerToken(r *http.Request) (string, error) {
	token, shown := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !shown || token == "" {
		return "", fmt.Errorf("%w: the request has no bearer token: mount the pod's projected token", ErrDenied)
	}
	return token, nil
}

func (s *Server) issue(r *http.Request) ([]byte, xds.Identity, error) {
	var req request
	if err := json.NewDecoder(http.MaxBytesReader(nil, r.Body, maxRequest)).Decode(&req); err != nil {
		return nil, xds.Identity{}, fmt.Errorf("%w: reading the request: %w", ErrDenied, err)
	}
	csr, err := x509.ParseCertificateRequest(req.CSR)
	if err == nil {
		err = csr.CheckSignature() // proves that the client has the private key
	}
	if err != nil {
		return nil, xds.Identity{}, fmt.Errorf("%w: certificate request: %w", ErrDenied, err)
	}
	who, from, until, err := s.identify(r, req.Cluster)
	if err != nil {
		return nil, who, err
	}
	sign := s.Sign
	if s.Authority != nil {
		authority, err := s.Authority(req.Trusts)
		if err != nil {
			return nil, who, err
		}
		sign = authority.Sign
	}
	cert, err := sign(csr.PublicKey, who.URI(), from, until)
	return cert, who, err
}

// errUnavailable means that an API server could not review a token.
var errUnavailable = errors.New("the API server cannot be reached")

// identify returns the identity of the client, and the validity of its new certificate. The identity comes from the
// token. Only while the API server is unavailable does it come from the certificate to renew. Otherwise, a stolen
// certificate could be renewed after its pod was deleted, by presenting no token, or the token of another pod or
// cluster.
func (s *Server) identify(r *http.Request, cluster string) (who xds.Identity, from, until time.Time, err error) {
	now := s.Now()
	token, err := bearerToken(r)
	if err != nil {
		return who, from, until, err
	}
	who, reason := s.byToken(r, cluster, token)
	if reason == nil {
		from, until, _ = lifetime(now, now.Add(-skew))
		return who, from, until, nil
	}
	if !errors.Is(reason, errUnavailable) {
		return who, from, until, reason
	}
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return who, from, until, fmt.Errorf("the client has no certificate to renew, and %w", reason)
	}
	leaf := r.TLS.VerifiedChains[0][0]
	if who, err = xds.ParseIdentity(leaf); err != nil {
		return who, from, until, fmt.Errorf("%w: %w", ErrDenied, err)
	}
	if who.Cluster != cluster {
		return who, from, until, fmt.Errorf(
			"%w: the certificate is for member cluster %q, but the request names member cluster %q", ErrDenied,
			who.Cluster, cluster)
	}
	if s.Gone(who) {
		return who, from, until, fmt.Errorf("%w: the pod %s was deleted", ErrDenied, who.Proxy)
	}
	from, until, ok := lifetime(now, leaf.NotBefore)
	if !ok {
		return who, from, until, fmt.Errorf(
			"the certificate has been renewed without a token for %s, the limit, and %w", MaxRenewal, reason)
	}
	return who, from, until, nil
}

// review returns the pod that a token is bound to.
func (s *Server) review(ctx context.Context, cluster, token string) (Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, reviewTimeout)
	defer cancel()
	pod, err := s.Review(ctx, cluster, token)
	if err != nil && !errors.Is(err, ErrDenied) {
		err = fmt.Errorf("%w: %w", errUnavailable, err)
	}
	if err != nil {
		return pod, fmt.Errorf("reviewing the token of a pod in member cluster %q: %w", cluster, err)
	}
	if pod.UID == "" {
		return pod, fmt.Errorf("%w: the token is not bound to a pod: use a projected token", ErrDenied)
	}
	return pod, nil
}

// hasCertificateOf reports whether the client of a request has presented a valid certificate for an identity.
func hasCertificateOf(r *http.Request, who xds.Identity) bool {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 {
		return false
	}
	shown, err := xds.ParseIdentity(r.TLS.VerifiedChains[0][0])
	return err == nil && shown == who
}

func (s *Server) byToken(r *http.Request, cluster, token string) (xds.Identity, error) {
	pod, err := s.review(r.Context(), cluster, token)
	if err != nil {
		return xds.Identity{}, err
	}
	who := xds.Identity{Cluster: cluster, Namespace: pod.Namespace, Gateway: pod.Gateway, Proxy: pod.UID}
	gateway, ok := s.Gateway(cluster, pod.Namespace, pod.ServiceAccount)
	if pod.Gateway != gateway && s.HasAccount != nil && s.HasAccount(cluster, pod, hasCertificateOf(r, who)) {
		gateway, ok = pod.Gateway, true
	}
	if !ok { // not ErrDenied: this replica may not know the Gateway yet, and a retry can succeed
		return xds.Identity{}, fmt.Errorf("service account %s/%s of member cluster %q belongs to no fleet that this "+
			"replica knows: try again",
			pod.Namespace, pod.ServiceAccount, cluster)
	}
	if pod.Gateway != gateway {
		return xds.Identity{}, fmt.Errorf(
			"%w: pod %s/%s uses the service account of Gateway %s but does not belong to its fleet",
			ErrDenied, pod.Namespace, pod.Name, gateway)
	}
	return who, nil
}
