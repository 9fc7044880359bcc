package kubeclient

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// fromFile returns the client configuration for a context of a kubeconfig file that an operator provides; context "" is
// the file's current one. It rejects settings that would run programs, send credentials in the clear or to an
// unverified server, or impersonate another user.
func fromFile(path, context string) (*rest.Config, error) {
	file, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return nil, fmt.Errorf("reading kubeconfig %s: %w; name a readable kubeconfig file", path, err)
	}
	if context == "" {
		context = file.CurrentContext
	}
	c, ok := file.Contexts[context]
	if !ok || c == nil {
		return nil, fmt.Errorf("kubeconfig %s: there is no context %q; name one of its contexts with context=", path,
			context)
	}
	cluster, user := file.Clusters[c.Cluster], file.AuthInfos[c.AuthInfo]
	if cluster == nil || user == nil {
		return nil, fmt.Errorf(
			"kubeconfig %s: context %q names cluster %q and user %q, and the file lacks one of them; add it",
			path, context, c.Cluster, c.AuthInfo)
	}
	if err := rejectUnsupported(cluster, user); err != nil {
		return nil, fmt.Errorf("kubeconfig %s, context %q: %w", path, context, err)
	}
	if err := clientcmd.ResolveLocalPaths(file); err != nil { // paths are relative to the kubeconfig
		return nil, fmt.Errorf("kubeconfig %s: %w", path, err)
	}
	if err := requireSameDir(path, cluster.CertificateAuthority, user.ClientCertificate, user.ClientKey,
		user.TokenFile); err != nil {
		return nil, fmt.Errorf("kubeconfig %s, context %q: %w", path, context, err)
	}
	return restConfig(cluster, user), nil
}

// requireSameDir rejects files outside the kubeconfig's directory. The operator of the member cluster often writes the
// kubeconfig, and also receives the content of its token file, which could otherwise be a key of the control plane.
func requireSameDir(kubeconfig string, files ...string) error {
	home, err := filepath.Abs(filepath.Dir(kubeconfig))
	if err != nil {
		return fmt.Errorf("finding its directory: %w", err)
	}
	for _, file := range files {
		if file == "" {
			continue
		}
		if at, err := filepath.Rel(home, file); err != nil || !filepath.IsLocal(at) {
			return fmt.Errorf(
				"it names %s, which is not in its own directory; move the file there, or embed its content", file)
		}
	}
	return nil
}

// File returns a configuration that follows a kubeconfig file, which may be missing or invalid, and may change.
func File(path, context string) *rest.Config {
	return reloading(func() (*rest.Config, error) { return fromFile(path, context) })
}

// Check validates a context of a kubeconfig and reads every file that it names, without connecting.
func Check(path, context string) error {
	c, err := fromFile(path, context)
	if err != nil {
		return err
	}
	if err := readFiles(c); err != nil {
		return fmt.Errorf("kubeconfig %s: %w", path, err)
	}
	return nil
}

// readFiles replaces the certificate and key files that a configuration names by their content, so that a changed file
// is a changed configuration. It only checks that the token file is readable, because client-go rereads that file
// itself.
func readFiles(c *rest.Config) error {
	err := rest.LoadTLSFiles(c)
	if err == nil && c.BearerTokenFile != "" {
		_, err = os.ReadFile(c.BearerTokenFile)
	}
	if err == nil {
		_, err = rest.TLSConfigFor(c)
	}
	if err != nil {
		return fmt.Errorf("%w; correct the certificate, key or token, or the name of its file", err)
	}
	return nil
}

// rejectUnsupported returns an error for a kubeconfig setting that is not accepted, with the alternative.
func rejectUnsupported(c *clientcmdapi.Cluster, u *clientcmdapi.AuthInfo) error {
	server, err := url.Parse(c.Server)
	switch {
	case err != nil || server.Host == "":
		return fmt.Errorf("server %q is not a valid address; write https://host:port", c.Server)
	case server.Scheme != "https":
		return fmt.Errorf("server %q is not https: credentials would travel in the clear; use https", c.Server)
	case c.InsecureSkipTLSVerify:
		return errors.New("insecure-skip-tls-verify would send credentials to whoever answers; give " +
			"certificate-authority-data instead")
	case c.ProxyURL != "":
		return errors.New(
			"proxy-url is not supported: the connection would depend on a third party; reach the server directly")
	case u.Exec != nil:
		return errors.New(
			"exec would run a program in the control plane; use a token, a token file or a client certificate")
	case u.AuthProvider != nil:
		return errors.New("auth-provider is not supported; use a token, a token file or a client certificate")
	case u.Username != "" || u.Password != "":
		return errors.New("username and password are not supported; use a token, a token file or a client certificate")
	case u.Impersonate != "" || u.ImpersonateUID != "" || len(u.ImpersonateGroups) > 0 ||
		len(u.ImpersonateUserExtra) > 0:
		return errors.New("as, as-uid, as-groups and as-user-extra are not supported; give the user rights of its own")
	}
	return nil
}

// restConfig copies the accepted fields one by one, so that a field that client-go adds is ignored until it has been
// reviewed.
func restConfig(c *clientcmdapi.Cluster, u *clientcmdapi.AuthInfo) *rest.Config {
	return &rest.Config{
		Host: c.Server, BearerToken: u.Token, BearerTokenFile: u.TokenFile, DisableCompression: c.DisableCompression,
		TLSClientConfig: rest.TLSClientConfig{
			ServerName: c.TLSServerName,
			CAFile:     c.CertificateAuthority, CAData: c.CertificateAuthorityData,
			CertFile: u.ClientCertificate, CertData: u.ClientCertificateData,
			KeyFile: u.ClientKey, KeyData: u.ClientKeyData,
		},
	}
}

// Configured returns the configuration from Inside if inside is true, and otherwise that from File.
func Configured(inside bool, path, context string) *rest.Config {
	if inside {
		return Inside()
	}
	return File(path, context)
}

// Inside returns a self-reloading configuration for the cluster in which this process runs as a Pod.
func Inside() *rest.Config { return reloading(InCluster) }

// InCluster returns the configuration for the cluster in which this process runs as a Pod.
func InCluster() (*rest.Config, error) { return inCluster(rest.InClusterConfig) }

func inCluster(load func() (*rest.Config, error)) (*rest.Config, error) {
	c, err := load()
	if errors.Is(err, rest.ErrNotInCluster) {
		return nil, fmt.Errorf("in-cluster: %w; set kubeconfig=PATH when running outside a Pod", err)
	}
	if err != nil {
		return nil, fmt.Errorf("in-cluster: %w; mount the Pod's service account token", err)
	}
	// Kubernetes 1.37 starts a new gzip stream for each event of a watch. Within a cluster, the API server's CPU is
	// scarcer than bandwidth.
	c.DisableCompression = true
	return c, nil
}
