package xds

import (
	"testing"
	"testing/synctest"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestSecretsAcked: a certificate that is replaced without a new index counts only once the proxy has accepted it.
func TestSecretsAcked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{})
		issue := func(version string) {
			s.Apply([]Update{{Fleet: fleetName, Index: 1,
				Resources: []resource.Resource{resourceOf(resource.Secret, "s", version, &tlsv3.Secret{Name: "s"})}}})
		}
		check := func(when string, want bool) {
			t.Helper()
			synctest.Wait()
			if got := s.Credentials(); len(got) != 1 || got[0].SecretsAcked != want {
				t.Errorf("%s: %+v, want %v", when, got, want)
			}
		}
		issue("1")
		p := openPipe(t, s)
		p.ask(resource.Secret, "s")
		p.ack(p.next())
		check("the first version is accepted", true)
		issue("2")
		check("the second is sent", false)
		p.nack(p.next(), "no")
		check("the second is rejected", false)
		issue("3")
		p.ack(p.next())
		check("the third is accepted", true)
	})
}
