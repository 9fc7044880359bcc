package installation

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/transport"

	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// Names of objects in an installation's namespace that command-line users need to connect to it.
const (
	AuthorityMap = "fleetgate-ca"      // ConfigMap with the CA certificate of the replicas
	AuthorityKey = "ca.crt"            // key of the certificate in the ConfigMap
	cliAccount   = "fleetgate-cli"     // ServiceAccount for people whose kubeconfig has no token
	connectRole  = "fleetgate-connect" // Role with the rights that Transport needs
)

// The same for a member cluster with edge replicas; see deploy/edge/edge.yaml.
const (
	edgeName       = "fleetgate-edge" // of their pods' label, and of the ConfigMap with their CA certificate
	edgeCLIAccount = "fleetgate-edge-cli"
)

// CLIUser describes how a command-line user reaches an installation: with their own kubeconfig.
type CLIUser struct {
	Kubeconfig string // "" = kubectl's default
	Context    string // "" = the current context
	Namespace  string // of the installation
}

// Transport returns a transport to the installation's replicas, or to the edge replicas of a cluster that has no
// others. It verifies them with the CA that the cluster publishes, and sends the user's token. If the user has none
// that the replicas know, the API server issues one for ten minutes, if the user may request it. If forward is set,
// every connection is forwarded through the API server to any one of the replicas.
func (p CLIUser) Transport(ctx context.Context, forward bool) (http.RoundTripper, error) {
	return p.transport(ctx, forward, "")
}

// TransportTo is like Transport, but forwards every connection to one pod.
func (p CLIUser) TransportTo(ctx context.Context, pod string) (http.RoundTripper, error) {
	return p.transport(ctx, true, pod)
}

func (p CLIUser) transport(ctx context.Context, forward bool, pod string) (http.RoundTripper, error) {
	c, client, err := p.connect()
	if err != nil {
		return nil, err
	}
	to, account := &forwarder{config: c, client: client, namespace: p.Namespace, only: pod}, cliAccount
	roots, err := p.authority(ctx, client, AuthorityMap)
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		if ofEdge, missing := p.authority(ctx, client, edgeName); missing == nil {
			roots, err, to.edge, account = ofEdge, nil, true, edgeCLIAccount
		}
	}
	if apierrors.IsNotFound(err) && p.hasStatefulSet(ctx, client) { // The first replica writes the ConfigMap.
		err = unreached{fmt.Errorf("the installation in namespace %s has started no replica yet: fleetgate check "+
			"looks for the cause", p.Namespace)}
	}
	if err != nil {
		return nil, err
	}
	base := verified(roots)
	if forward {
		base.DialContext = to.dial
	}
	out := &accountFallback{base: base,
		issue: func(ctx context.Context) (string, error) { return p.token(ctx, client, account) }}
	if c.BearerToken != "" || c.BearerTokenFile != "" || c.ExecProvider != nil || c.AuthProvider != nil {
		out.current, err = withToken(c, base)
		return out, err
	}
	token, err := out.issue(ctx)
	out.current = transport.NewBearerAuthRoundTripper(token, base)
	return out, err
}

func (p CLIUser) hasStatefulSet(ctx context.Context, client dynamic.Interface) bool {
	_, err := client.Resource(statefulSets).Namespace(p.Namespace).Get(ctx, "fleetgate", metav1.GetOptions{})
	return err == nil
}

// PublishEdgeAuthority publishes a file with the CA certificate of edge replicas where Transport finds it.
func (n *Namespace) PublishEdgeAuthority(ctx context.Context, file string) error {
	authority, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	return n.SetEntry(ctx, edgeName, AuthorityKey, string(authority))
}

// TokenTransport returns a transport for a user who has a token and the replicas' CA in files. It requires the CA,
// because a token must not go to an unverified server.
func TokenTransport(tokenFile, caFile string) (http.RoundTripper, error) {
	if caFile == "" {
		return nil, errors.New(
			"a token is sent only to a replica whose certificate can be verified: set --ca-file too")
	}
	text, err := os.ReadFile(caFile)
	if err != nil {
		return nil, fmt.Errorf("reading the replicas' CA certificate: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pemfile.Read(text).Bundle()) {
		return nil, fmt.Errorf("%s holds no PEM certificate", caFile)
	}
	if _, err := os.Stat(tokenFile); err != nil {
		return nil, fmt.Errorf("token file: %w", err)
	}
	return transport.NewBearerAuthWithRefreshRoundTripper("", tokenFile, verified(roots))
}

// verified returns a transport that accepts only replicas with a certificate of these roots. It uses no proxy.
func verified(roots *x509.CertPool) *http.Transport {
	return &http.Transport{TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots},
		ForceAttemptHTTP2: true, TLSHandshakeTimeout: dialTimeout,
		// A request that times out leaves its connection open, and the next ones would use it too.
		HTTP2: &http.HTTP2Config{SendPingTimeout: 5 * time.Second, PingTimeout: 10 * time.Second}}
}

// withToken adds the token of a kubeconfig to requests, including one that a program or a file supplies.
func withToken(c *rest.Config, base http.RoundTripper) (http.RoundTripper, error) {
	t, err := c.TransportConfig()
	if err != nil {
		return nil, fmt.Errorf("kubeconfig: %w", err)
	}
	t.Impersonate = transport.ImpersonationConfig{} // impersonation concerns only the API server
	return transport.HTTPWrappersForConfig(t, base)
}

func (p CLIUser) authority(ctx context.Context, client dynamic.Interface, name string) (*x509.CertPool, error) {
	m, err := client.Resource(configMaps).Namespace(p.Namespace).Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, fmt.Errorf("%w in namespace %s: %w", ErrNotFound, p.Namespace, err)
	case apierrors.IsForbidden(err):
		err = fmt.Errorf("%w; ask to be bound to the Role %s/%s", err, p.Namespace, connectRole)
	case unanswered(err) && !errors.As(err, new(*tls.CertificateVerificationError)):
		return nil, fmt.Errorf("%w: %w", ErrNoAnswer, err)
	case err != nil && !apierrors.IsUnauthorized(err):
		err = unreached{err}
	}
	if err != nil {
		return nil, fmt.Errorf("reading the replicas' CA certificate: %w", err)
	}
	text, _, _ := unstructured.NestedString(m.Object, "data", AuthorityKey)
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pemfile.Read([]byte(text)).Bundle()) {
		return nil, fmt.Errorf("ConfigMap %s/%s holds no certificate in %s: restart a replica, which writes it",
			p.Namespace, name, AuthorityKey)
	}
	return roots, nil
}

func (p CLIUser) token(ctx context.Context, client dynamic.Interface, account string) (string, error) {
	request := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
		"metadata": map[string]any{"name": account},
		"spec":     map[string]any{"expirationSeconds": int64((10 * time.Minute).Seconds())},
	}}
	out, err := client.Resource(serviceAccounts).Namespace(p.Namespace).Create(ctx, request, metav1.CreateOptions{},
		"token")
	if apierrors.IsNotFound(err) { // An uninstall keeps the ConfigMap with the CA certificate.
		return "", fmt.Errorf("%w in namespace %s: %w", ErrNotFound, p.Namespace, err)
	}
	if unanswered(err) {
		return "", fmt.Errorf("%w: %w", ErrNoAnswer, err)
	}
	if err != nil {
		return "", fmt.Errorf("your kubeconfig has no token that the replicas know, and none was issued for "+
			"ServiceAccount %s: %w", account, err)
	}
	token, _, _ := unstructured.NestedString(out.Object, "status", "token")
	if token == "" {
		return "", errors.New("the API server issued an empty token")
	}
	return token, nil
}

// connect returns the user's settings for the API server, and a client with them.
func (p CLIUser) connect() (*rest.Config, *dynamic.DynamicClient, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = p.Kubeconfig
	c, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules,
		&clientcmd.ConfigOverrides{CurrentContext: p.Context}).ClientConfig()
	if err != nil {
		return nil, nil, fmt.Errorf("reading the kubeconfig: %w", err)
	}
	client, err := dynamic.NewForConfig(c)
	if err != nil {
		return nil, nil, fmt.Errorf("kubeconfig: %w", err)
	}
	return c, client, nil
}

// ErrNotFound means that Fleetgate is not installed in a user's cluster, or that its API server does not answer.
var ErrNotFound = errors.New("no installation was found")

// ErrNoAnswer means that the API server of a user's cluster does not answer. It matches ErrNotFound too.
var ErrNoAnswer error = unreached{errors.New("the API server does not answer")}

// unreached is an error that matches ErrNotFound, but does not claim that there is no installation.
type unreached struct{ error }

// Is implements the comparison of errors.Is.
func (unreached) Is(target error) bool { return target == ErrNotFound }

// Unwrap returns the cause.
func (u unreached) Unwrap() error { return u.error }
