package nginx

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

const certificateHeader = "X-Forwarded-Client-Cert"

// clientTLS is what a host demands of the certificates of clients.
type clientTLS struct {
	secret    string // NAMESPACE/NAME of the authority, "" = no certificate is requested
	optional  bool
	subject   string // expression for certificateHeader, "" = any subject
	errorPage string
}

// profile holds the settings of a host that the Gateway API has only for a whole Gateway.
type profile struct {
	authority, backendCertificate string // NAMESPACE/NAME of Secrets
	optional, passesCertificate   bool
	ciphers                       string
}

// readProfile reads the settings of a host, and returns the Ingress that has the first of them.
func (s *server) readProfile() (p profile, from *ingress) {
	if ing := s.first("auth-tls-secret"); ing != nil && ing.text("auth-tls-verify-client") != "off" {
		s.clients, from = readClientTLS(ing), ing
		p.authority, p.optional = s.clients.secret, s.clients.optional || s.clients.errorPage != ""
		p.passesCertificate = ing.flag("auth-tls-pass-certificate-to-upstream", false)
	} else if ing := s.first("auth-tls-match-cn"); ing != nil {
		ing.deny("auth-tls-match-cn", "no certificate is requested that it could match. Set auth-tls-secret")
	}
	if ing := s.first("auth-tls-verify-depth"); ing != nil && s.clients.secret == "" {
		ing.ignore("auth-tls-verify-depth", "no certificate is requested")
	} else if ing != nil && ing.number("auth-tls-verify-depth", 1) == 0 {
		ing.deny("auth-tls-verify-depth", "the depth of a chain cannot be limited. Trust only what may sign by itself")
	}
	if ing := s.first("ssl-ciphers"); ing != nil {
		p.ciphers = strings.Join(cipherSuites(ing.settings), ":")
		if p.ciphers != "" {
			from = cmp.Or(from, ing)
		}
	}
	if ing := s.first("proxy-ssl-secret"); ing != nil && slices.ContainsFunc(s.ingresses, (*ingress).speaksTLS) {
		p.backendCertificate, from = ing.secretRef("proxy-ssl-secret"), cmp.Or(from, ing)
	}
	return p, from
}

func (ing *ingress) secretRef(key string) string {
	namespace, name := qualified(ing.text(key), ing.namespace)
	return namespace + "/" + name
}

func readClientTLS(ing *ingress) clientTLS {
	out := clientTLS{secret: ing.secretRef("auth-tls-secret")}
	mode := ing.text("auth-tls-verify-client")
	out.optional = strings.HasPrefix(mode, "optional")
	if mode == "optional_no_ca" {
		ing.deny("auth-tls-verify-client", "the backend checks certificates, but gets only trusted ones, and in "+
			certificateHeader+". Add their authorities, and let it read that header")
	}
	if !out.optional {
		out.errorPage = ing.checked("auth-tls-error-page", fixedValue)
	}
	if pattern := ing.text("auth-tls-match-cn"); pattern != "" {
		out.subject = subjectPattern(pattern)
		if out.subject == "" {
			ing.deny("auth-tls-match-cn", "RE2 cannot read it, or it has an anchor inside. Write a match on "+
				certificateHeader)
		}
	}
	return out
}

// subjectPattern returns an expression for a certificateHeader in whose subject PCRE would find a pattern, or "".
// Subject is the header's last field.
func subjectPattern(pattern string) string {
	before, after := ".*", ".*"
	if rest, ok := strings.CutPrefix(pattern, "^"); ok {
		pattern, before = rest, ""
	}
	if rest, ok := strings.CutSuffix(pattern, "$"); ok {
		pattern, after = rest, ""
	}
	anchored := before == "" || after == ""
	if _, err := regexp.Compile(pattern); err != nil || anchored && len(alternatives(pattern)) > 1 ||
		!headerValue.MatchString(pattern) || strings.ContainsAny(strings.ReplaceAll(pattern, "[^", "["), "^$") {
		return ""
	}
	return `Hash=\w+;(Cert="[^"]*";)?Subject="` + before + "(?:" + pattern + ")" + after + `"`
}

// required returns the header that requests need, or nil, and what answers those with and without a certificate that
// lack it.
func (t clientTLS) required() (header Map, wrongSubject, noCertificate []filter) {
	if t.errorPage != "" {
		header, noCertificate = headerLike(certificateHeader, ".+"), fixedRedirect(t.errorPage, 302)
	}
	if t.subject != "" {
		header, wrongSubject = headerLike(certificateHeader, t.subject), []filter{respond("forbidden", 403)}
		if noCertificate == nil {
			return header, nil, wrongSubject
		}
	}
	return header, wrongSubject, noCertificate
}

var envoySuites = strings.Fields(`ECDHE-ECDSA-AES128-GCM-SHA256 ECDHE-RSA-AES128-GCM-SHA256
	ECDHE-ECDSA-AES256-GCM-SHA384 ECDHE-RSA-AES256-GCM-SHA384 ECDHE-ECDSA-CHACHA20-POLY1305 ECDHE-RSA-CHACHA20-POLY1305
	ECDHE-ECDSA-AES128-SHA ECDHE-RSA-AES128-SHA ECDHE-ECDSA-AES256-SHA ECDHE-RSA-AES256-SHA AES128-GCM-SHA256
	AES256-GCM-SHA384 AES128-SHA AES256-SHA`)

// cipherSuites returns the suites of ssl-ciphers that Envoy has.
func cipherSuites(s *settings) []string {
	suites := slices.DeleteFunc(split(strings.ReplaceAll(s.text("ssl-ciphers"), ":", ",")), func(name string) bool {
		return !slices.Contains(envoySuites, name)
	})
	if len(suites) == 0 && s.own("ssl-ciphers") {
		s.lose("ssl-ciphers", "it names no suite of Envoy, so the six with ECDHE and AEAD apply. List suites by name")
	}
	return suites
}
