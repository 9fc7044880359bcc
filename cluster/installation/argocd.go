package installation

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	clientcmdv1 "k8s.io/client-go/tools/clientcmd/api/v1"
)

// argoConfig is the JSON under the key "config" in an Argo CD cluster Secret.
type argoConfig struct {
	Username    string `json:"username"`
	Password    string `json:"password"`
	BearerToken string `json:"bearerToken"`
	TLS         struct {
		Insecure   bool   `json:"insecure"`
		ServerName string `json:"serverName"`
		CAData     []byte `json:"caData"`
		CertData   []byte `json:"certData"`
		KeyData    []byte `json:"keyData"`
	} `json:"tlsClientConfig"`
	AWS   map[string]any `json:"awsAuthConfig"`
	Exec  map[string]any `json:"execProviderConfig"`
	Proxy string         `json:"proxyUrl"`
}

func (c argoConfig) kubeconfig(server string, user *clientcmdapi.AuthInfo) []byte {
	return kubeconfigOf(&clientcmdapi.Cluster{Server: server, ProxyURL: c.Proxy, TLSServerName: c.TLS.ServerName,
		InsecureSkipTLSVerify: c.TLS.Insecure, CertificateAuthorityData: c.TLS.CAData}, user)
}

// argoSecret converts an Argo CD cluster Secret into a Declaration. If the Secret limits Argo CD to some namespaces,
// Fleetgate is limited to the same namespaces, because the credentials may have no permissions elsewhere.
func argoSecret(u *unstructured.Unstructured) []Declaration {
	// By default, Argo CD names a cluster after its kubeconfig context.
	d := Declaration{Cluster: cmp.Or(ClusterName(string(dataOf(u, "name"))), u.GetName())}
	for n := range strings.SplitSeq(string(dataOf(u, "namespaces")), ",") {
		n = strings.TrimSpace(n)
		if n != "" {
			d.Scope.Namespaces = append(d.Scope.Namespaces, n)
		}
	}
	var c argoConfig
	if json.Unmarshal(dataOf(u, "config"), &c) != nil { // The error is not reported, because it may quote a credential.
		d.Problem = "its key config is not the JSON that Argo CD reads: correct it"
		return []Declaration{d}
	}
	d.Kubeconfig = c.kubeconfig(string(dataOf(u, "server")), &clientcmdapi.AuthInfo{Username: c.Username,
		Password: c.Password, Token: c.BearerToken, ClientCertificateData: c.TLS.CertData, ClientKeyData: c.TLS.KeyData})
	return []Declaration{d}
}

// awsProgramName is the name under which an operator allows a credential program for Secrets that have awsAuthConfig.
const awsProgramName = "awsAuthConfig"

// argoCredentials returns a function that builds the kubeconfig for an Argo CD cluster Secret that needs a credential
// program. It returns nil for other Secrets.
//
// A Secret can only select one of the programs that an operator allows. The arguments and environment in the Secret are
// not used to start the program, because the Secret's author could then control what runs. They are passed to the
// program only as data, in the exec extension of the cluster entry.
func argoCredentials(_ *Namespace, by Convention, u *unstructured.Unstructured) func(context.Context) ([]byte, error) {
	var c argoConfig
	if json.Unmarshal(dataOf(u, "config"), &c) != nil || c.AWS == nil && c.Exec == nil {
		return nil
	}
	name, config, refusal := awsProgramName, c.AWS, errors.New("awsAuthConfig would run a program in the control plane: "+
		"use a token or a client certificate, or allow one with fleetgate serve --access-program awsAuthConfig=FILE")
	if c.AWS == nil {
		name, _ = c.Exec["command"].(string)
		config, refusal = c.Exec, errors.New("execProviderConfig would run a program in the control plane: use a "+
			"token or a client certificate, or allow one with fleetgate serve --access-program COMMAND=FILE")
	}
	raw, _ := json.Marshal(config) // it was decoded from JSON
	server, path, run := string(dataOf(u, "server")), by.Programs[name], by.programOf(u)
	p := accessProvider{Cluster: clientcmdv1.Cluster{Server: server, TLSServerName: c.TLS.ServerName,
		CertificateAuthorityData: c.TLS.CAData}}
	p.Cluster.Extensions = []clientcmdv1.NamedExtension{{Name: execExtension, Extension: runtime.RawExtension{Raw: raw}}}
	return func(ctx context.Context) ([]byte, error) {
		if path == "" {
			return nil, refusal
		}
		user, err := run.credentials(ctx, path, p)
		if err != nil {
			// The name is safe to print, because an operator has allowed it.
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		return c.kubeconfig(server, user), nil
	}
}
