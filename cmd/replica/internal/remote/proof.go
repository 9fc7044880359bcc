// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// Only a cluster's API server can review an edge replica's token. While it is down, the edge replicas must still learn
// of drains, rollbacks and other clusters' pods. So they also sign each connection with the key of their proxy CA,
// whose certificate the group has recorded.

// proofHeader holds the name of an edge replica's pod, a space, and its signature in base64.
const proofHeader = "Fleetgate-Edge-Proof"

// signedText returns what an edge replica signs. It is unique to one TLS connection, which prevents replays.
func signedText(conn *tls.ConnectionState, cluster, pod string) ([]byte, error) {
	return conn.ExportKeyingMaterial("EXPERIMENTAL fleetgate edge replica", []byte(cluster+"/"+pod), sha256.Size)
}

// prove implements edge.Follower.Prove.
func (e *Edge) prove(conn *tls.ConnectionState, header http.Header) error {
	ca, err := tls.LoadX509KeyPair(e.ProxyCA, e.ProxyCAKey)
	if err != nil {
		return err
	}
	text, err := signedText(conn, e.Cluster, e.Pod)
	if err != nil {
		return err
	}
	signature, err := crypto.SignMessage(ca.PrivateKey.(crypto.Signer), rand.Reader, text, crypto.SHA256)
	if err == nil {
		header.Set(proofHeader, e.Pod+" "+base64.StdEncoding.EncodeToString(signature))
	}
	return err
}

// vouch implements enroll.Server.Vouch. It accepts a request that is signed by the recorded CA of the cluster's edge
// replicas, unless the cluster has revoked the group's right to review tokens.
func (f *Feeder) vouch(req *http.Request, cluster string, failure error) (enroll.Pod, bool) {
	if apierrors.IsUnauthorized(failure) || apierrors.IsForbidden(failure) {
		return enroll.Pod{}, false
	}
	name, encoded, _ := strings.Cut(req.Header.Get(proofHeader), " ")
	signature, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || validation.IsDNS1123Subdomain(name) != nil || req.TLS == nil {
		return enroll.Pod{}, false
	}
	entry, _ := f.Store.Cluster(cluster)
	if entry.Edge == nil {
		return enroll.Pod{}, false
	}
	text, err := signedText(req.TLS, cluster, name)
	authorities := pemfile.Read(entry.Edge.Authority).Certificates
	ok := err == nil && slices.ContainsFunc(authorities, func(ca *x509.Certificate) bool {
		return ca.CheckSignature(x509.ECDSAWithSHA256, text, signature) == nil
	})
	return enroll.Pod{Namespace: registration.Namespace, ServiceAccount: edgeServiceAccountName, Name: name}, ok
}
