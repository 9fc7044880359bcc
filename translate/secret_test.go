package translate

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

type pair struct{ cert, key []byte }

// certificates are test certificates, some of which Envoy accepts and some of which it rejects.
var certificates = sync.OnceValue(func() map[string]pair {
	small, _ := rsa.GenerateKey(rand.Reader, 1024)
	curve, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	weak, _ := ecdsa.GenerateKey(elliptic.P224(), rand.Reader)
	_, edwards, _ := ed25519.GenerateKey(rand.Reader)
	return map[string]pair{
		"ecdsa": certificate(curve), "rsa1024": certificate(small), "ed25519": certificate(edwards),
		"p224": certificate(weak),
		"junk": {[]byte("junk"), []byte("junk")}, "none": {},
	}
})

func certificate(key crypto.Signer, more ...pkix.Extension) pair {
	template := &x509.Certificate{ExtraExtensions: more, SerialNumber: big.NewInt(1),
		Subject: pkix.Name{CommonName: "a.example"}, NotBefore: time.Unix(0, 0), NotAfter: time.Unix(1<<32, 0),
		DNSNames: []string{"a.example"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		panic(err)
	}
	return pair{pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})}
}

// TestSecretThatEnvoyWouldReject names each case after the defect of the secret.
func TestSecretThatEnvoyWouldReject(t *testing.T) {
	c := certificates()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	for name, want := range map[string]struct {
		pair
		reason string
	}{
		"good":       {c["ecdsa"], ""},
		"empty":      {c["none"], "no usable certificate"},
		"small key":  {c["rsa1024"], "1024 bits"},
		"weak curve": {c["p224"], "P-224"},
		"broken chain": {pair{append(slices.Clone(c["ecdsa"].cert),
			pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("x")})...), c["ecdsa"].key},
			"certificate 2"},
		"broken PEM": {pair{append(slices.Clone(c["ecdsa"].cert),
			"-----BEGIN CERTIFICATE-----\n!\n-----END CERTIFICATE-----\n"...), c["ecdsa"].key}, "malformed PEM"},
		"PEM cut off": {pair{append(slices.Clone(c["ecdsa"].cert), "-----BEGIN CERTIFICATE-----\nMIIB"...),
			c["ecdsa"].key}, "malformed PEM"},
		"text before PEM": {pair{append([]byte("Certificate:\n"), c["ecdsa"].cert...), c["ecdsa"].key}, ""},
		"must-staple":     {certificate(key, pkix.Extension{Id: mustStaple, Value: []byte{0x30, 3, 2, 1, 5}}), "OCSP"},
		"unknown key":     {c["ed25519"], "does not support"},
		"key of another":  {pair{c["ecdsa"].cert, c["ed25519"].key}, "no usable certificate"},
		"not a PEM block": {c["junk"], "no usable certificate"},
		"too large": {pair{append(bytes.Repeat([]byte("# a comment\n"), 6000), c["ecdsa"].cert...),
			c["ecdsa"].key}, "the limit is 65536"},
		"long chain": {pair{bytes.Repeat(c["ecdsa"].cert, 11), c["ecdsa"].key}, "chain of 11"},
	} {
		_, _, reason := plainSecret("s", &secretFact{"kubernetes.io/tls", want.cert, want.key, "", nil})
		if (want.reason == "") != (reason == "") || !strings.Contains(reason, want.reason) {
			t.Errorf("%s: %q, want %q", name, reason, want.reason)
		}
	}
}

// TestACertificateAmongSeveral: if one certificate of a listener is invalid, the other one is still served.
func TestACertificateAmongSeveral(t *testing.T) {
	good, other := certificates()["ecdsa"], certificates()["ed25519"]
	for name, c := range map[string]struct{ ref, more, reason string }{
		"missing":        {"{name: bad}", "", "InvalidCertificateRef"},
		"malformed":      {"{name: bad}", secretOf("bad", certificates()["junk"]), "InvalidCertificateRef"},
		"key of another": {"{name: bad}", secretOf("bad", pair{good.cert, other.key}), "InvalidCertificateRef"},
		"not granted":    {"{name: bad, namespace: far}", "", "RefNotPermitted"},
		"no Secret":      {"{name: bad, kind: ConfigMap}", "", "InvalidCertificateRef"},
	} {
		r := &rig{t: t, ports: map[string]string{}}
		r.assemble(envoyClass + strings.TrimSuffix(c.more+secretOf("good", good), "---\n") + `---
kind: Gateway
metadata: {namespace: shop, name: gw}
spec: {gatewayClassName: envoy, listeners: [{name: https, port: 443, protocol: HTTPS, tls: {certificateRefs: [` + c.ref + `, {name: good}]}}]}`)
		listeners := 0
		for _, one := range r.state.Resources("c1/shop/gw") {
			if one.Type == resource.Listener {
				listeners++
			}
		}
		status, _ := r.state.GatewayStatus(record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindGateway,
			Name: "gw"})
		resolved := meta.FindStatusCondition(status.Listeners[0].Conditions, "ResolvedRefs")
		if listeners != 1 || resolved.Status != "False" || resolved.Reason != c.reason {
			t.Errorf("%s: %d listeners, %+v", name, listeners, resolved)
		}
	}
}

func TestRSAKeysThatAreTooLarge(t *testing.T) {
	for bits, want := range map[int]bool{2048: true, 4096: true, 4097: false, 16384: false} {
		key := &rsa.PublicKey{N: new(big.Int).Lsh(big.NewInt(1), uint(bits-1)), E: 65537}
		if reason := checkChain(pemfile.File{}, tls.Certificate{Leaf: &x509.Certificate{PublicKey: key}}); (reason == "") != want {
			t.Errorf("%d bits: %q", bits, reason)
		}
	}
}
