package translate

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// This file finds out why a certificate and a key cannot be used. Its messages appear in statuses, so they never quote
// the content of a Secret.

// whyUnusable returns why tls.crt and tls.key are not a valid key pair, and how to fix them. It returns "" if it finds
// no specific cause.
func whyUnusable(crt, key pemfile.File) string {
	if why := cmp.Or(whyNotPEM("tls.crt", crt), whyNotPEM("tls.key", key)); why != "" {
		return why
	}
	certs, keys, strayCerts, strayKeys := crt.Certificates, key.Keys, key.Certificates, crt.Keys
	switch leaf := indexOfMatchingCert(certs, keys); {
	case leaf > 0:
		return fmt.Sprintf("tls.key belongs to certificate %d of tls.crt, which must come first: put it before its "+
			"issuers", leaf+1)
	case leaf == 0:
		return "tls.key holds several keys, and the first is not the certificate's: remove the other keys"
	case indexOfMatchingCert(strayCerts, strayKeys) >= 0:
		return "tls.crt and tls.key are swapped: put the certificate into tls.crt, and the key into tls.key"
	case indexOfMatchingCert(certs, strayKeys) >= 0:
		return "the key is in tls.crt: move it to tls.key"
	case indexOfMatchingCert(strayCerts, keys) >= 0:
		return "the key's certificate is in tls.key: move it to the beginning of tls.crt"
	}
	return cmp.Or(whyOtherFormat("tls.crt", crt), whyOtherFormat("tls.key", key))
}

// indexOfMatchingCert returns the index of the first certificate that belongs to one of the keys, or -1. It tries every
// certificate with every key, and therefore only maxChain of each.
func indexOfMatchingCert(certs []*x509.Certificate, keys []*pem.Block) int {
	return slices.IndexFunc(certs[:min(len(certs), maxChain)], func(cert *x509.Certificate) bool {
		text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})
		return slices.ContainsFunc(keys[:min(len(keys), maxChain)], func(key *pem.Block) bool {
			_, err := tls.X509KeyPair(text, pem.EncodeToMemory(key))
			return err == nil
		})
	})
}

// hasMalformedPEM reports whether a file has a block that makes Envoy reject the whole file.
func hasMalformedPEM(file pemfile.File) bool {
	return slices.ContainsFunc(file.Problems, func(p pemfile.Problem) bool {
		return errors.Is(p.Err, pemfile.ErrMalformed)
	})
}

// malformedCertificate returns the first problem of a block that can be decoded, but not parsed as a certificate.
func malformedCertificate(file pemfile.File) (pemfile.Problem, bool) {
	for _, p := range file.Problems {
		if p.Type == "CERTIFICATE" {
			return p, true
		}
	}
	return pemfile.Problem{}, false
}

const pemBegin = "-----BEGIN "

// whyNotPEM returns what is wrong with the encoding of a file, and how to fix it, or "" if it finds no fault. The
// first argument is what the message calls the text, such as "tls.crt".
func whyNotPEM(fieldName string, file pemfile.File) string {
	text := file.Tidied
	decoded, _ := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(text)))
	begun := bytes.Count(text, []byte(pemBegin))
	switch {
	case isDER(text):
		return fieldName + " is binary (DER or PKCS#12): convert it to PEM"
	case bytes.Contains(decoded, []byte(pemBegin)):
		return fieldName + " is base64-encoded twice: encode it once for data, or not at all for stringData"
	case isDER(decoded):
		return fieldName + " is base64 without the BEGIN and END lines of PEM: add them"
	case begun > len(pemBeginLinePattern.FindAll(text, -1)):
		return fieldName + " has lost its line breaks: put each BEGIN and END on a line of its own"
	case hasMalformedPEM(file):
		return fieldName + " holds a malformed PEM block: correct it"
	}
	return ""
}

var pemBeginLinePattern = regexp.MustCompile(`(?m)^-----BEGIN [A-Z0-9 #]+-----[ \t\r]*$`)

func isDER(b []byte) bool {
	var v asn1.RawValue
	rest, err := asn1.Unmarshal(b, &v)
	return err == nil && len(rest) == 0 && v.Tag == asn1.TagSequence
}

// unsupportedPEMTypes maps each PEM block type that Envoy cannot read to a description and a fix.
var unsupportedPEMTypes = map[string]string{
	"ENCRYPTED PRIVATE KEY": msgEncryptedKey,
	"OPENSSH PRIVATE KEY":   "holds a key in the format of OpenSSH: convert it with `ssh-keygen -p -m PKCS8`",
	"PKCS7":                 "holds a PKCS#7 bundle: convert it with `openssl pkcs7 -print_certs`",
	"TRUSTED CERTIFICATE":   "holds a TRUSTED CERTIFICATE of OpenSSL: convert it with `openssl x509`",
	"CERTIFICATE REQUEST":   "holds a certificate request: use the certificate that was issued for it",
}

const msgEncryptedKey = "holds an encrypted key: decrypt it with `openssl pkey`"

// whyOtherFormat describes the first block whose format Envoy cannot read, or returns "" if there is none.
// The first argument is what the message calls the text, such as "tls.crt".
func whyOtherFormat(fieldName string, file pemfile.File) string {
	for _, block := range file.Blocks {
		if strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return fieldName + " " + msgEncryptedKey
		}
		if why, ok := unsupportedPEMTypes[block.Type]; ok {
			return fieldName + " " + why
		}
	}
	return ""
}
