package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/xds"
)

// rebinding resolves every name to addresses that an attacker would want proxies to reach, and to one harmless address.
func rebinding(_ context.Context, network, host string) ([]netip.Addr, error) {
	switch {
	case strings.HasPrefix(host, "gone"):
		return nil, &net.DNSError{IsNotFound: true}
	case strings.HasPrefix(host, "broken"):
		return nil, errors.New("no server answers")
	case network == "ip6":
		return []netip.Addr{netip.MustParseAddr("::1"), netip.MustParseAddr("fd00:ec2::254"),
			netip.MustParseAddr("2001:db8::1")}, nil
	}
	return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("169.254.169.254"),
		netip.MustParseAddr("192.0.2.1")}, nil
}

func TestNamesOfBackendsLeadToNoReservedAddress(t *testing.T) {
	s := &nameServer{lookup: rebinding, log: slog.New(slog.DiscardHandler)}
	for _, c := range []struct {
		host string
		kind dnsmessage.Type
		want string
		code dnsmessage.RCode
	}{
		{"evil.example.", dnsmessage.TypeA, "192.0.2.1", dnsmessage.RCodeSuccess},
		{"evil.example.", dnsmessage.TypeAAAA, "2001:db8::1", dnsmessage.RCodeSuccess},
		{"evil.example.", dnsmessage.TypeTXT, "", dnsmessage.RCodeSuccess},
		{"gone.example.", dnsmessage.TypeA, "", dnsmessage.RCodeSuccess},
		{"broken.example.", dnsmessage.TypeA, "", dnsmessage.RCodeServerFailure},
	} {
		question := dnsmessage.Message{Header: dnsmessage.Header{ID: 7},
			Questions: []dnsmessage.Question{{Name: dnsmessage.MustNewName(c.host), Type: c.kind,
				Class: dnsmessage.ClassINET}}}
		packed, err := question.Pack()
		if err != nil {
			t.Fatal(err)
		}
		answer, err := s.answer(packed)
		if err != nil {
			t.Fatal(err)
		}
		var m dnsmessage.Message
		if err := m.Unpack(answer); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, a := range m.Answers {
			switch b := a.Body.(type) {
			case *dnsmessage.AResource:
				got = append(got, netip.AddrFrom4(b.A).String())
			case *dnsmessage.AAAAResource:
				got = append(got, netip.AddrFrom16(b.AAAA).String())
			}
		}
		if strings.Join(got, " ") != c.want || m.RCode != c.code || m.ID != 7 {
			t.Errorf("%s %v: %v %v", c.host, c.kind, got, m.RCode)
		}
	}
	if _, err := s.answer([]byte("no question")); err == nil {
		t.Error("junk is answered")
	}
}

// TestRealEnvoyAsksOurNameServer: with the bootstrap of a pod, Envoy resolves the names of backends and of the access
// log collector only through nameServer.
func TestRealEnvoyAsksOurNameServer(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go (&nameServer{lookup: rebinding, log: slog.New(slog.DiscardHandler)}).serve(conn)
	dir, err := os.MkdirTemp("", "dns-") // t.TempDir is too long for a unix socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	socket := filepath.Join(dir, "admin")
	b, err := xds.Bootstrap(xds.BootstrapConfig{ProxyID: "n", FleetCluster: "c", XDSAddresses: []string{"127.0.0.1:1"},
		AdminPath: socket, NameServer: conn.LocalAddr().(*net.UDPAddr).Port,
		Collector: "evil.example.:4317", CollectorCluster: "collector"})
	if err != nil {
		t.Fatal(err)
	}
	var config map[string]any
	if err := json.Unmarshal(b, &config); err != nil {
		t.Fatal(err)
	}
	static := config["static_resources"].(map[string]any)
	static["clusters"] = append(static["clusters"].([]any), json.RawMessage(`{"name": "backend", "type": "STRICT_DNS", "connect_timeout": "1s", "dns_lookup_family": "V4_PREFERRED",
		"load_assignment": {"cluster_name": "backend", "endpoints": [{"lb_endpoints": [{"endpoint": {"address": {"socket_address": {"address": "evil.example.", "port_value": 80}}}}]}]}}`))
	if b, err = json.Marshal(config); err != nil {
		t.Fatal(err)
	}
	realenvoy.Start(t, string(b), "")
	clusters := ""
	for deadline := time.Now().Add(2 * time.Minute); !strings.Contains(clusters, "backend::192.0.2.1:80::") ||
		!strings.Contains(clusters, "collector::192.0.2.1:4317::"); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("the name is not resolved:\n%s", clusters)
		}
		res, err := adminClient(socket).Get("http://admin/clusters")
		if err != nil {
			continue
		}
		text, _ := io.ReadAll(res.Body)
		_ = res.Body.Close()
		clusters = string(text)
	}
	for _, never := range []string{"backend::127.", "backend::169.254.", "collector::127.", "collector::169.254."} {
		if strings.Contains(clusters, never) {
			t.Errorf("Envoy would send to %s:\n%s", never, clusters)
		}
	}
}
