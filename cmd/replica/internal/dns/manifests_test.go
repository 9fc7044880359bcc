// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

var gatewayKey = record.Key{Cluster: "prod-a", Namespace: "default", Kind: record.KindGateway, Name: "gw"}

func secretFor(t *testing.T, hostname string) string { return secretUntil(t, hostname, time.Now()) }

// secretUntil returns a Secret whose certificate has been valid since before any world began.
func secretUntil(t testing.TB, hostname string, until time.Time) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{DNSNames: []string{hostname}, NotBefore: time.Unix(0, 0), NotAfter: until}
	certificate, signing := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, encoding := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(signing, encoding); err != nil {
		t.Fatal(err)
	}
	text := func(kind string, der []byte) string {
		return base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return fmt.Sprintf(`
---
apiVersion: v1
kind: Secret
metadata: {name: tls, namespace: default}
type: kubernetes.io/tls
data: {tls.crt: %s, tls.key: %s}`, text("CERTIFICATE", certificate), text("PRIVATE KEY", private))
}

func TestAnAddressWaitsForItsCertificate(t *testing.T) {
	const https = "  - {name: https, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: tls}]}}"
	for name, manifests := range map[string]string{
		"Gateway": gatewayWith("true") + https + routeFor(www),
		"ListenerSet": gatewayWith("true") + `  allowedListeners: {namespaces: {from: Same}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: set, namespace: default}
spec:
  parentRef: {name: gw}
  listeners:
` + https + strings.Replace(routeFor(www), "{name: gw}", "{kind: ListenerSet, name: set}", 1),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, ipA)
			for _, secret := range []string{"", secretFor(t, "*.com")} {
				w.put("prod-a", manifests+secret)
				w.expect(www, "")
				w.expectCondition("prod-a", "False NoCertificate")
			}
			w.sites["prod-a"].lags = true
			w.put("prod-a", manifests+secretFor(t, "*.example.com"))
			w.expect(www, "")
			w.sites["prod-a"].lags = false
			w.expect(www, ipA)
		})
	}
}

func TestWhereHostnamesComeFrom(t *testing.T) {
	const named = "  - {name: named, protocol: HTTP, port: 81, hostname: " + www + "}"
	for name, c := range map[string]struct{ manifests, want string }{
		"a listener":             {named + replicatest.OneBackend, ipA},
		"a narrowed wildcard":    {named + routeFor("*.example.com"), ipA},
		"a listener alone":       {named, ""},
		"a route for every name": {replicatest.OneBackend, ""},
		"a route that is refused": {strings.Replace(routeFor(www), "rules: [{",
			"rules: [{matches: [{path: {type: RegularExpression, value: '/('}}], ", 1), ""},
		"a TLSRoute": {"  - {name: tls, protocol: TLS, port: 443, tls: {mode: Passthrough}}" +
			strings.Replace(routeFor(www), "HTTPRoute", "TLSRoute", 1), ipA},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, ipA)
			w.put("prod-a", gatewayWith("true")+c.manifests)
			w.expect(www, c.want)
		})
	}
	long := strings.Repeat("a", 64) + ".example.com"
	w := newWorld(t, ipA).everywhere(long)
	w.expect(long, "")
	w.expectCondition("prod-a", "False InvalidHostname")
}

func TestATypoInTheAnnotationDeletesNothing(t *testing.T) {
	w := newWorld(t, ipA).everywhere(www)
	w.put("prod-a", gatewayWith("yes"))
	w.everywhere(www, "new.example.com").expect(www, ipA)
	w.expect("new.example.com", "")
	w.expectCondition("prod-a", "False InvalidAnnotation")
	if s, _ := w.state.GatewayStatus(gatewayKey); !s.Valid || !meta.IsStatusConditionFalse(s.Conditions,
		record.ConditionDNS) {
		t.Errorf("%+v", s)
	}
	w.put("prod-a", gatewayWith("false"))
	w.run(deletionDelay)
	w.expect(www, "")
	w.expectCondition("prod-a", "")
}

func TestTheAnnotationWaitsForTheUpgrade(t *testing.T) {
	records := replicatest.Compile(t, translate.Config{Cluster: "prod-a", Level: format.Draining - 1}, gatewayWith("true"))
	var g record.Gateway
	if err := record.Unmarshal(records[gatewayKey].Payload, &g); err != nil || g.DNS ||
		!strings.Contains(fmt.Sprint(g.Problems), "upgrade finish") {
		t.Errorf("%+v: %v", g, err)
	}
}

func TestInvalidSettings(t *testing.T) {
	var s Settings
	for _, entry := range []string{"example.com", "example.com=", "=a", "*.example.com=a", "example.com=[", "a b=c",
		"example.com=a/", "example.com=a/b/c/d", "example.com=a/[/c", "example.com=a/Default"} {
		if s.SetDomains([]string{entry}) == nil {
			t.Errorf("accepted the domain %q", entry)
		}
	}
	for _, value := range []string{"60", "0s", "-1s", "1500ms", "25h"} {
		if s.SetTTL(value) == nil || s.SetWeights(value) == nil || s.SetProbes(value) == nil {
			t.Errorf("accepted %q", value)
		}
	}
}

func TestNameServerSettings(t *testing.T) {
	var s Settings
	for _, entries := range []string{"a:0", "a:b", "a b", "none,10.0.0.2", "udp://10.0.0.2"} {
		if s.SetNameServers(strings.Split(entries, ",")) == nil {
			t.Errorf("accepted %q", entries)
		}
	}
	err := s.SetNameServers([]string{"10.0.0.2", " ns.example.com:5353", "2001:db8::1", "[2001:db8::2]:54"})
	if got := fmt.Sprint(s.nameServers); err != nil ||
		got != "[10.0.0.2:53 ns.example.com:5353 [2001:db8::1]:53 [2001:db8::2]:54]" {
		t.Errorf("%s, %v", got, err)
	}
}
