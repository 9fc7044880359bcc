package schema

import (
	"fmt"
	"path"
	"slices"
	"testing"
	"time"

	bootstrapv3 "github.com/envoyproxy/go-control-plane/envoy/config/bootstrap/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// fleet contains the resources for the proxies of one Gateway, and the world from which they were compiled.
type fleet struct {
	world     *world
	name      string
	resources []resource.Resource
}

// TestMeasureRealEnvoy: the real Envoy accepts the resources of any Gateways, routes and backends that an API server
// would store. The test puts the listeners, routes, clusters, endpoints, certificates and CAs of many Gateways into one
// bootstrap. If Envoy rejects it, a binary search finds the culprit.
func TestMeasureRealEnvoy(t *testing.T) {
	want, batch := amount(20, 200, 2000), 50
	channels := []channel{must(t, standard), must(t, experimental)}
	all := must(t, seeds)
	accepted, kinds := 0, map[resource.Type]int{}
	var pending []fleet
	for i := uint64(1); accepted < want; i++ {
		pending = append(pending, randomFleets(t, generatorOf(4, i), channels[i%2], all)...)
		if len(pending) < min(batch, want) {
			continue
		}
		if culprit, err := accept(t, pending); err != nil {
			t.Fatalf("Envoy rejects Gateway %s: %v\nin the world:\n%s", culprit.name, err, culprit.world.dump())
		}
		accepted += len(pending)
		count(kinds, pending)
		pending = nil
		if full {
			t.Logf("%d of %d Gateways", accepted, want)
		}
	}
	t.Logf("| %-34s | %d Gateways: %d listeners, %d route configurations, %d clusters, %d endpoint sets, %d "+
		"secrets; 0 rejected |", "random Gateways in the real Envoy", accepted,
		kinds[resource.Listener], kinds[resource.Route], kinds[resource.Cluster],
		kinds[resource.Endpoints], kinds[resource.Secret])
	for _, r := range []resource.Type{resource.Listener, resource.Route, resource.Cluster,
		resource.Endpoints, resource.Secret} {
		if kinds[r] < accepted/8 {
			t.Errorf("only %d resources of type %d: too little comes through to Envoy", kinds[r], r)
		}
	}
}

func count(into map[resource.Type]int, fleets []fleet) {
	for _, f := range fleets {
		for _, r := range f.resources {
			into[r.Type]++
		}
	}
}

// randomFleets fills a world with random objects, and returns its Gateways that have listeners.
func randomFleets(t *testing.T, g generator, c channel, all map[string][]map[string]any) []fleet {
	t.Helper()
	w := newWorld()
	events := furnish()
	for range 100 {
		events = append(events, g.next(c, all, tallies{}))
	}
	if _, err := w.apply(events...); err != nil {
		t.Fatalf("%v\nin the world:\n%s", err, w.dump())
	}
	var out []fleet
	for _, name := range w.state.Fleets() {
		resources := w.state.Resources(name)
		if slices.ContainsFunc(resources, func(r resource.Resource) bool { return r.Type == resource.Listener }) {
			out = append(out, fleet{w, name, resources})
		}
	}
	return out
}

// accept validates fleets with Envoy. If Envoy rejects them, accept returns one that it rejects.
func accept(t *testing.T, fleets []fleet) (culprit fleet, err error) {
	t.Helper()
	// Use the limit in the bootstrap of Fleetgate's proxies.
	limit, err := structpb.NewStruct(map[string]any{"re2.max_program_size.error_level": xds.RE2Program})
	if err != nil {
		return fleet{}, err
	}
	b := &bootstrapv3.Bootstrap{Node: &corev3.Node{Id: "n", Cluster: "c"},
		StaticResources: &bootstrapv3.Bootstrap_StaticResources{},
		LayeredRuntime: &bootstrapv3.LayeredRuntime{Layers: []*bootstrapv3.RuntimeLayer{{Name: "fleetgate",
			LayerSpecifier: &bootstrapv3.RuntimeLayer_StaticLayer{StaticLayer: limit}}}}}
	b.BootstrapExtensions = []*corev3.TypedExtensionConfig{{Name: "envoy.bootstrap.internal_listener",
		TypedConfig: &anypb.Any{
			TypeUrl: "type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener"}}}
	// Fleets that send their access log to a collector have this cluster in their bootstrap.
	b.StaticResources.Clusters = []*clusterv3.Cluster{{Name: envoy.CollectorCluster,
		ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}}}
	for i, f := range fleets {
		if err := f.addTo(b.StaticResources, fmt.Sprintf("%d/", i)); err != nil {
			return f, err
		}
	}
	if err = run(t, b); err == nil {
		return fleet{}, nil
	}
	if len(fleets) == 1 {
		return fleets[0], err
	}
	half := len(fleets) / 2
	for _, part := range [][]fleet{fleets[:half], fleets[half:]} {
		if culprit, err := accept(t, part); err != nil {
			return culprit, err
		}
	}
	return fleets[0], fmt.Errorf("it takes each half of these Gateways and not all: %w", err)
}

func run(t *testing.T, b *bootstrapv3.Bootstrap) error {
	t.Helper()
	data, err := proto.Marshal(b)
	if err != nil {
		return err
	}
	return realenvoy.Validate(t, "bootstrap.pb", data)
}

// addTo adds a fleet to a bootstrap, with a prefix that makes its names unique. It inlines everything that Envoy would
// fetch over xDS.
func (f fleet) addTo(to *bootstrapv3.Bootstrap_StaticResources, prefix string) error {
	in := inliner{prefix: prefix, configs: map[string]*routev3.RouteConfiguration{},
		endpoints: map[string]*endpointv3.ClusterLoadAssignment{}, extensions: map[string]*anypb.Any{}}
	var messages []proto.Message
	for _, r := range f.resources {
		m, err := open(r)
		if r.Issue != resource.None {
			m, err = issue(r)
		}
		if err != nil {
			return err
		}
		switch m := m.(type) {
		case *routev3.RouteConfiguration:
			m.ValidateClusters = wrapperspb.Bool(false)
			in.configs[r.Name] = m
		case *endpointv3.ClusterLoadAssignment:
			in.endpoints[r.Name] = m
		case *corev3.TypedExtensionConfig:
			in.extensions[r.Name] = m.TypedConfig
		case *tlsv3.Secret:
			m.Name = prefix + m.Name
			to.Secrets = append(to.Secrets, m)
		default:
			messages = append(messages, m)
		}
	}
	for _, m := range messages {
		if err := in.rewrite(m.ProtoReflect()); err != nil {
			return err
		}
		switch m := m.(type) {
		case *clusterv3.Cluster:
			to.Clusters = append(to.Clusters, in.cluster(m))
		case *listenerv3.Listener:
			m.Name = prefix + m.Name
			if at := m.Address.GetSocketAddress(); at != nil { // the port is never bound
				at.PortSpecifier = &corev3.SocketAddress_PortValue{PortValue: uint32(10000 + len(to.Listeners))}
			}
			to.Listeners = append(to.Listeners, m)
		}
	}
	return nil
}

// issue returns a secret that replicas make themselves.
func issue(r resource.Resource) (proto.Message, error) {
	authority, err := pki.NewTraffic([]byte("a secret"))
	if err != nil {
		return nil, err
	}
	if r.Issue == resource.Authority {
		return envoy.TrustSecret(r.Name, authority.Root(), false), nil
	}
	chain, key, err := authority.Issue(record.FleetID(path.Dir(r.Name)), time.Now().Add(time.Hour))
	return envoy.TLSSecret(r.Name, chain, key), err
}

// inliner replaces references in a message by the resources to which they refer.
type inliner struct {
	prefix     string
	configs    map[string]*routev3.RouteConfiguration
	endpoints  map[string]*endpointv3.ClusterLoadAssignment
	extensions map[string]*anypb.Any
}

func (in *inliner) cluster(c *clusterv3.Cluster) *clusterv3.Cluster {
	if c.GetType() == clusterv3.Cluster_EDS {
		name := c.GetEdsClusterConfig().GetServiceName()
		if name == "" {
			name = c.Name
		}
		c.ClusterDiscoveryType, c.EdsClusterConfig = &clusterv3.Cluster_Type{Type: clusterv3.Cluster_STATIC}, nil
		if c.LoadAssignment = in.endpoints[name]; c.LoadAssignment == nil {
			c.LoadAssignment = &endpointv3.ClusterLoadAssignment{ClusterName: name}
		}
	}
	c.Name = in.prefix + c.Name
	return c
}

// rewrite processes a message and all messages that are packed into it.
func (in *inliner) rewrite(m protoreflect.Message) error {
	switch x := m.Interface().(type) {
	case *anypb.Any:
		return in.repack(x)
	case *tlsv3.SdsSecretConfig:
		x.Name, x.SdsConfig = in.prefix+x.Name, nil // refers to a static secret
	case *typev3.Scope:
		// A shared scope of statistics, as in envoy.RouteMetrics, posts to the main dispatcher when it is destroyed.
		// The validator of Envoy 1.40 destroys the dispatcher first, and crashes after its verdict. A serving Envoy
		// destroys the scope first, and the tests of cmd/internal/policytest run it with the name.
		x.SharingName = ""
	case *listenerv3.Filter:
		if x.GetConfigDiscovery() != nil {
			if in.extensions[x.Name] == nil {
				return fmt.Errorf("a listener names Extension %q, which is not there", x.Name)
			}
			x.ConfigType = &listenerv3.Filter_TypedConfig{TypedConfig: proto.CloneOf(in.extensions[x.Name])}
		}
	case *hcmv3.HttpConnectionManager:
		if rds := x.GetRds(); rds != nil {
			rc := in.configs[rds.RouteConfigName]
			if rc == nil {
				return fmt.Errorf("a listener names RouteConfiguration %q, which is not there", rds.RouteConfigName)
			}
			x.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: rc}
		}
	}
	var err error
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case fd.Message() == nil || fd.IsMap() && fd.MapValue().Message() == nil:
		case fd.IsMap():
			v.Map().Range(func(_ protoreflect.MapKey, v protoreflect.Value) bool {
				err = in.rewrite(v.Message())
				return err == nil
			})
		case fd.IsList():
			for i := 0; i < v.List().Len() && err == nil; i++ {
				err = in.rewrite(v.List().Get(i).Message())
			}
		default:
			err = in.rewrite(v.Message())
		}
		return err == nil
	})
	return err
}

func (in *inliner) repack(packed *anypb.Any) error {
	if packed.GetTypeUrl() == "" {
		// This is a route.v3.FilterConfig with an empty config, which enables the filter with its own configuration.
		return nil
	}
	m, err := packed.UnmarshalNew()
	if err != nil {
		return fmt.Errorf("opening a %s: %w", packed.TypeUrl, err)
	}
	if err := in.rewrite(m.ProtoReflect()); err != nil {
		return err
	}
	return packed.MarshalFrom(m)
}

// TestCulpritIsFound: a test that accepts everything would prove nothing.
func TestCulpritIsFound(t *testing.T) {
	for _, spoil := range []resource.Type{resource.Secret, resource.Cluster, resource.Endpoints,
		resource.Listener, resource.Route} {
		bad := fleetsWith(t, spoil)
		spoiled := -1
		for i := range bad {
			if at := bad[i].first(spoil); at >= 0 && spoiled < 0 {
				bad[i].resources = slices.Clone(bad[i].resources)
				bad[i].resources[at].Bytes = append(slices.Clone(bad[i].resources[at].Bytes), spoilage(t, spoil))
				spoiled = i
			}
		}
		if culprit, err := accept(t, bad); err == nil || culprit.name != bad[spoiled].name {
			t.Errorf("type %d: the culprit is %q, want %q (%v)", spoil, culprit.name, bad[spoiled].name, err)
		}
	}
}

// first returns the index of the first resource of a type, or -1. Envoy reads a secret only if something uses it.
func (f fleet) first(of resource.Type) int {
	return slices.IndexFunc(f.resources, func(r resource.Resource) bool {
		return r.Type == of && (of != resource.Secret ||
			slices.ContainsFunc(f.resources, func(l resource.Resource) bool {
				return l.Type == resource.Listener && slices.Contains(l.Uses, r.Name)
			}))
	})
}

// fleetsWith generates random Gateways until some of them have a resource of the given type.
func fleetsWith(t *testing.T, of resource.Type) []fleet {
	t.Helper()
	for seed := range uint64(50) {
		fleets := randomFleets(t, generatorOf(5+seed, 1), must(t, standard), must(t, seeds))
		if slices.ContainsFunc(fleets, func(f fleet) bool { return f.first(of) >= 0 }) {
			return fleets
		}
	}
	t.Fatalf("no resource of type %d in any of 50 sets of Gateways", of)
	return nil
}

// spoilage returns bytes that make Envoy reject a resource to which they are appended, although it still satisfies the
// protos' validation rules.
func spoilage(t *testing.T, of resource.Type) []byte {
	t.Helper()
	address := &corev3.Address{Address: &corev3.Address_SocketAddress{
		SocketAddress: &corev3.SocketAddress{Address: "no address",
			PortSpecifier: &corev3.SocketAddress_PortValue{PortValue: 1}}}}
	b, err := proto.Marshal(map[resource.Type]proto.Message{
		resource.Secret: &tlsv3.Secret{Type: &tlsv3.Secret_TlsCertificate{TlsCertificate: &tlsv3.TlsCertificate{
			CertificateChain: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{
				InlineString: "no certificate"}}}}},
		resource.Cluster: &clusterv3.Cluster{UpstreamBindConfig: &corev3.BindConfig{
			SourceAddress: address.GetSocketAddress()}},
		resource.Endpoints: &endpointv3.ClusterLoadAssignment{Endpoints: []*endpointv3.LocalityLbEndpoints{
			{LbEndpoints: []*endpointv3.LbEndpoint{{
				HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: address}}}}}}},
		resource.Listener: &listenerv3.Listener{Address: address},
		resource.Route: &routev3.RouteConfiguration{VirtualHosts: []*routev3.VirtualHost{{Name: "1",
			Domains: []string{"twice.test"}}, {Name: "2", Domains: []string{"twice.test"}}}},
	}[of])
	if err != nil {
		t.Fatal(err)
	}
	return b
}
