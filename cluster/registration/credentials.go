package registration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// tokenLife is the requested lifetime of a member cluster's service account token. Some clusters, such as EKS and GKE,
// grant less. The control plane renews the token early, so it can be down for almost the whole lifetime without losing
// access to the cluster.
const tokenLife = 7 * 24 * time.Hour

// Token is a token of Fleetgate's service account.
type Token struct {
	value    string
	Life     time.Duration // the lifetime that the API server granted; 0 if the token does not expire
	Warnings []string      // warnings from the API server
	Secret   string        // for a token that does not expire, the "namespace/name" of its Secret
}

// warningCollector collects the warnings from an API server. It implements rest.WarningHandlerWithContext.
type warningCollector []string

func (w *warningCollector) HandleWarningHeaderWithContext(_ context.Context, _ int, _, text string) {
	*w = append(*w, kubeclient.SanitizeText(text))
}

// Token requests a new, expiring token for Fleetgate's service account.
func (p *Person) Token(ctx context.Context) (t Token, err error) {
	namespace, err := p.InstalledIn(ctx)
	if err != nil {
		return t, err
	}
	c := rest.CopyConfig(p.config)
	c.WarningHandlerWithContext = (*warningCollector)(&t.Warnings)
	client, err := dynamic.NewForConfig(c)
	if err == nil {
		t.value, err = requestToken(ctx, client, namespace, account, tokenLife)
	}
	from, until := kubeclient.Access{Token: t.value}.Lifetime()
	t.Life = until.Sub(from)
	return t, err
}

var secrets = corev1.SchemeGroupVersion.WithResource("secrets")

// tokenLabel marks the Secrets that LastingToken creates.
const tokenLabel = "fleetgate.io/token"

// tokenControllerTimeout bounds how long LastingToken waits for the token controller of Kubernetes.
const tokenControllerTimeout = time.Minute

// LastingToken returns a new token that is valid as long as its Secret exists.
func (p *Person) LastingToken(ctx context.Context) (Token, error) {
	ctx, cancel := context.WithTimeout(ctx, tokenControllerTimeout)
	defer cancel()
	namespace, err := p.InstalledIn(ctx)
	if err != nil {
		return Token{}, err
	}
	all := p.client.Resource(secrets).Namespace(namespace)
	o, err := all.Create(ctx, &unstructured.Unstructured{
		Object: map[string]any{"apiVersion": "v1", "kind": "Secret", "type": string(corev1.SecretTypeServiceAccountToken),
			"metadata": map[string]any{"generateName": "fleetgate-token-", "labels": map[string]any{tokenLabel: "true"},
				"annotations": map[string]any{corev1.ServiceAccountNameKey: account}}}}, metav1.CreateOptions{})
	for err == nil {
		var filled corev1.Secret
		if o, err = all.Get(ctx, o.GetName(), metav1.GetOptions{}); err == nil {
			err = runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &filled)
		}
		if value := filled.Data[corev1.ServiceAccountTokenKey]; len(value) > 0 {
			return Token{value: string(value), Secret: namespace + "/" + filled.Name}, nil
		}
		select {
		case <-ctx.Done():
			err = errors.New("Kubernetes has put no token into its Secret")
		case <-time.After(time.Second / 5):
		}
	}
	return Token{}, fmt.Errorf("creating a token that does not expire: %w", kubeclient.SanitizeError(err))
}

// RevokeOtherTokens deletes the token Secrets that LastingToken has created, except the Secret of the given token.
func (p *Person) RevokeOtherTokens(ctx context.Context, inUse Token) error {
	namespace, err := p.InstalledIn(ctx)
	if err != nil {
		return err
	}
	which := metav1.ListOptions{LabelSelector: tokenLabel}
	if _, name, ok := strings.Cut(inUse.Secret, "/"); ok {
		which.FieldSelector = "metadata.name!=" + name
	}
	return kubeclient.SanitizeError(p.client.Resource(secrets).Namespace(namespace).DeleteCollection(ctx,
		metav1.DeleteOptions{}, which))
}

// Kubeconfig returns a kubeconfig with a new token for Fleetgate's service account. server is the address at which the
// replicas reach the cluster. If it is empty, the address in the user's kubeconfig applies.
func (p *Person) Kubeconfig(ctx context.Context, server string) ([]byte, error) {
	token, err := p.Token(ctx)
	if err != nil {
		return nil, err
	}
	return kubeconfigOf(p.clusterEntry(server), token)
}

// Kubeconfigs returns candidate kubeconfigs with which the replicas may reach the cluster at the given server address,
// the most likely first. The user's kubeconfig may point to a proxy, whose CA and server name do not apply to other
// addresses. So if the given address differs from the one in the user's kubeconfig, the first candidate has the
// cluster's own CA, and the second has the CA from the user's kubeconfig.
func (p *Person) Kubeconfigs(ctx context.Context, server string, token Token) (out [][]byte, err error) {
	clusters := []*clientcmdapi.Cluster{p.clusterEntry(server)}
	if clusters[0].Server != p.config.Host {
		own, err := p.clusterCA(ctx)
		if err != nil {
			return nil, err
		}
		if own != "" {
			clusters = []*clientcmdapi.Cluster{{Server: server, CertificateAuthorityData: []byte(own)}, clusters[0]}
		}
	}
	for _, c := range clusters {
		kubeconfig, err := kubeconfigOf(c, token)
		if err != nil {
			return nil, err
		}
		out = append(out, kubeconfig)
	}
	return out, nil
}

// clusterCA returns the CA certificate with which pods verify the API server, or "" if it is missing or the user may
// not read it.
func (p *Person) clusterCA(ctx context.Context) (string, error) {
	root, err := p.client.Resource(corev1.SchemeGroupVersion.WithResource("configmaps")).
		Namespace(metav1.NamespaceSystem).Get(ctx, "kube-root-ca.crt", metav1.GetOptions{})
	if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("reading the CA certificate of the cluster: %w", kubeclient.SanitizeError(err))
	}
	own, _, err := unstructured.NestedString(root.Object, "data", "ca.crt")
	return own, err
}

// clusterEntry returns the cluster entry of the user's kubeconfig. A non-empty server replaces its address.
func (p *Person) clusterEntry(server string) *clientcmdapi.Cluster {
	if server == "" {
		server = p.config.Host
	}
	return &clientcmdapi.Cluster{Server: server, TLSServerName: p.config.ServerName,
		CertificateAuthorityData: p.config.CAData, InsecureSkipTLSVerify: p.config.Insecure}
}

func kubeconfigOf(cluster *clientcmdapi.Cluster, token Token) ([]byte, error) {
	const name = "fleetgate"
	return clientcmd.Write(clientcmdapi.Config{CurrentContext: name,
		Clusters:  map[string]*clientcmdapi.Cluster{name: cluster},
		AuthInfos: map[string]*clientcmdapi.AuthInfo{name: {Token: token.value}},
		Contexts:  map[string]*clientcmdapi.Context{name: {Cluster: name, AuthInfo: name}}})
}
