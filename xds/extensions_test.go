package xds

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// openCurrent opens the stream of a proxy that has the current bootstrap.
func openCurrent(t testing.TB, s *Server) *peerOf {
	p := &peerOf{t, newPipe()}
	p.ctx = metadata.NewIncomingContext(p.ctx, metadata.Pairs(DirectoryHeader, "true"))
	ours(s)(p.pipe)
	t.Cleanup(func() { p.cancel(); <-p.ended })
	return p
}

func tenantName(n int) string { return fmt.Sprint("t", n) }

func unpackListener(r resource.Resource) *listenerv3.Listener {
	var l listenerv3.Listener
	if err := proto.Unmarshal(r.Bytes[0], &l); err != nil {
		panic(err)
	}
	return &l
}

// extensionOf returns the connection manager of a tenant, whose routes have the same name.
func extensionOf(name string) resource.Resource {
	hcm := unpackListener(listenerOf(name, "1", name, 0)).FilterChains[0].Filters[0].GetTypedConfig()
	return resourceOf(resource.Extension, name, "1", &corev3.TypedExtensionConfig{Name: name, TypedConfig: hcm})
}

// tenantsListener returns the listener "l" with a chain for each tenant. Clients of tenant n have the address
// 127.0.0.n.
func tenantsListener(port uint32, inlined bool, tenants ...int) resource.Resource {
	l := &listenerv3.Listener{Name: "l", Address: address("127.0.0.1", port)}
	for _, n := range tenants {
		filter := unpackListener(listenerOf(tenantName(n), "1", tenantName(n), 0)).FilterChains[0].Filters[0]
		filter.Name = connectionManagerFilterName
		if !inlined {
			filter = &listenerv3.Filter{Name: tenantName(n), ConfigType: &listenerv3.Filter_ConfigDiscovery{
				ConfigDiscovery: &corev3.ExtensionConfigSource{ConfigSource: adsSource,
					TypeUrls: []string{filter.GetTypedConfig().TypeUrl}}}}
		}
		l.FilterChains = append(l.FilterChains, &listenerv3.FilterChain{Name: tenantName(n),
			Filters: []*listenerv3.Filter{filter},
			FilterChainMatch: &listenerv3.FilterChainMatch{SourcePrefixRanges: []*corev3.CidrRange{
				{AddressPrefix: fmt.Sprint("127.0.0.", n), PrefixLen: wrapperspb.UInt32(32)}}}})
	}
	return resourceOf(resource.Listener, "l", fmt.Sprint(inlined, tenants), l)
}

// settle waits until the only proxy of a server has been reported as it is, and returns the report. It needs the clock
// of synctest.
func settle(s *Server) Report {
	time.Sleep(2 * reportEvery)
	synctest.Wait()
	return s.Proxies()[0]
}

// TestExtensionsAreNeverRemoved: neither one that is deleted, nor one that never existed, nor one from another replica.
func TestExtensionsAreNeverRemoved(t *testing.T) {
	s := plainServer(Config{Gate: true})
	put(s, 1, extensionOf("a"), extensionOf("b"))
	put(s, 2, gone(resource.Extension, "b"))
	p := openCurrent(t, s)
	p.toServer <- reconnect(resource.Extension, map[string]string{"elsewhere": "1"}, "a", "b", "never", "elsewhere")
	p.expect(resource.Extension, "a")
	put(s, 3, gone(resource.Extension, "a"))
	p.silent()
	p.ask(resource.Extension, "a")
	p.silent()
	put(s, 4, extensionOf("b"), extensionOf("never"))
	p.expect(resource.Extension, "b")
	p.expect(resource.Extension, "never")
}

// TestWatermarkAwaitsWhatAListenerNames: the client ACKs each resource before it requests what that names.
func TestWatermarkAwaitsWhatAListenerNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true, GateTimeout: time.Hour})
		put(s, 1)
		p := openCurrent(t, s)
		p.ask(resource.Listener)
		p.expect(resource.Listener)
		acked := func(want uint64) {
			t.Helper()
			if r := settle(s); r.Acked != want {
				t.Fatalf("reported %+v, want index %d", r, want)
			}
		}
		acked(1)
		put(s, 2, tenantsListener(80, false, 1), extensionOf("t1"), routeOf("t1", "1"),
			resource.Resource{Type: resource.Secret, Name: "t1", Version: "1", Bytes: [][]byte{{}}})
		p.expect(resource.Listener, "l")
		acked(1)
		p.ask(resource.Secret, "t1")
		secret := p.next()
		for _, typ := range []resource.Type{resource.Extension, resource.Route} {
			p.ask(typ, "t1")
			p.expect(typ, "t1")
			acked(1)
		}
		p.ack(secret)
		acked(2)
	})
}

func TestRejectedExtensionIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true})
		put(s, 1, extensionOf("bad"), extensionOf("good"))
		p := openCurrent(t, s)
		p.ask(resource.Extension, "bad", "good")
		p.nack(p.next(), "no")
		p.expect(resource.Extension, "good")
		if r := settle(s).Rejected; len(r) != 1 || r[0].Name != "bad" || r[0].Parts["bad"] != "1" ||
			r[0].Type != resource.URLs[resource.Extension] {
			t.Fatalf("rejected %+v", r)
		}
		put(s, 2, gone(resource.Extension, "bad"))
		if r := settle(s).Rejected; len(r) != 0 {
			t.Fatalf("after its deletion: %+v", r)
		}
	})
}

// TestAProxyKeepsItsExtensionsInlined: also if it has the current bootstrap, but its listeners are from an earlier
// replica.
func TestAProxyKeepsItsExtensionsInlined(t *testing.T) {
	directory := resource.DirectoryName("l")
	for name, c := range map[string]struct {
		current, inlined bool
		held             map[string]string
	}{
		"earlier bootstrap":    {false, true, nil},
		"starting":             {true, false, nil},
		"reconnected":          {true, false, map[string]string{"l": ecdsVersionPrefix + "0"}},
		"from earlier replica": {true, true, map[string]string{"l": "0"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := plainServer(Config{Gate: true, GateTimeout: time.Hour})
				put(s, 1, tenantsListener(80, false, 1), extensionOf("t1"), listenerOf(directory, "1", directory, 0),
					routeOf(directory, "1"))
				open, want := openPipe, []string{"l"}
				if c.current {
					open, want = openCurrent, []string{"l", directory}
				}
				p := open(t, s)
				p.toServer <- reconnect(resource.Listener, c.held)
				got := p.expect(resource.Listener, want...).Resources[0]
				if !slices.Equal(got.Resource.Value, tenantsListener(80, c.inlined, 1).Bytes[0]) ||
					strings.HasPrefix(got.Version, ecdsVersionPrefix) == c.inlined {
					t.Errorf("got %v", got)
				}
				if r := settle(s); (r.Acked == 1) == c.current { // only the others have nothing to request
					t.Errorf("reported %+v", r)
				}
			})
		})
	}
}

// TestRequestsOfManyTenantsAreAnsweredTogether: Envoy sends one request for each name, and is slow to answer.
func TestRequestsOfManyTenantsAreAnsweredTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tenants = 1000
		s := plainServer(Config{Gate: true})
		p := openCurrent(t, s)
		for n := range tenants {
			put(s, 1, routeOf(tenantName(n), "1"))
			p.ask(resource.Route, tenantName(n))
			synctest.Wait()
		}
		for got := 0; got < tenants; {
			r := p.next()
			got += len(r.Resources)
			p.ack(r)
		}
		if n := s.Stats().Responses; n > maxAnswers+1 {
			t.Errorf("%d responses", n)
		}
	})
}

// TestWatermarkAwaitsTheLastOfManyExtensions: they are sent a few at a time.
func TestWatermarkAwaitsTheLastOfManyExtensions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := plainServer(Config{Gate: true})
		var names []string
		for n := range 3*maxAnswers + 1 {
			names = append(names, tenantName(n))
			put(s, 1, extensionOf(tenantName(n)))
		}
		p := openCurrent(t, s)
		p.ask(resource.Extension, names...)
		p.ask(resource.Listener)
		for range len(names) + 1 {
			if r := settle(s); r.Acked != 0 || len(p.toClient) > 2*maxAnswers {
				t.Fatalf("%d responses are in flight, and the report is %+v", len(p.toClient), r)
			}
			p.ack(p.next())
		}
		if r := settle(s); r.Acked != 1 {
			t.Errorf("reported %+v", r)
		}
	})
}

// TestReconnectWithManyTenants: the proxy has the most tenants that a Gateway may have by default, with long names,
// and as many more that still drain.
func TestReconnectWithManyTenants(t *testing.T) {
	s := plainServer(Config{Gate: true})
	var all []resource.Resource
	var names []string
	versions := map[string]string{}
	for n := range 2 * 12_000 {
		name := fmt.Sprintf("%0250d", n)
		names, versions[name] = append(names, name), "0123456789abcdef"
		if n%2 == 0 {
			all = append(all, resource.Resource{Type: resource.Extension, Name: name, Version: versions[name],
				Bytes: [][]byte{{}}})
		}
	}
	put(s, 1, all...)
	request := reconnect(resource.Extension, versions, names...)
	if size := proto.Size(request); size > maxRequest {
		t.Errorf("a request of %d bytes would be refused", size)
	}
	p := openCurrent(t, s)
	p.toServer <- request
	p.silent()
}

// TestNamesInUsesDoNotKeepAFleetSparse: Uses also names secrets and missing clusters, which keep their ids.
func TestNamesInUsesDoNotKeepAFleetSparse(t *testing.T) {
	s := plainServer(Config{Gate: true})
	route := routeOf("rc", "1")
	for n := range 2 * maxDead {
		route.Uses = append(route.Uses, tenantName(n))
	}
	put(s, 1, route)
	before := s.fleet(fleetName)
	put(s, 2, endpointsOf("a", "1", 80))
	if s.fleet(fleetName) != before {
		t.Error("the fleet is renumbered for each change")
	}
}
