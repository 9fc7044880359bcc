// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/keyutil"

	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// validity is the lifetime of a rig's certificates, which is longer than that of any rig.
const validity = 365 * 24 * time.Hour

// authority is a cluster's certificate authority.
type authority struct{ certs.Pair }

func newAuthority(name string, now time.Time) (authority, error) {
	p, err := certs.New(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-time.Minute), NotAfter: now.Add(validity),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}, nil)
	return authority{p}, err
}

// issue returns a certificate for the user and groups. A server can use it for the given addresses and names.
func (a authority) issue(user string, groups []string, ips []net.IP, names []string) (certs.Pair, error) {
	return certs.New(&x509.Certificate{
		Subject:   pkix.Name{CommonName: user, Organization: groups},
		NotBefore: a.Leaf.NotBefore, NotAfter: a.Leaf.NotAfter, IPAddresses: ips, DNSNames: names,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}, &a.Certificate)
}

// keys is the directory of the files with which a cluster's components authenticate.
type keys struct{ dir string }

func (k keys) path(name string) string { return filepath.Join(k.dir, name) }

// writeKeys creates all keys, certificates and kubeconfigs of a cluster.
func writeKeys(c rig.Cluster, now time.Time) (keys, error) {
	k := keys{filepath.Join(c.Dir, "pki")}
	if err := os.MkdirAll(k.dir, 0o700); err != nil {
		return k, fmt.Errorf("create the directory of keys: %w", err)
	}
	ca, err := newAuthority(c.Name, now)
	if err != nil {
		return k, err
	}
	serviceAccountKey, err := keyutil.MakeEllipticPrivateKeyPEM()
	if err != nil {
		return k, fmt.Errorf("create the key of service accounts: %w", err)
	}
	for name, data := range map[string][]byte{"ca.crt": ca.PEM, "ca.key": ca.KeyPEM, "sa.key": serviceAccountKey} {
		if err := os.WriteFile(k.path(name), data, 0o600); err != nil {
			return k, fmt.Errorf("write a key: %w", err)
		}
	}
	return k, k.writeIdentities(c, ca)
}

// writeIdentities writes the certificate, the key and the kubeconfigs of each component.
func (k keys) writeIdentities(c rig.Cluster, ca authority) error {
	node := c.NodeIP.AsSlice()
	service := c.ServiceCIDR.Addr().Next().AsSlice() // the Service "kubernetes" always has the first address
	names := []string{"localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc",
		"kubernetes.default.svc.cluster.local"}
	inside := "https://" + c.NodeIP.String() + ":6443"
	for _, i := range []struct {
		name, user string
		groups     []string
		ips        []net.IP
		names      []string
		kubeconfig map[string]string // path -> server
	}{
		{name: "apiserver", user: "kube-apiserver", ips: []net.IP{net.IPv4(127, 0, 0, 1), node, service}, names: names},
		{name: "kubelet-client", user: "kube-apiserver-kubelet-client", groups: []string{"system:masters"}},
		{name: "admin", user: "admin", groups: []string{"system:masters"},
			kubeconfig: map[string]string{c.Kubeconfig: c.Server, c.NodeKubeconfig: inside}},
		{name: "kube-controller-manager", user: "system:kube-controller-manager",
			kubeconfig: map[string]string{k.path("kube-controller-manager.kubeconfig"): inside}},
		{name: "kube-scheduler", user: "system:kube-scheduler",
			kubeconfig: map[string]string{k.path("kube-scheduler.kubeconfig"): inside}},
	} {
		p, err := ca.issue(i.user, i.groups, i.ips, i.names)
		if err != nil {
			return err
		}
		for path, server := range i.kubeconfig {
			if err := writeKubeconfig(path, c.Name, server, ca.PEM, p); err != nil {
				return err
			}
		}
		for name, data := range map[string][]byte{i.name + ".crt": p.PEM, i.name + ".key": p.KeyPEM} {
			if err := os.WriteFile(k.path(name), data, 0o600); err != nil {
				return fmt.Errorf("write a certificate: %w", err)
			}
		}
	}
	return nil
}

func writeKubeconfig(path, name, server string, ca []byte, p certs.Pair) error {
	config := clientcmdapi.NewConfig()
	config.Clusters[name] = &clientcmdapi.Cluster{Server: server, CertificateAuthorityData: ca}
	config.AuthInfos[name] = &clientcmdapi.AuthInfo{ClientCertificateData: p.PEM, ClientKeyData: p.KeyPEM}
	config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name}
	config.CurrentContext = name
	if err := clientcmd.WriteToFile(*config, path); err != nil {
		return fmt.Errorf("write a kubeconfig: %w", err)
	}
	return nil
}

// MergeKubeconfigs writes one kubeconfig with the contexts of all clusters. The first one is the current context.
func MergeKubeconfigs(path string, clusters []rig.Cluster) error {
	merged := clientcmdapi.NewConfig()
	for _, c := range clusters {
		one, err := clientcmd.LoadFromFile(c.Kubeconfig)
		if err != nil {
			return fmt.Errorf("merge kubeconfigs: %w", err)
		}
		merged.Clusters[c.Name], merged.AuthInfos[c.Name], merged.Contexts[c.Name] = one.Clusters[c.Name],
			one.AuthInfos[c.Name], one.Contexts[c.Name]
	}
	merged.CurrentContext = clusters[0].Name
	if err := clientcmd.WriteToFile(*merged, path); err != nil {
		return fmt.Errorf("merge kubeconfigs: %w", err)
	}
	return nil
}
