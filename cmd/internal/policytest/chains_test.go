// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	cryptorand "crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/record"
)

// chainSeeds is the number of Gateways that each generator fills with cases.
const chainSeeds = 2

// issued is a certificate with its key.
type issued struct {
	*x509.Certificate
	key    *ecdsa.PrivateKey
	issuer *issued // nil for a root
}

// days is the validity of a certificate, counted from today.
type days struct{ from, until int }

var validDays, expiredDays, earlyDays = days{-400, 400}, days{-400, -2}, days{2, 400}

func drawDays(r *rand.Rand) days {
	return []days{validDays, validDays, validDays, validDays, validDays, expiredDays, earlyDays}[r.IntN(7)]
}

// sign issues a certificate, for a new key if key is nil.
func sign(t *testing.T, c x509.Certificate, d days, key *ecdsa.PrivateKey, issuer *issued) *issued {
	t.Helper()
	if key == nil {
		key, _ = ecdsa.GenerateKey(elliptic.P256(), cryptorand.Reader)
	}
	c.NotBefore, c.NotAfter = time.Now().AddDate(0, 0, d.from), time.Now().AddDate(0, 0, d.until)
	signer := issuer
	if signer == nil {
		signer = &issued{Certificate: &c, key: key}
	}
	der, err := x509.CreateCertificate(cryptorand.Reader, &c, signer.Certificate, key.Public(), signer.key)
	if err != nil {
		t.Fatal(err)
	}
	parsed, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &issued{parsed, key, issuer}
}

func caNamed(name string) x509.Certificate {
	return x509.Certificate{Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign}
}

func leafFor(name string, issuerURLs ...string) x509.Certificate {
	return x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{name + ".example"},
		IssuingCertificateURL: issuerURLs}
}

// twin returns a CA with the same name and key, and other dates.
func (c *issued) twin(t *testing.T, d days) *issued {
	return sign(t, caNamed(c.Subject.CommonName), d, c.key, c.issuer)
}

func (c *issued) pair() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{c.Raw}, PrivateKey: c.key}
}

func (c *issued) keyFile() string {
	der, _ := x509.MarshalPKCS8PrivateKey(c.key)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}))
}

func fileOf(all ...*issued) (out string) {
	for _, c := range all {
		out += certificateFile(c.Raw)
	}
	return out
}

func secretOf(name, chain, key, authorities string) string {
	return fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, metadata: {name: %s}, type: kubernetes.io/tls, "+
		"data: {tls.crt: %s, tls.key: %s, ca.crt: %s}}\n", name, inBase64(chain), inBase64(key), inBase64(authorities))
}

func bundleOf(name, text string) string {
	return fmt.Sprintf("---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, binaryData: {ca.crt: %s}}\n", name,
		inBase64(text))
}

func inBase64(text string) string {
	return fmt.Sprintf("%q", base64.StdEncoding.EncodeToString([]byte(text)))
}

func caRef(name string) string {
	return `caCertificateRefs: [{group: "", kind: ConfigMap, name: ` + name + "}]"
}

func backendTLSPolicy(service, bundle string) string {
	return apiObject("BackendTLSPolicy", service, `targetRefs: [{group: "", kind: Service, name: `+service+"}], "+
		"validation: {hostname: peer.example, "+caRef(bundle)+"}")
}

// certificateFindings returns what the commands say about the certificates of the Gateway and of all policies.
func (r *rig) certificateFindings() []api.Finding {
	read := problems.ServedCertificates(r.state, func(plain, _ []byte) ([]byte, error) { return plain, nil })
	out := problems.CertificateFindings(r.state, []record.Key{r.edgeKey()}, nil, read, time.Now())
	for _, k := range append(r.state.Policies(), r.edgeKey()) {
		out = append(out, problems.PeersToCheck(r.state, k, read).Findings(time.Now())...)
	}
	return out
}

// drawChain returns the Secret of a listener, the root that its clients trust, and a description of both. A Secret does
// not show which roots clients have, so drawChain puts enough into ca.crt to distinguish a fault from a private root.
func drawChain(t *testing.T, r *rand.Rand, name string) (secret string, root *issued, story string) {
	rootDays := drawDays(r)
	root = sign(t, caNamed("root"), rootDays, nil, nil)
	story = fmt.Sprint("root ", rootDays)
	all, sent, needsCAs, urls := []*issued{root}, []*issued(nil), rootDays != validDays, []string(nil)
	for above := r.IntN(3); above > 0; above-- {
		d := drawDays(r)
		how := []string{"sent", "sent", "sent", "with a twin", "missing", "another key", "another CA"}[r.IntN(7)]
		ca := sign(t, caNamed(fmt.Sprint("intermediate ", above)), d, nil, all[len(all)-1])
		all, story = append(all, ca), fmt.Sprint(story, ", intermediate ", d, " ", how)
		switch how {
		case "sent":
			sent = append(sent, ca)
		case "with a twin":
			sent = append(sent, ca, ca.twin(t, expiredDays))
		case "another key":
			sent = append(sent, sign(t, caNamed(ca.Subject.CommonName), validDays, nil, ca.issuer))
		case "another CA":
			sent = append(sent, sign(t, caNamed("unrelated"), validDays, nil, root))
		}
		if r.IntN(2) == 0 {
			urls = []string{"http://ca.example/issuer"}
		}
		needsCAs = needsCAs || !slices.Contains(sent, ca) && (above > 1 || how == "missing" && urls == nil)
	}
	if r.IntN(5) == 0 {
		sent, story = append(sent, sign(t, caNamed("leftover"), expiredDays, nil, root)), story+", a leftover"
		needsCAs = needsCAs || len(all) == 1
	}
	if r.IntN(4) == 0 {
		sent, story = append(sent, root), story+", the root is sent"
	}
	r.Shuffle(len(sent), func(i, j int) { sent[i], sent[j] = sent[j], sent[i] })
	leaf := sign(t, leafFor(name, urls...), days{-1, 90}, nil, all[len(all)-1])
	if !needsCAs {
		all = all[:r.IntN(2)]
	}
	return secretOf(name, fileOf(leaf)+fileOf(sent...), leaf.keyFile(), fileOf(all...)), root,
		fmt.Sprintf("%s, %d in ca.crt, URLs %v", story, len(all), urls)
}

// tally counts the cases that work and those that fail, to check that a generator produces both.
type tally map[bool]int

func (c tally) compare(t *testing.T, story string, works bool, findings []api.Finding) {
	t.Helper()
	c[works]++
	if works != (len(findings) == 0) {
		t.Errorf("%s: works = %v, but the findings are %v", story, works, findings)
	}
}

func (c tally) hasBoth(t *testing.T) {
	t.Helper()
	if min(c[true], c[false])*5 < c[true]+c[false] {
		t.Errorf("%d cases work and %d fail", c[true], c[false])
	}
}

func findingsAbout(all []api.Finding, is func(api.Finding) bool) []api.Finding {
	return slices.DeleteFunc(slices.Clone(all), func(f api.Finding) bool { return !is(f) })
}

func TestAChainHasAFindingIfClientsRefuseIt(t *testing.T) {
	t.Parallel()
	cases := tally{}
	for seed := range uint64(chainSeeds) {
		random := rand.New(rand.NewPCG(seed, 0))
		var manifests string
		var listeners, stories []string
		var roots []*issued
		for i := range 60 {
			secret, root, story := drawChain(t, random, fmt.Sprint("l", i))
			manifests, roots, stories = manifests+secret, append(roots, root), append(stories, story)
			listeners = append(listeners, listenerWithSecret(fmt.Sprint("l", i)))
		}
		r := start(t, manifests+fleetWith("")+edgeWith(strings.Join(listeners, ", "), ""))
		findings := r.certificateFindings()
		for i, root := range roots {
			name := fmt.Sprint("l", i)
			r.becomesBy(&http.Transport{TLSClientConfig: clientOf(name), DisableKeepAlives: true}, "404",
				"GET "+name+".example/")
			config := &tls.Config{ServerName: name + ".example", RootCAs: x509.NewCertPool()}
			config.RootCAs.AddCert(root.Certificate)
			got := r.sendBy(&http.Transport{TLSClientConfig: config, DisableKeepAlives: true}, "GET "+name+".example/")
			cases.compare(t, fmt.Sprintf("seed %d: %s", seed, stories[i]), matches(got, "404"),
				findingsAbout(findings, func(f api.Finding) bool { return f.Subject.Name == name }))
		}
	}
	cases.hasBoth(t)
}

// drawBundle returns a bundle of CAs, a peer for each CA that is meant to be trusted, and a description of both.
func drawBundle(t *testing.T, r *rand.Rand) (bundle string, peers []*issued, story string) {
	for i := range 1 + r.IntN(2) {
		d, other := drawDays(r), []days{validDays, expiredDays, earlyDays}[r.IntN(3)]
		ca := sign(t, caNamed(fmt.Sprint("ca ", i)), d, nil, nil)
		how := []string{"alone", "alone", "after its twin", "before its twin", "after another key", "before another key",
			"damaged", "above the issuer", "an intermediate"}[r.IntN(9)]
		switch how {
		case "alone":
			bundle += fileOf(ca)
		case "after its twin":
			bundle += fileOf(ca.twin(t, other), ca)
		case "before its twin":
			bundle += fileOf(ca, ca.twin(t, other))
		case "after another key", "before another key": // Peers use the key whose CA is valid.
			ca, d = ca.twin(t, validDays), validDays
			both := []*issued{sign(t, caNamed(ca.Subject.CommonName), other, nil, nil), ca}
			if how == "before another key" {
				slices.Reverse(both)
			}
			bundle += fileOf(both...)
		case "damaged":
			bundle += fileOf(sign(t, caNamed("sound"), validDays, nil, nil)) + withoutCharacter(fileOf(ca))
		case "above the issuer":
			ca = sign(t, caNamed(fmt.Sprint("intermediate ", i)), other, nil, ca)
			bundle += fileOf(ca, ca.issuer)
		default:
			ca = sign(t, caNamed(fmt.Sprint("intermediate ", i)), other, nil, ca)
			bundle += fileOf(ca)
		}
		for range []int{0, 0, 1, 3, 12}[r.IntN(5)] {
			bundle += fileOf(sign(t, caNamed(fmt.Sprint(r.Int())), validDays, nil, nil))
		}
		peers = append(peers, sign(t, leafFor("peer"), days{-1, 90}, nil, ca))
		story += fmt.Sprintf("%v %s %v; ", d, how, other)
	}
	return bundle, peers, story
}

func withoutCharacter(text string) string { return text[:40] + text[41:] }

// servePeer starts a backend with a certificate.
func servePeer(t *testing.T, certificate tls.Certificate) *httptest.Server {
	server := httptest.NewUnstartedServer(http.HandlerFunc(echo))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.StartTLS()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	return server
}

// TestABundleHasAFindingIfEnvoyRefusesAPeer uses each bundle for clients and for backends.
func TestABundleHasAFindingIfEnvoyRefusesAPeer(t *testing.T) {
	t.Parallel()
	cases := tally{}
	for seed := range uint64(chainSeeds) {
		checkBundles(t, seed, cases)
	}
	cases.hasBoth(t)
}

func checkBundles(t *testing.T, seed uint64, cases tally) {
	random := rand.New(rand.NewPCG(seed, 1))
	_, manifests := selfSigned(t, "a")
	listeners, perPort, ports, stories, peersOf := []string{httpListener}, []string(nil), []int(nil), []string(nil),
		[][]*issued(nil)
	for i := range 40 {
		name, port := fmt.Sprint("b", i, "x"), freeport.Take(t)
		bundle, peers, story := drawBundle(t, random)
		ports, stories, peersOf = append(ports, port), append(stories, story), append(peersOf, peers)
		manifests += bundleOf(name, bundle)
		listeners = append(listeners, fmt.Sprintf(
			"{name: %s, port: %d, protocol: HTTPS, tls: {certificateRefs: [{name: a}]}}", name, port))
		perPort = append(perPort, fmt.Sprintf("{port: %d, tls: {validation: {%s}}}", port, caRef(name)))
		for j, peer := range peers {
			service := fmt.Sprint(name, j)
			manifests += serviceAt(service, servePeer(t, peer.pair()).Listener.Addr().(*net.TCPAddr).Port) +
				backendTLSPolicy(service, name) + strings.NewReplacer("name: web", "name: "+service,
				"name: edge", "name: edge, sectionName: http").Replace(route(service))
		}
	}
	r := start(t, manifests+fleetWith("")+edgeWith(strings.Join(listeners, ", "),
		"tls: {frontend: {default: {}, perPort: ["+strings.Join(perPort, ", ")+"]}}"))
	findings := r.certificateFindings()
	for i, peers := range peersOf {
		name, clientsWork, backendsWork := fmt.Sprint("b", i, "x"), true, true
		for j, peer := range peers {
			config := clientOf("a")
			config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return new(peer.pair()), nil
			}
			req, err := http.NewRequest(http.MethodGet, fmt.Sprintf("https://127.0.0.1:%d/", ports[i]), nil)
			r.must(err)
			got := sendThrough(&http.Transport{TLSClientConfig: config, DisableKeepAlives: true}, req)
			clientsWork = clientsWork && matches(got, "404")
			backendsWork = backendsWork && matches(send(r.request(fmt.Sprintf("GET %s%d.example/", name, j), "")), "200")
		}
		story := fmt.Sprintf("seed %d: %s", seed, stories[i])
		cases.compare(t, story+"clients", clientsWork, findingsAbout(findings, func(f api.Finding) bool {
			return f.Subject.Kind == "Gateway" && (strings.Contains(f.Message, "/"+name+":") ||
				strings.Contains(f.Message, fmt.Sprint("port ", ports[i], " ")))
		}))
		cases.compare(t, story+"backends", backendsWork,
			findingsAbout(findings, func(f api.Finding) bool { return f.Subject.Name == name+"0" }))
	}
}
