package translate

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

// SecretContext returns the additional data for sealing a secret record. It binds the sealed secret to its name, so
// that a copy under another name cannot be decrypted.
func SecretContext(k record.Key) []byte {
	return []byte(record.Join(k.Cluster, k.Namespace, string(k.Kind), k.Name))
}

// secretName returns the name of a secret in SDS.
func secretName(k record.Key) string { return record.Join(k.Cluster, k.Namespace, k.Name) }

// compileSecret seals a TLS secret, or credentials of an AccessPolicy, that another record refers to.
func compileSecret(v *view, k record.Key) compiled {
	out := record.Secret{Name: secretName(k)}
	plain, reason := []byte(nil), v.absence("Secret", k.Namespace, k.Name)
	policy, ofPolicy := credentialsOf(k)
	if ofPolicy {
		plain, reason = plainCredentials(v, k, policy)
	} else if f := fact[secretFact](v, "Secret", k.Namespace, k.Name); f != nil {
		plain, out.Hosts, reason = plainSecret(out.Name, f)
		if reason == "" && v.c.cfg.Allows(format.JudgedCertificates) {
			out.Issuers = unsentIssuers(f)
		}
	} else if v.c.answers[input{"Secret", k.Namespace, k.Name}] != denied && v.issued(k.Namespace, k.Name) {
		reason = fmt.Sprintf("does not exist until cert-manager has issued it: "+
			"see kubectl -n %s describe certificate %s", k.Namespace, k.Name)
	}
	if reason == "" {
		sealed, err := v.c.cfg.Seal(plain, SecretContext(k))
		if err == nil {
			out.Version, out.Sealed = v.c.cfg.Version(plain), sealed
			return compiled{value: out}
		}
		reason = fmt.Sprintf("cannot be sealed (%v): check the sealing key of the replicas", err)
	}
	p := unresolved("InvalidCertificateRef", fmt.Sprintf("Secret %s/%s %s", k.Namespace, k.Name, reason))
	if !ofPolicy {
		p = v.blame(p, record.Cause{Kind: "Secret", Namespace: k.Namespace, Name: k.Name})
	}
	out.Problem = &p
	return compiled{value: out}
}

// plainSecret performs the checks that Envoy would perform, so that a bad certificate becomes a problem of its listener
// instead of a rejected resource. It also returns the hosts that the certificate is valid for.
func plainSecret(name string, f *secretFact) (plain []byte, hosts []string, reason string) {
	if f.kind != string(corev1.SecretTypeTLS) {
		return nil, nil, fmt.Sprintf("has type %q: create it with type kubernetes.io/tls", f.kind)
	}
	if n := len(f.certificate) + len(f.key); n > maxCertificate {
		return nil, nil, fmt.Sprintf("has %d bytes in tls.crt and tls.key, the limit is %d: remove what does not "+
			"belong to the certificate's own chain", n, maxCertificate)
	}
	chain, key := pemfile.Read(f.certificate), pemfile.Read(f.key)
	pair, err := tls.X509KeyPair(chain.Tidied, key.Tidied)
	if err != nil {
		if why := whyUnusable(chain, key); why != "" {
			return nil, nil, "holds no usable certificate and key, because " + why
		}
		return nil, nil, fmt.Sprintf(
			"holds no usable certificate and key (%v): put a matching pair in PEM into tls.crt and tls.key", err)
	}
	if len(key.Keys) == 0 { // Go's parser has skipped text that hides the key from other readers.
		return nil, nil, "holds a malformed PEM block: correct tls.key"
	}
	if hasMalformedPEM(chain) {
		return nil, nil, "holds a malformed PEM block: correct tls.crt"
	}
	if reason := checkChain(chain, pair); reason != "" {
		return nil, nil, reason
	}
	plain, err = envoy.Marshal(envoy.TLSSecret(name, chain.Tidied, rightlyLabelled(key, pair)))
	if err != nil {
		return nil, nil, fmt.Sprintf("is not valid (%v): correct it", err)
	}
	return plain, hostsOf(pair.Leaf), ""
}

// unsentIssuers returns the certificates in ca.crt that tls.crt lacks, and that have the name of an issuer in tls.crt.
func unsentIssuers(f *secretFact) []byte {
	if f.authorities == "" || len(f.authorities) > record.MaxJudgedCAs {
		return nil
	}
	chain, file := pemfile.Read(f.certificate).Certificates, pemfile.Read([]byte(f.authorities))
	file.Certificates = slices.DeleteFunc(file.Certificates, func(ca *x509.Certificate) bool {
		return slices.ContainsFunc(chain, ca.Equal) ||
			!slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return bytes.Equal(c.RawIssuer, ca.RawSubject) })
	})
	return file.Bundle()
}

// rightlyLabelled returns the key of a pair in a form that Envoy reads. Unlike Go, Envoy trusts the label of the PEM
// block.
func rightlyLabelled(key pemfile.File, pair tls.Certificate) []byte {
	block := key.Keys[0] // tls.X509KeyPair has used this block.
	var err error
	switch block.Type {
	case "RSA PRIVATE KEY":
		_, err = x509.ParsePKCS1PrivateKey(block.Bytes)
	case "EC PRIVATE KEY":
		_, err = x509.ParseECPrivateKey(block.Bytes)
	default:
		_, err = x509.ParsePKCS8PrivateKey(block.Bytes)
	}
	if err == nil && slices.Contains([]string{"", "RSA ", "EC "}, strings.TrimSuffix(block.Type, "PRIVATE KEY")) {
		return key.Tidied
	}
	der, _ := x509.MarshalPKCS8PrivateKey(pair.PrivateKey) // It knows the types that checkChain allows.
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// hostsOf returns the DNS names of a certificate, sorted and in lower case.
func hostsOf(leaf *x509.Certificate) []string {
	var out []string
	for _, name := range leaf.DNSNames {
		if name = strings.ToLower(name); hostname.MatchString(name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Limits for a certificate with its key and chain, because every handshake transfers the chain.
const (
	maxCertificate = 64 << 10
	maxChain       = 10
)

// mustStaple is the certificate extension that requires a stapled OCSP response (RFC 7633).
var mustStaple = asn1.ObjectIdentifier{1, 3, 6, 1, 5, 5, 7, 1, 24}

// checkChain returns the reason why BoringSSL would reject a chain, or why its key is too expensive, or "".
func checkChain(chain pemfile.File, pair tls.Certificate) (reason string) {
	if n := len(pair.Certificate); n > maxChain {
		return fmt.Sprintf("holds a chain of %d certificates, the limit is %d: remove those that are not needed", n,
			maxChain)
	}
	if p, found := malformedCertificate(chain); found {
		return fmt.Sprintf("holds a chain whose certificate %d is malformed (%v): correct tls.crt", p.Number, p.Err)
	}
	if slices.ContainsFunc(pair.Leaf.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(mustStaple) }) {
		return "requires a stapled OCSP response, which a Secret cannot hold: use a certificate without must-staple"
	}
	switch key := pair.Leaf.PublicKey.(type) {
	case *rsa.PublicKey:
		if key.N.BitLen() < 2048 {
			return fmt.Sprintf("has an RSA key of %d bits: use at least 2048", key.N.BitLen())
		}
		if key.N.BitLen() > 4096 {
			return fmt.Sprintf(
				"has an RSA key of %d bits, which makes TLS handshakes too expensive for proxies: use at most 4096",
				key.N.BitLen())
		}
	case *ecdsa.PublicKey:
		if key.Curve.Params().BitSize < 256 {
			return fmt.Sprintf("has a key on curve %s: use P-256, P-384 or P-521", key.Curve.Params().Name)
		}
		if usage := pair.Leaf.KeyUsage; usage != 0 && usage&x509.KeyUsageDigitalSignature == 0 {
			return "has an ECDSA key that may not sign: use a certificate with the key usage digitalSignature"
		}
	default:
		return "has a key type that Envoy does not support: use RSA or ECDSA"
	}
	return ""
}
