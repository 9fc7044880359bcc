package nginx

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

const clientCertHeaderName = "X-Forwarded-Client-Cert"

// clientTLS holds a host's requirements for client certificates.
type clientTLS struct {
	caSecret     string // NAMESPACE/NAME of the CA's Secret; "" if no certificate is requested
	optional     bool
	subjectRegex string // regular expression that X-Forwarded-Client-Cert must match; "" allows any subject
	errorPageURL string
}

// tlsProfile holds the TLS settings that nginx has per host, but the Gateway API has only per Gateway.
type tlsProfile struct {
	caSecret, backendCertificate           string // NAMESPACE/NAME of Secrets
	clientCertOptional, forwardsClientCert bool
	ciphers                                string
}

// readTLSProfile returns the TLS settings of a host, and the Ingress whose annotations set them. If several Ingresses
// contribute, it returns the one that sets auth-tls-secret, or else ssl-ciphers, or else proxy-ssl-secret.
func (s *server) readTLSProfile() (p tlsProfile, from *ingress) {
	if ing := s.oldestIngressWith("auth-tls-secret"); ing != nil && ing.text("auth-tls-verify-client") != "off" {
		s.clientTLS, from = readClientTLS(ing), ing
		p.caSecret, p.clientCertOptional = s.clientTLS.caSecret, s.clientTLS.optional || s.clientTLS.errorPageURL != ""
		p.forwardsClientCert = ing.boolean("auth-tls-pass-certificate-to-upstream", false)
	} else if ing := s.oldestIngressWith("auth-tls-match-cn"); ing != nil {
		ing.deny("auth-tls-match-cn", "no certificate is requested that it could match. Set auth-tls-secret")
	}
	if ing := s.oldestIngressWith("auth-tls-verify-depth"); ing != nil && s.clientTLS.caSecret == "" {
		ing.markNoEffect("auth-tls-verify-depth", "no certificate is requested")
	} else if ing != nil && ing.number("auth-tls-verify-depth", 1) == 0 {
		ing.deny("auth-tls-verify-depth", "the depth of a chain cannot be limited. Trust only what may sign by itself")
	}
	if ing := s.oldestIngressWith("ssl-ciphers"); ing != nil {
		p.ciphers = strings.Join(supportedCipherSuites(ing.settings), ":")
		if p.ciphers != "" {
			from = cmp.Or(from, ing)
		}
	}
	if ing := s.oldestIngressWith("proxy-ssl-secret"); ing != nil &&
		slices.ContainsFunc(s.ingresses, (*ingress).usesBackendTLS) {
		p.backendCertificate, from = ing.secretRef("proxy-ssl-secret"), cmp.Or(from, ing)
	}
	return p, from
}

func (ing *ingress) secretRef(key string) string {
	namespace, name := splitNamespacedName(ing.text(key), ing.namespace)
	return namespace + "/" + name
}

func readClientTLS(ing *ingress) clientTLS {
	out := clientTLS{caSecret: ing.secretRef("auth-tls-secret")}
	mode := ing.text("auth-tls-verify-client")
	out.optional = strings.HasPrefix(mode, "optional")
	if mode == "optional_no_ca" {
		ing.deny("auth-tls-verify-client", "the backend checks certificates, but gets only trusted ones, and in "+
			clientCertHeaderName+". Add their authorities, and let it read that header")
	}
	if !out.optional {
		out.errorPageURL = ing.validText("auth-tls-error-page", validLiteralValue)
	}
	if pattern := ing.text("auth-tls-match-cn"); pattern != "" {
		out.subjectRegex = subjectPattern(pattern)
		if out.subjectRegex == "" {
			ing.deny("auth-tls-match-cn", "RE2 cannot read it, or it has an anchor inside. Write a match on "+
				clientCertHeaderName)
		}
	}
	return out
}

// subjectPattern converts a PCRE pattern for a certificate's subject to a regular expression for the whole
// X-Forwarded-Client-Cert header, in which Subject is the last field. It returns "" if the pattern cannot be converted.
func subjectPattern(pattern string) string {
	before, after := ".*", ".*"
	if rest, ok := strings.CutPrefix(pattern, "^"); ok {
		pattern, before = rest, ""
	}
	if rest, ok := strings.CutSuffix(pattern, "$"); ok {
		pattern, after = rest, ""
	}
	anchored := before == "" || after == ""
	if _, err := regexp.Compile(pattern); err != nil || anchored && len(splitAlternatives(pattern)) > 1 ||
		!validHeaderValue.MatchString(pattern) || strings.ContainsAny(strings.ReplaceAll(pattern, "[^", "["), "^$") {
		return ""
	}
	return `Hash=\w+;(Cert="[^"]*";)?Subject="` + before + "(?:" + pattern + ")" + after + `"`
}

// certificateCheck returns the match on X-Forwarded-Client-Cert that a request must satisfy, or nil if there is no
// check. It also returns the filters that respond to requests that fail the match. wrongSubject applies to requests
// with a client certificate, and noCertificate to all other requests.
func (t clientTLS) certificateCheck() (header Map, wrongSubject, noCertificate []filter) {
	if t.errorPageURL != "" {
		header, noCertificate = headerRegexMatch(clientCertHeaderName, ".+"), fixedRedirect(t.errorPageURL, 302)
	}
	if t.subjectRegex != "" {
		header, wrongSubject = headerRegexMatch(clientCertHeaderName, t.subjectRegex),
			[]filter{directResponse("forbidden", 403)}
		if noCertificate == nil {
			return header, nil, wrongSubject
		}
	}
	return header, wrongSubject, noCertificate
}

var envoyCipherSuites = strings.Fields(`ECDHE-ECDSA-AES128-GCM-SHA256 ECDHE-RSA-AES128-GCM-SHA256
	ECDHE-ECDSA-AES256-GCM-SHA384 ECDHE-RSA-AES256-GCM-SHA384 ECDHE-ECDSA-CHACHA20-POLY1305 ECDHE-RSA-CHACHA20-POLY1305
	ECDHE-ECDSA-AES128-SHA ECDHE-RSA-AES128-SHA ECDHE-ECDSA-AES256-SHA ECDHE-RSA-AES256-SHA AES128-GCM-SHA256
	AES256-GCM-SHA384 AES128-SHA AES256-SHA`)

// supportedCipherSuites returns the suites in ssl-ciphers that Envoy supports.
func supportedCipherSuites(s *settings) []string {
	suites := slices.DeleteFunc(splitList(strings.ReplaceAll(s.text("ssl-ciphers"), ":", ",")), func(name string) bool {
		return !slices.Contains(envoyCipherSuites, name)
	})
	if len(suites) == 0 && s.isSet("ssl-ciphers") {
		s.markLost("ssl-ciphers", "it names no suite of Envoy, so the six with ECDHE and AEAD apply. List "+
			"suites by name")
	}
	return suites
}
