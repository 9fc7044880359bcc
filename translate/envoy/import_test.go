package envoy

import (
	"testing"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// importMembers returns the members of a ServiceImport; own is the cluster of the proxies.
func importMembers(t *testing.T, own string, endpoints map[string][]Endpoint) (out []ImportMember) {
	t.Helper()
	for _, cluster := range []string{"east", "north", "west"} {
		if e, ok := endpoints[cluster]; ok {
			out = append(out, ImportMember{Cluster: cluster, Name: cluster + "/s", Own: cluster == own,
				TLS: cluster == "west", Assignment: must(Marshal(LoadAssignment("x", e)))(t)})
		}
	}
	return out
}

func partOfMember(name string) *corev3.Metadata {
	return &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{"envoy.transport_socket_match": {
		Fields: map[string]*structpb.Value{"part": structpb.NewStringValue(name)}}}}
}

// TestImportAssignment: the proxy's own cluster keeps its priority even without endpoints, so that the others keep
// theirs.
func TestImportAssignment(t *testing.T) {
	one := []Endpoint{{Address: "10.0.0.1", Port: 80}}
	two := []Endpoint{{Address: "10.1.0.1", Port: 80}, {Address: "10.1.0.2", Port: 80}}
	group := func(cluster string, priority uint32, endpoints []Endpoint) *endpointv3.LocalityLbEndpoints {
		out := &endpointv3.LocalityLbEndpoints{}
		if len(endpoints) > 0 {
			out = LoadAssignment("", endpoints).Endpoints[0]
		}
		out.Locality, out.Priority, out.Metadata = &corev3.Locality{Region: cluster}, priority,
			partOfMember(cluster+"/s")
		return out
	}
	for name, c := range map[string]struct {
		own  string
		in   map[string][]Endpoint
		want []*endpointv3.LocalityLbEndpoints
	}{
		"own first": {"west", map[string][]Endpoint{"east": one, "west": two},
			[]*endpointv3.LocalityLbEndpoints{group("east", 1, one), group("west", 0, two)}},
		"none at home": {"west", map[string][]Endpoint{"east": one, "west": nil},
			[]*endpointv3.LocalityLbEndpoints{group("east", 1, one), group("west", 0, nil)}},
		"not exported at home": {"west", map[string][]Endpoint{"east": one, "north": nil},
			[]*endpointv3.LocalityLbEndpoints{group("east", 0, one)}},
	} {
		got := &endpointv3.ClusterLoadAssignment{}
		if err := proto.Unmarshal(ImportAssignment("s", importMembers(t, c.own, c.in)), got); err != nil {
			t.Fatal(err)
		}
		if want := (&endpointv3.ClusterLoadAssignment{ClusterName: "s", Endpoints: c.want}); !proto.Equal(got, want) {
			t.Errorf("%s: got %v\nwant %v", name, got, want)
		}
	}
}

// TestStreamOfImport: other clusters are degraded if the proxy's own one has endpoints. Endpoints that need TLS are
// marked.
func TestStreamOfImport(t *testing.T) {
	in := map[string][]Endpoint{"east": {{Address: "10.0.0.1", Port: 80}},
		"north": {{Address: "10.1.0.1", Port: 80}}, "west": {{Address: "10.2.0.1", Port: 80}}}
	for _, own := range []string{"east", "south"} {
		got := &endpointv3.ClusterLoadAssignment{}
		if err := proto.Unmarshal(StreamOfImport(importMembers(t, own, in)), got); err != nil {
			t.Fatal(err)
		}
		all := LoadAssignment("", []Endpoint{in["east"][0], in["north"][0], in["west"][0]})
		each := all.Endpoints[0].LbEndpoints
		each[2].Metadata = partOfMember("west/s")
		if own == "east" {
			each[1].HealthStatus, each[2].HealthStatus = corev3.HealthStatus_DEGRADED, corev3.HealthStatus_DEGRADED
			all.Policy = &endpointv3.ClusterLoadAssignment_Policy{
				OverprovisioningFactor: wrapperspb.UInt32(oneEndpointSuffices)}
		}
		if !proto.Equal(got, all) {
			t.Errorf("%s: got %v\nwant %v", own, got, all)
		}
		part := StreamPart{"a", 1, StreamOfImport(importMembers(t, own, in))}
		if err := proto.Unmarshal(StreamAssignment("s", []StreamPart{part, {"b", 1, nil}}), got); err != nil {
			t.Fatal(err)
		}
		if n := len(got.Endpoints[0].LbEndpoints); (n == 1) != (own == "east") {
			t.Errorf("%s: beside another backend, there are %d endpoints", own, n)
		}
	}
}

// TestImportCluster: what is appended to the cluster of a ServiceImport has the same effect as if it were set.
func TestImportCluster(t *testing.T) {
	tls := BackendTLS{ServerName: "a.example", Trust: []byte("pem")}
	want := ImportCluster("c")
	b := must(Marshal(want))(t)
	want.HealthChecks = []*corev3.HealthCheck{probe()}
	b = append(b, must(ClusterProtocol(HTTP2))(t)...)
	b = append(b, must(MemberTLS("east", tls))(t)...)
	b = append(b, must(MemberTLS("west", tls))(t)...)
	got := &clusterv3.Cluster{}
	if err := proto.Unmarshal(b, got); err != nil {
		t.Fatal(err)
	}
	if err := setOptions(want, httpOptions(upstream.HTTP2, nil)); err != nil {
		t.Fatal(err)
	}
	want.CommonLbConfig.OverrideHostStatus = &corev3.HealthStatusSet{Statuses: []corev3.HealthStatus{
		corev3.HealthStatus_UNKNOWN, corev3.HealthStatus_HEALTHY, corev3.HealthStatus_DEGRADED,
		corev3.HealthStatus_UNHEALTHY}}
	for _, member := range []string{"east", "west"} {
		if err := StreamTLS(want, member, tls); err != nil {
			t.Fatal(err)
		}
	}
	if !proto.Equal(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}
