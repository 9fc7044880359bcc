package translate

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// This file finds out why a certificate and a key cannot be used. Its messages appear in statuses, so they never quote
// the content of a Secret.

// whyUnusable returns why tls.crt and tls.key are no pair, and what to do, or "" if it finds no specific cause.
func whyUnusable(crt, key []byte) string {
	if why := cmp.Or(whyNotPEM("tls.crt", crt), whyNotPEM("tls.key", key)); why != "" {
		return why
	}
	certs, keys := blocksOf(crt, isCertificate), blocksOf(key, isKey)
	strayCerts, strayKeys := blocksOf(key, isCertificate), blocksOf(crt, isKey)
	switch leaf := matching(certs, keys); {
	case leaf > 0:
		return fmt.Sprintf("tls.key belongs to certificate %d of tls.crt, which must come first: put it before its "+
			"issuers", leaf+1)
	case leaf == 0:
		return "tls.key holds several keys, and the first is not the certificate's: remove the other keys"
	case matching(strayCerts, strayKeys) >= 0:
		return "tls.crt and tls.key are swapped: put the certificate into tls.crt, and the key into tls.key"
	case matching(certs, strayKeys) >= 0:
		return "the key is in tls.crt: move it to tls.key"
	case matching(strayCerts, keys) >= 0:
		return "the key's certificate is in tls.key: move it to the beginning of tls.crt"
	}
	return cmp.Or(whyOtherFormat("tls.crt", crt), whyOtherFormat("tls.key", key))
}

func isCertificate(b *pem.Block) bool { return b.Type == "CERTIFICATE" }
func isKey(b *pem.Block) bool         { return strings.HasSuffix(b.Type, "PRIVATE KEY") }

// blocksOf returns the first PEM blocks of a kind. Their number is limited, because matching tries all combinations.
func blocksOf(text []byte, is func(*pem.Block) bool) (out []*pem.Block) {
	for block, rest := pem.Decode(text); block != nil && len(out) < maxChain; block, rest = pem.Decode(rest) {
		if is(block) {
			out = append(out, block)
		}
	}
	return out
}

// matching returns the index of the first certificate that belongs to one of the keys, or -1.
func matching(certs, keys []*pem.Block) int {
	return slices.IndexFunc(certs, func(cert *pem.Block) bool {
		return slices.ContainsFunc(keys, func(key *pem.Block) bool {
			_, err := tls.X509KeyPair(pem.EncodeToMemory(cert), pem.EncodeToMemory(key))
			return err == nil
		})
	})
}

const pemBegin = "-----BEGIN "

// whyNotPEM returns how the text in a place is encoded wrongly, and what to do, or "" if it finds no such fault.
func whyNotPEM(place string, text []byte) string {
	decoded, _ := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(text)))
	begun := bytes.Count(text, []byte(pemBegin))
	switch {
	case bytes.HasPrefix(text, []byte("\ufeff"+pemBegin)):
		return place + " begins with a byte order mark: save it as UTF-8 without one"
	case bytes.HasPrefix(text, []byte("\xff\xfe")) || bytes.HasPrefix(text, []byte("\xfe\xff")):
		return place + " is in UTF-16: save it as UTF-8 without a byte order mark"
	case isDER(text):
		return place + " is binary (DER or PKCS#12): convert it to PEM"
	case bytes.Contains(decoded, []byte(pemBegin)):
		return place + " is base64-encoded twice: encode it once for data, or not at all for stringData"
	case isDER(decoded):
		return place + " is base64 without the BEGIN and END lines of PEM: add them"
	case begun > len(pemLine.FindAll(text, -1)):
		return place + " has lost its line breaks, or is indented: put each BEGIN and END on a line of its own"
	case hasMalformedPEM(text):
		return place + " holds a malformed PEM block: correct it"
	}
	return ""
}

var pemLine = regexp.MustCompile(`(?m)^-----BEGIN [A-Z0-9 #]+-----[ \t\r]*$`)

func isDER(b []byte) bool {
	var v asn1.RawValue
	rest, err := asn1.Unmarshal(b, &v)
	return err == nil && len(rest) == 0 && v.Tag == asn1.TagSequence
}

// otherFormats says, by the type of a PEM block that Envoy cannot read, what it is and what to do.
var otherFormats = map[string]string{
	"ENCRYPTED PRIVATE KEY": encryptedKey,
	"OPENSSH PRIVATE KEY":   "holds a key in the format of OpenSSH: convert it with `ssh-keygen -p -m PKCS8`",
	"PKCS7":                 "holds a PKCS#7 bundle: convert it with `openssl pkcs7 -print_certs`",
	"TRUSTED CERTIFICATE":   "holds a TRUSTED CERTIFICATE of OpenSSL: convert it with `openssl x509`",
	"CERTIFICATE REQUEST":   "holds a certificate request: use the certificate that was issued for it",
}

const encryptedKey = "holds an encrypted key: decrypt it with `openssl pkey`"

// whyOtherFormat returns which PEM block in a place has a format that Envoy cannot read, or "" if none has.
func whyOtherFormat(place string, text []byte) string {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.Contains(block.Headers["Proc-Type"], "ENCRYPTED") {
			return place + " " + encryptedKey
		}
		if why, ok := otherFormats[block.Type]; ok {
			return place + " " + why
		}
	}
	return ""
}
