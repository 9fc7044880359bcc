package survey

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// certificate returns the Secret tls, which is valid for a host between two days that count from today.
func certificate(t *testing.T, host string, from, until int) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{host},
		NotBefore: time.Now().AddDate(0, 0, from), NotAfter: time.Now().AddDate(0, 0, until)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("\n---\n{apiVersion: v1, kind: Secret, type: kubernetes.io/tls, "+
		"metadata: {name: tls, namespace: default}, stringData: {tls.crt: %q, tls.key: %q}}\n",
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}

func TestStatusAndOverviewShowFailuresAlike(t *testing.T) {
	const v1 = "gateway.networking.k8s.io/v1"
	const https = "{name: tls, protocol: HTTPS, port: %d, hostname: %q, tls: {certificateRefs: [{name: tls}]}}"
	gateway := func(class, host string) string {
		return object(v1, "Gateway", "secure", "gatewayClassName: "+class+
			", allowedListeners: {namespaces: {from: Same}}, listeners: ["+fmt.Sprintf(https, 443, host)+"]")
	}
	set := func(host string) string {
		return object(v1, "ListenerSet", "tenant",
			"parentRef: {name: secure}, listeners: ["+fmt.Sprintf(https, 8443, host)+"]")
	}
	ours, valid := gateway("envoy", "a.shop.example"), certificate(t, "*.shop.example", -1, 30)
	foreign := "\n---\n{apiVersion: " + v1 + ", kind: GatewayClass, metadata: {name: other}, " +
		"spec: {controllerName: example.com/other}}\n"
	w := newWorld(t)
	for _, c := range []struct{ manifests, want string }{
		{ours + valid, ""},
		{ours + certificate(t, "*.shop.example", -9, -1), "Secret tls CertificateExpired"},
		{ours + set("b.shop.example") + certificate(t, "*.shop.example", -9, -1), "Secret tls CertificateExpired"},
		{ours + certificate(t, "*.shop.example", 1, 9), "Secret tls CertificateNotYetValid"},
		{ours + certificate(t, "b.shop.example", -1, 9), "Gateway secure HostnameNotCovered"},
		{ours + set("x.b.shop.example") + valid, "ListenerSet tenant HostnameNotCovered"},
		{gateway("envoy", "*.shop.example") + certificate(t, "B.Shop.example", -1, 9), ""},
		{gateway("envyo", "a.shop.example") + valid, "Gateway secure ClassNotFound"},
		{gateway("other", "a.shop.example") + foreign + certificate(t, "b.example", -9, -1), ""},
		{gateway("other", "a.shop.example"), "Gateway secure ClassNotFound"},
		{"", ""},
		{strings.Replace(web, "[10.0.0.1]", "[10.0.0.1], conditions: {ready: false}", 1), "Service web NoEndpoints"},
	} {
		w.put("a", c.manifests)
		v := api.View{Leader: "one"}
		v.Failures, v.MoreFailures = w.Failures()
		status := api.Summarize(v)
		if c.want == "" {
			if w.expect("without a mistake"); !status.Healthy {
				t.Errorf("status finds %q", status.Findings)
			}
			continue
		}
		w.expect(c.want, "Error "+c.want)
		if all := w.overview().Findings; len(all) != 1 || len(status.Findings) != 1 ||
			!strings.HasSuffix(status.Findings[0], all[0].Reason+": "+all[0].Message) {
			t.Errorf("%s: status finds %q, and the overview %v", c.want, status.Findings, all)
		}
	}
}

// BenchmarkFailures measures what each call of status adds with 10,000 tenants, whose certificates have been examined.
func BenchmarkFailures(b *testing.B) {
	state := assemble.New(assemble.Config{})
	s := &Survey{Source: Source{State: func() *assemble.State { return state }}}
	s.examineBatch()
	for i := range 10000 {
		k := record.Key{Namespace: fmt.Sprint("tenant-", i), Kind: record.KindListenerSet}
		s.listening[k] = listening{certificates: []problems.Certificate{{Secret: k, Until: time.Now().Add(time.Hour)}}}
	}
	for b.Loop() {
		s.Failures()
	}
}
