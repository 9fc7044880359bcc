// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// TestATLSListenerSaysThatItValidatesNoClients: tls.frontend applies only to HTTPS.
func TestATLSListenerSaysThatItValidatesNoClients(t *testing.T) {
	t.Parallel()
	const (
		terminates = "{name: tls, port: $PORT, protocol: TLS, hostname: b.example, tls: {mode: Terminate, " +
			"certificateRefs: [{name: a}]}}"
		validation = `{validation: {caCertificateRefs: [{group: "", kind: ConfigMap, name: a}]}}`
		notice     = "SettingsLimited=True|asks for no client certificate|!ClientsNotValidated"
		nothing    = "!SettingsLimited|!ClientsNotValidated"
	)
	gateway := func(listeners, fallback, port, entry string) string {
		return strings.Replace(edgeWith(listeners, fmt.Sprintf(
			"tls: {frontend: {default: %s, perPort: [{port: %s, tls: %s}]}}", fallback, port, entry)),
			"from: Same", "from: None", 1)
	}
	_, secret := selfSigned(t, "a")
	r := start(t, secret+fleetWith("")+streamRoute("TLSRoute", "b", "hostnames: [b.example],", "web")+
		gateway(terminates, "{}", "$PORT", validation))
	anonymous := &http.Transport{TLSClientConfig: clientOf("b"), DisableKeepAlives: true}
	r.becomesBy(anonymous, "200", "GET b.example/")
	r.mentions(r.edgeConditions(), "PartiallyInvalid=True ClientsNotValidated|!Accepted=False|!Programmed=False")

	for _, c := range []struct{ gateway, want string }{
		{gateway(terminates+", "+httpsListener, "{}", "$PORT", validation), notice},
		{gateway(terminates, validation, "1", "{}"), notice},
		{gateway(terminates, validation, "$PORT", "{}"), nothing},
		{gateway(httpsListener, "{}", "$PORT", validation), nothing},
		{gateway(httpsListener, "{}", "1", validation), "SettingsLimited=True|no effect on port 1,"},
		{gateway(httpListener, "{}", "$PORT", validation), "SettingsLimited=True|has no HTTPS listener"},
	} {
		r.apply(c.gateway)
		r.mentions(r.edgeConditions(), c.want)
	}
}

// TestConnectionAgeBoundsTheUseOfARemovedCA: without that setting, an open connection outlives its CA.
func TestConnectionAgeBoundsTheUseOfARemovedCA(t *testing.T) {
	t.Parallel()
	for fleet, want := range map[string]string{"": "200", "clientTimeouts: {maxConnectionAge: 1s}": "error"} {
		_, secret := selfSigned(t, "a")
		certificate, authority := selfSigned(t, "client")
		_, another := selfSigned(t, "client")
		client := func(h2, once bool) http.RoundTripper {
			config := clientOf("a")
			config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				return &certificate, nil
			}
			return &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: h2, DisableKeepAlives: once}
		}
		r := start(t, secret+authority+route("a")+fleetWith(fleet)+
			edgeWith(httpsListener, validatesClients("AllowValidOnly")))
		open := map[string]http.RoundTripper{"HTTP/1.1": client(false, false), "HTTP/2.0": client(true, false)}
		for protocol, c := range open {
			r.becomesBy(c, "200|proto: "+protocol, "GET a.example/")
		}
		r.apply(another)
		r.becomesBy(client(false, true), "error", "GET a.example/")
		for _, c := range open {
			r.becomesBy(c, want, "GET a.example/")
		}
	}
}
