package assemble

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// withHTTP3Tenants returns a State whose Gateway has HTTP/3, an HTTPS listener of its own, and tenants.
func withHTTP3Tenants(t *testing.T, tenants int) (*world, *State) {
	w := newWorld(t)
	k, secret := gatewayKey("infra", "gw"), secretKey("infra", "cert")
	gateway := gatewayRecord(k, "one", httpsListener("https", "example.com", 443, secret))
	gateway.Level = format.Newest
	gateway.AllowedListeners = &record.Allowed{From: "All"}
	gateway.Infrastructure = &record.Infrastructure{Edge: &record.Edge{HTTP3: &record.HTTP3{}}}
	w.put(classKey("one"), class("one", ours))
	w.put(secret, secretOK(secret))
	w.put(k, gateway, secret)
	for i := range tenants {
		w.tenant(i)
	}
	s := w.state()
	s.Apply(w.all())
	return w, s
}

func quicListener(s *State) resource.Resource {
	g := s.fleets[gatewayKey("infra", "gw")].gateway
	return g.made[resourceKey{resource.Listener, portName(g.fleet, 443) + udpSuffix}]
}

// TestTenantWithHTTP3CostsTheSameAmongMany counts allocations.
func TestTenantWithHTTP3CostsTheSameAmongMany(t *testing.T) {
	cost := func(n int) float64 {
		w, s := withHTTP3Tenants(t, n)
		add := w.tenant(n)
		var remove []Change
		for _, c := range add {
			remove = append(remove, Change{Key: c.Key})
		}
		return testing.AllocsPerRun(3, func() { s.Apply(add); s.Apply(remove) })
	}
	if few, many := cost(19), cost(190); many > 1.5*few {
		t.Errorf("%.0f allocations among 19 tenants, %.0f among 190", few, many)
	}
}

// TestTooManyTenantsLoseHTTP3, and the Gateway's own listener keeps it.
func TestTooManyTenantsLoseHTTP3(t *testing.T) {
	w, s := withHTTP3Tenants(t, http3UpTo-1)
	check := func(chains int, reason string) {
		t.Helper()
		g := s.fleets[gatewayKey("infra", "gw")].gateway
		l := g.sets[0].listeners[0]
		got := meta.FindStatusCondition(listenerConditions(l, 1), record.ConditionHTTP3)
		advertised := bytes.Contains(slices.Concat(l.configs[0].resource.Bytes...), []byte("alt-svc"))
		if r := quicListener(s); r.Chains != chains || got.Reason != reason || advertised != (reason == "Offered") {
			t.Errorf("%d chains, advertised: %t, %+v", r.Chains, advertised, got)
		}
		t.Logf("%d chains have %d bytes", chains, len(slices.Concat(quicListener(s).Bytes...)))
	}
	check(http3UpTo, "Offered")
	s.Apply(w.tenant(http3UpTo))
	check(http3UpTo+1, "TooManyListeners") // the chains stay for open connections
	s.Apply([]Change{w.remove(setKey("t7", "web"))})
	check(http3UpTo, "Offered")
}

// TestTenantCannotTakeThePortOfHTTP3 with a UDP listener.
func TestTenantCannotTakeThePortOfHTTP3(t *testing.T) {
	w, s := withHTTP3Tenants(t, 0)
	k := gatewayKey("infra", "gw")
	s.Apply([]Change{w.put(setKey("a", "udp"), record.ListenerSet{Parent: parentOf(k),
		Listeners: []record.Listener{{Name: "udp", Port: 443, Protocol: protocolUDP}}})})
	i, _ := s.Infrastructure(k)
	blocked := s.fleets[k].gateway.sets[0].listeners[0].blocked
	if !strings.Contains(blocked, "for HTTP/3") || quicListener(s).Chains != 1 || len(i.Closed) > 0 ||
		!slices.Equal(i.Ports, []Port{{443, false}, {443, true}}) {
		t.Errorf("%q, %d chains, %+v", blocked, quicListener(s).Chains, i)
	}
}

// TestFirstListenerOfACertificateAdvertisesHTTP3 follows changes of certificates and of tenants.
func TestFirstListenerOfACertificateAdvertisesHTTP3(t *testing.T) {
	w, s := withHTTP3Tenants(t, 3)
	certify := func(tenant, host string) Change {
		secret := secretOK(secretKey(tenant, "tls"))
		secret.Hosts = []string{host}
		return w.put(secretKey(tenant, "tls"), secret)
	}
	check := func(want string, changes ...Change) {
		t.Helper()
		s.Apply(changes)
		var got []string
		for _, set := range s.fleets[gatewayKey("infra", "gw")].gateway.sets {
			l := set.listeners[0]
			c := meta.FindStatusCondition(listenerConditions(l, 1), record.ConditionHTTP3)
			advertised := bytes.Contains(slices.Concat(l.configs[0].resource.Bytes...), []byte("alt-svc"))
			if c.Status != "True" || advertised != (c.Reason == "Offered") {
				t.Errorf("%s: advertised: %t, %+v", l.id, advertised, c)
			}
			got = append(got, c.Reason)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	check("Offered Offered Offered", certify("t0", "t1.example.com"), certify("t1", "t1.example.com"))
	check("Offered Offered NotAdvertised", certify("t1", "*.example.com"), certify("t2", "*.example.com"))
	check("Offered NotAdvertised NotAdvertised", certify("t0", "*.example.com"))
	check("Offered NotAdvertised", w.remove(setKey("t0", "web")))
}

func TestPortsAreConflictedWithoutAValidListener(t *testing.T) {
	w, s := withHTTP3Tenants(t, 0)
	k, secret := gatewayKey("infra", "gw"), secretKey("infra", "cert")
	s.Apply([]Change{w.put(setKey("infra", "more"), record.ListenerSet{Parent: parentOf(k), Listeners: []record.Listener{
		{Name: "http", Port: 81, Protocol: protocolHTTP}, {Name: "tcp", Port: 81, Protocol: protocolTCP},
		httpsListener("loses", "example.com", 443, secret),
		httpsListener("one", "a.example", 8443, secret), httpsListener("same", "a.example", 8443, secret),
		httpsListener("two", "a.example", 9443, secret), httpsListener("equal", "a.example", 9443, secret),
		httpsListener("waits", "b.example", 9443, secretKey("infra", "missing")),
	}}, secret)})
	i, _ := s.Infrastructure(k)
	if !slices.Equal(i.Conflicted, []Port{{81, false}, {8443, false}, {8443, true}}) ||
		!slices.Contains(i.Closed, Port{9443, false}) {
		t.Errorf("%+v", i)
	}
}
