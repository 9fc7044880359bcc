package policytest

import (
	"bufio"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// selfSigned returns a certificate for NAME.example that is its own authority, and the manifests of a Secret and a
// ConfigMap NAME with it.
func selfSigned(t *testing.T, name string, otherHosts ...string) (tls.Certificate, string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: append(otherHosts, name+".example"),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 0, 1)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	private, failed := x509.MarshalPKCS8PrivateKey(key)
	if err = errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, fmt.Sprintf(`---
apiVersion: v1
kind: Secret
metadata: {name: %[1]s}
type: kubernetes.io/tls
stringData: {tls.crt: %[2]q, tls.key: %[3]q}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: %[1]s}
data: {ca.crt: %[2]q}
`, name, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}

// fleetWith returns the EnvoyFleet of edgeWith, with the fields of a spec in the flow style of YAML.
func fleetWith(fields string) string { return policy("EnvoyFleet", "fleet", "", fields) }

const (
	httpsListener = "{name: https, port: $PORT, protocol: HTTPS, tls: {certificateRefs: [{name: a}]}}"
	httpListener  = "{name: http, port: $PORT, protocol: HTTP}"
)

// edgeWith returns the Gateway with listeners and other fields of its spec. Its class names the EnvoyFleet.
func edgeWith(listeners, fields string) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: envoy}
spec:
  controllerName: %s
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, namespace: shop, name: fleet}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec: {gatewayClassName: envoy, allowedListeners: {namespaces: {from: Same}}, listeners: [%s], %s}
`, controller, listeners, fields)
}

func validatesClients(mode string) string {
	return `tls: {frontend: {default: {validation: {mode: ` + mode +
		`, caCertificateRefs: [{group: "", kind: ConfigMap, name: client}]}}}}`
}

func (r *rig) edgeAddress() string { return fmt.Sprintf("127.0.0.1:%d", r.port) }

func (r *rig) edgeKey() record.Key {
	return record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindGateway, Name: "edge"}
}

// edgeConditions returns the conditions of the Gateway and its listeners, like conditions.
func (r *rig) edgeConditions() (out string) {
	status, _ := r.state.GatewayStatus(r.edgeKey())
	all := status.Conditions
	for _, l := range status.Listeners {
		all = append(all, l.Conditions...)
	}
	for _, c := range all {
		out += fmt.Sprintf("%s=%s %s: %s\n", c.Type, c.Status, c.Reason, c.Message)
	}
	return out
}

// sendBy is like send, for an HTTPS request by a client. The response has the header proto.
func (r *rig) sendBy(client http.RoundTripper, line string, headers ...string) string {
	req := r.request(line, "", headers...)
	req.URL.Scheme = "https"
	resp, err := client.RoundTrip(req)
	if err != nil {
		return "error\n" + err.Error()
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return fmt.Sprintf("%d\nproto: %s\n%s\n%s", resp.StatusCode, resp.Proto, lines("", resp.Header), body)
}

// becomesBy is like becomes, with sendBy.
func (r *rig) becomesBy(client http.RoundTripper, want, line string, headers ...string) {
	r.t.Helper()
	got := ""
	for limit := time.Now().Add(patience); time.Now().Before(limit); time.Sleep(5 * time.Millisecond) {
		got = r.sendBy(client, line, headers...)
		if matches(got, want) {
			return
		}
	}
	r.t.Fatalf("%s %q: want %s, got\n%s", line, headers, want, got)
}

// clientOf returns the configuration of a client of NAME.example.
func clientOf(name string) *tls.Config {
	return &tls.Config{ServerName: name + ".example", InsecureSkipVerify: true}
}

// TestTLSLimitsHandshakes, of HTTPS listeners, those of ListenerSets, and TLS listeners that terminate.
func TestTLSLimitsHandshakes(t *testing.T) {
	t.Parallel()
	_, secret := selfSigned(t, "a")
	stream := strings.Replace(route("stream"), "HTTPRoute", "TLSRoute", 1)
	r := start(t, secret+stream+fleetWith("")+tenantWithHTTPS("tenant", "a")+edgeWith(httpsListener+
		", {name: tls, port: $PORT, protocol: TLS, hostname: stream.example, tls: {certificateRefs: [{name: a}]}}", ""))
	const gcm128, gcm256 = tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384
	only := func(version uint16, suites ...uint16) *tls.Config {
		return &tls.Config{MinVersion: version, MaxVersion: version, CipherSuites: suites}
	}
	curve := func(id tls.CurveID) *tls.Config { return &tls.Config{CurvePreferences: []tls.CurveID{id}} }
	v10, v12, v13 := only(tls.VersionTLS10), only(tls.VersionTLS12), only(tls.VersionTLS13)
	all := fmt.Sprintf("cipherSuites: [%s], ecdhCurves: [%s]", strings.Join(v1alpha1.CipherSuites, ", "),
		strings.Join(v1alpha1.Curves, ", "))
	for _, c := range []struct {
		fields            string
		admitted, refused *tls.Config
	}{
		{``, v12, v10},
		{`tls: {minVersion: "1.3"}`, v13, v12},
		{`tls: {minVersion: "1.3"}, accessLog: {type: Text, format: "%NO_SUCH%"}`, v13, v12},
		{`tls: {minVersion: "1.0", maxVersion: "1.2", ` + all + `}`, v10, v13},
		{`tls: {cipherSuites: [ECDHE-ECDSA-AES256-GCM-SHA384]}`, only(tls.VersionTLS12, gcm256),
			only(tls.VersionTLS12, gcm128)},
		{`tls: {ecdhCurves: [P-384]}`, curve(tls.CurveP384), curve(tls.X25519)},
	} {
		r.apply(fleetWith(c.fields))
		for _, name := range []string{"a", "tenant", "stream"} {
			handshake := func(config *tls.Config) error {
				config.ServerName, config.InsecureSkipVerify = name+".example", true
				conn, err := tls.Dial("tcp", r.edgeAddress(), config)
				if err == nil {
					conn.Close()
				}
				return err
			}
			r.until(fmt.Sprintf("%s admits one client and refuses the other with {%s}", name, c.fields), func() bool {
				err := handshake(c.refused)
				return err != nil && strings.Contains(err.Error(), "remote error") && handshake(c.admitted) == nil
			})
		}
	}
}

// TestOnlyValidatedCertificatesAreForwarded: a backend never sees a client's own header, or an untrusted certificate.
func TestOnlyValidatedCertificatesAreForwarded(t *testing.T) {
	t.Parallel()
	_, secret := selfSigned(t, "a")
	trusted, authority := selfSigned(t, "client")
	untrusted, _ := selfSigned(t, "client")
	with := func(name string, c tls.Certificate) http.RoundTripper {
		config := clientOf(name)
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &c, nil }
		config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		return &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	}
	own := []string{"x-forwarded-client-cert: Subject=forged", "x_forwarded_client_cert: Subject=forged",
		"x-forwarded.client.cert: Subject=forged"}
	r := start(t, secret+authority+route("a")+tenantWithHTTPS("tenant", "a")+fleetWith("")+
		edgeWith(httpsListener, validatesClients("AllowValidOnly")))
	r.becomesBy(with("a", trusted), "200|!client-cert|!forged", "GET a.example/", own...)
	returning := with("a", trusted).(*http.Transport)
	returning.TLSClientConfig.VerifyConnection = func(s tls.ConnectionState) error {
		if s.DidResume {
			t.Error("a session was resumed, so its certificate may have expired")
		}
		return nil
	}
	for range 2 {
		r.becomesBy(returning, "200", "GET a.example/")
	}

	r.apply(fleetWith("forwardClientCertificate: {details: [Subject, DNS]}, headers: {withUnderscoresAction: Allow}, " +
		"clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}"))
	const forwarded = `200|> x-forwarded-client-cert: Hash=|Subject="CN=client"|DNS=client.example|!Cert=|!forged`
	for _, name := range []string{"a", "tenant"} {
		r.becomesBy(with(name, trusted), forwarded, "GET "+name+".example/", own...)
		r.becomesBy(with(name, untrusted), "error", "GET "+name+".example/")
	}

	r.apply(edgeWith(httpsListener, validatesClients("AllowInsecureFallback")))
	for _, name := range []string{"a", "tenant"} {
		line := "GET " + name + ".example/"
		r.becomesBy(with(name, tls.Certificate{}), "200", line)
		r.becomesBy(with(name, untrusted), "200", line)
		for want, clients := range map[string][]tls.Certificate{forwarded: {trusted},
			"200|!client-cert|!forged": {untrusted, {}}} {
			for _, c := range clients {
				client := with(name, c)
				for range 2 { // the second connection would resume the session of the first
					if got := r.sendBy(client, line, own...); !matches(got, want) {
						t.Errorf("%s: want %s, got\n%s", line, want, got)
					}
				}
			}
		}
	}
}

// dialEdge returns a connection on which some text has been sent.
func (r *rig) dialEdge(text string) net.Conn {
	r.t.Helper()
	conn, err := net.Dial("tcp", r.edgeAddress())
	r.must(err)
	r.t.Cleanup(func() { conn.Close() })
	_, err = io.WriteString(conn, text)
	r.must(errors.Join(err, conn.SetDeadline(time.Now().Add(patience))))
	return conn
}

// TestClientTimeouts: each ends the connection of a client that stalls, and lets a whole request pass.
func TestClientTimeouts(t *testing.T) {
	t.Parallel()
	const head = "POST / HTTP/1.1\r\nhost: a.example\r\n"
	r := start(t, route("a")+fleetWith("")+edgeWith(httpListener, ""))
	for _, c := range []struct{ field, sent, want, counter string }{
		{"idle", "", "", "downstream_cx_idle_timeout"},
		{"requestHeaders", head, "408", "downstream_rq_header_timeout"},
		{"request", head + "content-length: 9\r\n\r\n", "408", "downstream_rq_timeout"},
		{"streamIdle", head + "content-length: 9\r\n\r\n", "408", "downstream_rq_idle_timeout"},
	} {
		r.apply(fleetWith("clientTimeouts: {" + c.field + ": 100ms}"))
		r.becomes("200", "GET a.example/")
		wait := 100 * time.Millisecond
		r.until(c.field+" ends a connection", func() bool {
			conn := r.dialEdge(c.sent)
			defer conn.Close()
			wait *= 2 // the connection may have the old settings, so try again with more patience
			r.must(conn.SetDeadline(time.Now().Add(wait)))
			got, err := bufio.NewReader(conn).ReadString('\n') // Envoy closes only some seconds after its response
			return (err == nil || errors.Is(err, io.EOF)) && strings.Contains(got, c.want) &&
				!strings.HasSuffix(r.adminPage(fmt.Sprintf("/stats?filter=HTTP_%d.%s$", r.port, c.counter)), ": 0\n")
		})
	}
}

// TestOldConnectionsAreAskedToReconnect, in a response, so that no request fails.
func TestOldConnectionsAreAskedToReconnect(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+fleetWith("clientTimeouts: {maxConnectionAge: 100ms}")+edgeWith(httpListener, ""))
	r.until("a response has connection: close", func() bool {
		conn := r.dialEdge("")
		defer conn.Close()
		for in, first := bufio.NewReader(conn), true; ; first = false {
			_ = r.request("GET a.example/", "").Write(conn) // a failure shows below
			resp, err := http.ReadResponse(in, nil)
			if err != nil && first {
				return false // Envoy closes a connection that is old before its first request
			}
			r.must(err)
			_, err = io.Copy(io.Discard, resp.Body)
			r.must(errors.Join(err, resp.Body.Close()))
			if resp.StatusCode != http.StatusOK {
				t.Fatal(resp.Status)
			}
			if resp.Close {
				return true
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
}

// TestTCPKeepalive reads the kernel's timer of a connection that Envoy has accepted.
func TestTCPKeepalive(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+fleetWith("")+edgeWith(httpListener, ""))
	probesWithin := func(least, most time.Duration) func() bool {
		return func() bool {
			conn, err := net.Dial("tcp", r.edgeAddress())
			if err != nil {
				return false
			}
			defer conn.Close()
			table, err := os.ReadFile("/proc/net/tcp")
			r.must(err)
			_, row, _ := strings.Cut(string(table), fmt.Sprintf("0100007F:%04X 0100007F:%04X 01 00000000:00000000 02:",
				r.port, conn.LocalAddr().(*net.TCPAddr).Port))
			ticks, err := strconv.ParseInt(row[:min(8, len(row))], 16, 64)
			left := time.Duration(ticks) * 10 * time.Millisecond
			return err == nil && left > least && left <= most
		}
	}
	r.until("the first probe is due in 2 minutes", probesWithin(0, 2*time.Minute))
	r.apply(fleetWith("tcpKeepalive: {idleSeconds: 32767, intervalSeconds: 32767, probes: 127}"))
	r.until("the first probe is due in 9 hours", probesWithin(9*time.Hour, 10*time.Hour))
	r.becomes("200", "GET a.example/")
}

// TestBadListenerSettingsAreRefused by the schema, and by the compiler if an older schema has let them pass.
func TestBadListenerSettingsAreRefused(t *testing.T) {
	t.Parallel()
	for fields, field := range map[string]string{
		`tls: {minVersion: "1.4"}`:                               "minVersion",
		`tls: {minVersion: "1.3", maxVersion: "1.2"}`:            "minVersion",
		`tls: {minVersion: "1.0"}`:                               "cipherSuites",
		`tls: {minVersion: "1.3", cipherSuites: [AES128-SHA]}`:   "cipherSuites",
		`tls: {cipherSuites: [TLS_AES_128_GCM_SHA256]}`:          "cipherSuites",
		`tls: {ecdhCurves: [P-256, P-256]}`:                      "ecdhCurves",
		`tls: {maxVersion: "1.2"}, http3: {}`:                    "http3",
		`http3: {ports: [{port: 443, advertisedPort: 70000}]}`:   "advertisedPort",
		`forwardClientCertificate: {details: [Issuer]}`:          "details",
		`clientTimeouts: {idle: -1s}`:                            "idle",
		`tcpKeepalive: {probes: 128}`:                            "probes",
		`tcpKeepalive: {idleSeconds: 0, intervalSeconds: 32768}`: "intervalSeconds",
	} {
		file := manifest.Options{Namespace: "shop"}.Parse("test.yaml", []byte(fleetWith(fields)))
		if got := fmt.Sprintf("%+v", file.Problems); !strings.Contains(got, field) {
			t.Errorf("%s: the schema says %s", fields, got)
		}
		var spec v1alpha1.EnvoyFleetSpec
		if err := yaml.Unmarshal([]byte("{"+fields+"}"), &spec); err != nil {
			t.Fatal(err)
		}
		if err := spec.Validate(); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: Validate says %v", fields, err)
		}
	}
}

// TestListenerSettingsWaitForTheUpgrade, because replicas of the earlier release would ignore them.
func TestListenerSettingsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith(`http3: {}, tls: {minVersion: "1.3"}`)+edgeWith(httpListener, ""),
		options{compiler: func(c *translate.Config) { c.Level = format.Policies - 1 }})
	i, _ := r.state.Infrastructure(r.edgeKey())
	if got := r.edgeConditions(); i.Asked.Edge != nil ||
		!strings.Contains(got, "spec.http3, spec.tls of an EnvoyFleet cannot be used until the upgrade is finished") {
		t.Errorf("%+v\n%s", i.Asked.Edge, got)
	}
}
