// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	home "github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/firewall"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/translation"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

// These are the possible results of configuring a valid certificate followed by a second one.
const (
	pemUsed    = 'u' // both certificates are in use, and nothing is reported
	pemWarned  = 'w' // the first is in use, and there is a warning
	pemRefused = 'r'
	pemWrong   = '!' // the second is silently dropped, or there is a warning although it is in use
)

func pemResult(refused, used, warned bool) byte {
	switch {
	case refused:
		return pemRefused
	case used == warned:
		return pemWrong
	case used:
		return pemUsed
	}
	return pemWarned
}

// pemCase has a chain of a leaf and its issuer, and a bundle of two roots. The second certificate of each is saved in
// the form under test.
type pemCase struct {
	t                       *testing.T
	leaf, issuer, one, two  *issued
	chain, key, bundle, dir string
}

// pemPlaces lists all places that take a user's PEM, in the order of the columns of the table.
var pemPlaces = []struct {
	name string
	try  func(pemCase) byte
}{
	{"a listener's chain", func(c pemCase) byte {
		return c.translated(c.issuer, edgeWith(listenerWithSecret("own")+", {name: http, port: 80, protocol: HTTP}", ""))
	}},
	{"a Gateway's client certificate", func(c pemCase) byte {
		return c.translated(c.issuer, edgeWith(httpListener, "tls: {backend: {clientCertificateRef: {name: own}}}"))
	}},
	{"an XBackend's client certificate", func(c pemCase) byte {
		return c.translated(c.issuer, xBackendWith("ClientAndServer, clientCertificateRef: {name: own}",
			"wellKnownCACertificates: System"))
	}},
	{"the CAs of clients", func(c pemCase) byte {
		_, secret := selfSigned(c.t, "a")
		return c.translated(c.two, secret+edgeWith(httpsListener, validatesClients("AllowValidOnly")))
	}},
	{"a BackendTLSPolicy's CAs", func(c pemCase) byte { return c.translated(c.two, backendTLSPolicy("web", "client")) }},
	{"an XBackend's CAs", func(c pemCase) byte { return c.translated(c.two, xBackendWith("ServerOnly", caRef("client"))) }},
	{"an OIDC provider's CAs", func(c pemCase) byte {
		return c.translated(c.two, clientSecretOf("secret")+authenticating("oidc: {issuer: 'https://login.example', "+
			"clientID: web, secretRef: {name: client}, caConfigMapRef: {name: client}}"))
	}},
	{"a JWKS provider's CAs", func(c pemCase) byte {
		return c.translated(c.two, authenticating("jwt: {issuer: 'https://login.example', "+
			"keys: {url: 'https://login.example/keys', caConfigMapRef: {name: client}}}"))
	}},
	{"the keys of tokens", func(c pemCase) byte {
		return c.translated(c.two, authenticating("jwt: {issuer: 'https://login.example', "+
			"keys: {configMapRef: {name: client}}}"))
	}},
	{"--rate-limit-ca", func(c pemCase) byte {
		var got, want translate.RateLimitServices
		refused := got.SetTrust(c.bundle) != nil || want.SetTrust(fileOf(c.one, c.two)) != nil
		return pemResult(refused, reflect.DeepEqual(got, want), pemfile.Read([]byte(c.bundle)).Warning() != "")
	}},
	{"--peer-ca and --proxy-ca", func(c pemCase) byte {
		own := sign(c.t, leafFor("own"), validDays, nil, c.one)
		source, err := pki.Load(c.file("own.crt", fileOf(own)), c.file("own.key", own.keyFile()), c.bundleFile())
		return c.ofFile(err, c.bundleFile(), func() bool { return c.trustsSecond(source.ClientConfig("")) })
	}},
	{"--peer-cert and --proxy-cert", func(c pemCase) byte {
		chain := c.file("tls.crt", c.chain)
		source, err := pki.Load(chain, c.file("tls.key", c.key), c.file("both.crt", fileOf(c.one, c.issuer)))
		return c.ofFile(err, chain, func() bool { return len(source.ServerConfig().Certificates[0].Certificate) == 2 })
	}},
	{"--group-ca", func(c pemCase) byte {
		config, err := enroll.Trust(c.bundleFile(), "")
		return c.ofFile(err, c.bundleFile(), func() bool { return c.trustsSecond(config) })
	}},
	{"--ca-file", pemCase.ofCLI},
	{"the firewall's chain", pemCase.ofFirewall},
}

func TestEveryPlaceReadsPEMAlike(t *testing.T) {
	t.Parallel()
	relabel := func(label string) func(string) string {
		return func(text string) string { return strings.ReplaceAll(text, "CERTIFICATE", label) }
	}
	const allUsed = "uuu uuu uuu uuuuuu"
	for name, row := range map[string]struct {
		save func(string) string
		want string // for chains in Secrets, the CAs of Envoy, AccessPolicies, and flags
	}{
		"as it was issued":   {waysToSave[0], allUsed},
		"from Windows":       {waysToSave[1], allUsed},
		"indented":           {waysToSave[2], allUsed},
		"in UTF-16":          {waysToSave[3], allUsed},
		"in UTF-16 BE":       {waysToSave[4], allUsed},
		"after a comment":    {func(text string) string { return "\n# subject=CN=second\n" + text }, allUsed},
		"lacks the last \\n": {strings.TrimSpace, allUsed},
		"lacks a character":  {withoutCharacter, "rrr www wwr wwwwww"},
		"is cut off":         {func(text string) string { return text[:200] }, "rrr www wwr wwwwww"},
		"lacks a dash":       {func(text string) string { return text[1:] }, "www www www wwwwww"},
		"lacks a line":       {func(text string) string { return text[:93] + text[158:] }, "rrr rrr wwr rrwwww"},
		"has another label":  {relabel("TRUSTED CERTIFICATE"), "www www wwr rrwwww"},
	} {
		one, two := sign(t, caNamed("one"), validDays, nil, nil), sign(t, caNamed("two"), validDays, nil, nil)
		issuer := sign(t, caNamed("issuer"), validDays, nil, one)
		leaf := sign(t, leafFor("own", "http://ca.example/issuer"), validDays, nil, issuer)
		c := pemCase{t: t, leaf: leaf, issuer: issuer, one: one, two: two, dir: t.TempDir(), key: leaf.keyFile(),
			chain: fileOf(leaf) + row.save(fileOf(issuer)), bundle: fileOf(one) + row.save(fileOf(two))}
		if row.want == allUsed {
			c.key = row.save(c.key)
		}
		want := strings.ReplaceAll(row.want, " ", "")
		for i, place := range pemPlaces {
			if got := place.try(c); got != want[i] {
				t.Errorf("%s, if the second certificate is %q: got %c, want %c", place.name, name, got, want[i])
			}
		}
	}
}

// TestWarningsWaitForTheirLevel compiles each kind of record that holds something for a warning.
func TestWarningsWaitForTheirLevel(t *testing.T) {
	t.Parallel()
	root := sign(t, caNamed("root"), validDays, nil, nil)
	leaf := sign(t, leafFor("a"), validDays, nil, root)
	manifests := secretOf("a", fileOf(leaf), leaf.keyFile(), fileOf(root)) + backendTLSPolicy("web", "client") +
		bundleOf("client", fileOf(root)+withoutCharacter(fileOf(root))) + xBackendWith("ServerOnly", caRef("client")) +
		authenticating("jwt: {issuer: a, keys: {url: 'https://login.example', caConfigMapRef: {name: client}}}") +
		fleetWith("") + edgeWith(httpsListener, validatesClients("AllowValidOnly"))
	for level, want := range map[int]int{format.JudgedCertificates - 1: 0, format.JudgedCertificates: 5} {
		got := 0
		for _, p := range compileAtLevel(t, level, manifests) {
			var fields struct{ Ignored, Issuers, Trust any }
			if err := record.Unmarshal(p.Payload, &fields); err != nil {
				t.Fatal(err)
			}
			if fields.Ignored != nil || fields.Issuers != nil || fields.Trust != nil {
				got++
			}
		}
		if got != want {
			t.Errorf("level %d: %d records have the fields, want %d", level, got, want)
		}
	}
}

// compileAtLevel returns the records of manifests. It seals nothing.
func compileAtLevel(t *testing.T, level int, manifests string) []translate.Put {
	r := &rig{t: t, port: 443, objects: map[event.Ref]event.Object{}}
	return translate.New(translate.Config{Cluster: "c1", ControllerNames: []string{controller}, Level: level,
		Owns: func(string) bool { return true }, Version: record.Hash,
		Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }}).Apply(r.parse(manifests)).Puts
}

func xBackendWith(mode, validation string) string {
	return "---\n{apiVersion: gateway.networking.x-k8s.io/v1alpha1, kind: XBackend, metadata: {name: x}, spec: {" +
		"type: ExternalHostname, externalHostname: {hostname: peer.example}, port: {number: 443}, " +
		"tls: {mode: " + mode + ", validation: {hostname: peer.example, " + validation + "}}}}\n" +
		strings.Replace(route("x"), "name: web, port: 80", "group: gateway.networking.x-k8s.io, kind: XBackend, name: x", 1)
}

func authenticating(method string) string {
	return policy("AccessPolicy", "p", "HTTPRoute/a", "authentication: {"+method+"}")
}

// translated asks `fleetgate translate` about manifests that refer to the Secret own or to the ConfigMap client.
func (c pemCase) translated(second *issued, manifests string) byte {
	c.t.Helper()
	if !strings.Contains(manifests, "kind: Gateway\n") {
		manifests += edgeWith(httpListener, "")
	}
	manifests = strings.ReplaceAll(manifests+fleetWith("")+route("a")+serviceAt("web", 1), "$PORT", "443")
	all := manifests + secretOf("own", c.chain, c.key, "") + bundleOf("client", c.bundle)
	files := map[string][]byte{"in.yaml": []byte(strings.ReplaceAll(all, "namespace: shop", "namespace: default"))}
	out, err := translation.New(files, translation.Config{Cluster: "c1", ControllerNames: []string{controller}})
	if err != nil || len(out.Problems) > 0 {
		c.t.Fatal(err, out.Problems)
	}
	warned := slices.ContainsFunc(out.Findings, func(f api.Finding) bool {
		return f.Severity == api.SeverityWarning && (f.Reason == "PEMBlockIgnored" || f.Reason == "IntermediateMissing")
	})
	return pemResult(out.Bad(), c.isCompiled(second, all), warned)
}

// isCompiled reports whether a certificate, or its key for tokens, is in a record from which proxies are configured.
func (c pemCase) isCompiled(want *issued, manifests string) bool {
	var texts [][]byte
	for _, p := range compileAtLevel(c.t, format.Newest, manifests) {
		if p.Key.Kind != record.KindPolicy {
			texts = append(texts, p.Payload)
		}
	}
	for _, text := range texts { // The settings of OIDC are JSON, which holds bytes in base64.
		for _, encoded := range base64Pattern.FindAll(text, -1) {
			decoded, _ := base64.StdEncoding.DecodeString(string(encoded))
			texts = append(texts, decoded)
		}
	}
	point, _ := want.key.PublicKey.Bytes()
	x := []byte(base64.RawURLEncoding.EncodeToString(point[1:33]))
	return slices.ContainsFunc(texts, func(text []byte) bool {
		text = bytes.ReplaceAll(text, []byte("-----BEGIN"), []byte("\n-----BEGIN"))
		text = bytes.ReplaceAll(text, []byte("END CERTIFICATE-----"), []byte("END CERTIFICATE-----\n"))
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "CERTIFICATE" && bytes.Equal(block.Bytes, want.Raw) {
				return true
			}
		}
		return bytes.Contains(text, x)
	})
}

var base64Pattern = regexp.MustCompile(`[A-Za-z0-9+/]{100,}=*`)

func (c pemCase) file(name, text string) string {
	path := filepath.Join(c.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	}
	return path
}

func (c pemCase) bundleFile() string { return c.file("ca.crt", c.bundle) }

func (c pemCase) ofFile(err error, file string, used func() bool) byte {
	return pemResult(err != nil, err == nil && used(), problems.OfPEMFile(file) != "")
}

func (c pemCase) trustsSecond(config *tls.Config) bool {
	_, err := c.two.Verify(x509.VerifyOptions{Roots: config.RootCAs})
	return err == nil
}

func (c pemCase) ofCLI() byte {
	client, err := home.TokenTransport(c.file("token", "t"), c.bundleFile())
	return c.ofFile(err, c.bundleFile(), func() bool {
		own := leafFor("replica")
		own.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
		req, _ := http.NewRequest(http.MethodGet, servePeer(c.t, sign(c.t, own, validDays, nil, c.two).pair()).URL,
			http.NoBody)
		return matches(sendThrough(client, req), "200")
	})
}

func (c pemCase) ofFirewall() byte {
	chain, _ := c.file("tls.crt", c.chain), c.file("tls.key", c.key)
	l, err := firewall.Listen("127.0.0.1:0", c.dir)
	return c.ofFile(err, chain, func() bool {
		server := &http.Server{ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)}
		go server.Serve(l)
		defer server.Close()
		config := &tls.Config{ServerName: "own.example", RootCAs: x509.NewCertPool()}
		config.RootCAs.AddCert(c.one.Certificate)
		conn, err := tls.Dial("tcp", l.Addr().String(), config)
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
}
