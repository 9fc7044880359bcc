// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// storedKinds returns a description of each kind of cluster that a record stores.
func storedKinds() (out []upstream.Cluster) {
	for _, protocol := range []upstream.Protocol{upstream.HTTP1, upstream.HTTP2} {
		for role := upstream.Route; role <= upstream.Forward; role++ {
			u := upstream.Cluster{Name: "c", Role: role, Protocol: protocol, CheckHost: "h"}
			out = append(out, u)
			if role != upstream.Picker {
				u.Path = upstream.Import
				out = append(out, u)
			}
		}
	}
	return append(out, upstream.Cluster{Name: "c", Path: upstream.EastWest, Protocol: upstream.AsClient})
}

// withStored returns the description with the cluster that the compiler stores for it.
func withStored(t *testing.T, u upstream.Cluster) upstream.Cluster {
	known := u
	known.Settings = upstream.Settings{}
	if u.Path == upstream.Import {
		known.Protocol = upstream.Pending
	}
	u.Stored = must(BuildCluster(known))(t)
	return u
}

func built(t *testing.T, u upstream.Cluster) upstream.Message {
	return must(upstream.Decode(must(BuildCluster(u))(t)))(t)
}

// signsOf returns the signs of a dead pod that Envoy looks for in a cluster, whatever the table says.
func signsOf(m upstream.Message) (out upstream.Sign) {
	d := m.GetOutlierDetection()
	enforced := d.GetEnforcingConsecutiveLocalOriginFailure()
	for sign, has := range map[upstream.Sign]bool{
		upstream.Silence:       d.GetEnforcingFailurePercentageLocalOrigin().GetValue() > 0,
		upstream.Refusals:      d.GetSplitExternalLocalOriginErrors() && (enforced == nil || enforced.Value > 0),
		upstream.Errors:        d != nil && !d.SplitExternalLocalOriginErrors,
		upstream.Call:          len(m.HealthChecks) == 1 && m.HealthChecks[0].GetHttpHealthCheck() != nil,
		upstream.Probe:         len(m.HealthChecks) == 1 && proto.Equal(m.HealthChecks[0], probe()),
		upstream.UnsentAnswers: m.HTTP.GetOutlierDetection() != nil && d.GetEnforcingConsecutive_5Xx().GetValue() > 0,
	} {
		if has {
			out |= sign
		}
	}
	return out
}

func hashPatch(t *testing.T) []byte {
	patch := &clusterv3.Cluster{LbPolicy: clusterv3.Cluster_MAGLEV}
	header := &routev3.RouteAction_HashPolicy{PolicySpecifier: &routev3.RouteAction_HashPolicy_Header_{
		Header: &routev3.RouteAction_HashPolicy_Header{HeaderName: "a"}}}
	err := PatchOptions(patch, &httpv3.HttpProtocolOptions{HashPolicy: []*routev3.RouteAction_HashPolicy{header}})
	if err != nil {
		t.Fatal(err)
	}
	return must(MarshalPatch(patch))(t)
}

// TestClustersFollowTheTable fails for a row that the builder cannot honor, such as a row of an import without a sign
// that its record stores.
func TestClustersFollowTheTable(t *testing.T) {
	all := []upstream.Cluster{{Name: "c", Role: upstream.GlobalFirewall, Protocol: upstream.HTTP2},
		{Name: "c", Role: upstream.RateLimiter, Protocol: upstream.HTTP2},
		{Name: "c", Role: upstream.Stream, Protocol: upstream.TCP},
		{Name: "c", Role: upstream.Stream, Protocol: upstream.UDP},
		{Name: "c", Role: upstream.SharedStream, Protocol: upstream.TCP}}
	for _, u := range storedKinds() {
		all = append(all, withStored(t, u))
	}
	for _, u := range all {
		row, m := u.Row(), built(t, u)
		name := fmt.Sprintf("role %d, path %d, protocol %d", u.Role, u.Path, u.Protocol)
		if got := signsOf(m); got != row.Signs {
			t.Errorf("%s looks for %06b, want %06b", name, got, row.Signs)
		}
		if got := m.HTTP.GetRetryPolicy(); (got != nil) != (row.Retry > upstream.Connections) {
			t.Errorf("%s retries %v, want number %d", name, got, row.Retry)
		}
		u.Settings = must(upstream.DecodeSettings(hashPatch(t)))(t)
		if got := signsOf(built(t, u)); u.Hashes() && got != row.Hashed {
			t.Errorf("%s looks for %06b if it hashes, want %06b", name, got, row.Hashed)
		}
	}
}

// TestAStoredClusterNeedNotBeDecoded checks that Envoy reads the same cluster from both forms of BuildCluster's result.
func TestAStoredClusterNeedNotBeDecoded(t *testing.T) {
	tls := must(UpstreamTLS(BackendTLS{ServerName: "a.example"}))(t)
	for _, u := range storedKinds() {
		u = withStored(t, u)
		if u.Path == upstream.Import {
			u.Members = []upstream.Member{{Name: "east", TLS: tls}}
		} else {
			u.TLS = tls
		}
		if b := must(BuildCluster(u))(t); !bytes.HasPrefix(b, u.Stored) {
			t.Errorf("role %d, path %d: the stored bytes do not come first", u.Role, u.Path)
		}
		got := built(t, u)
		u.Settings.Any = true
		if want := built(t, u); !proto.Equal(got.Cluster, want.Cluster) {
			t.Errorf("role %d, path %d: got %v\nwant %v", u.Role, u.Path, got.Cluster, want.Cluster)
		}
	}
}

func TestAPolicyReplacesTheDefaultEjection(t *testing.T) {
	for name, c := range map[string]struct {
		settings upstream.Settings
		want     upstream.Sign
	}{
		"another setting":   {upstream.Settings{ConnectTimeout: durationpb.New(time.Second)}, upstream.Silence},
		"health check":      {upstream.Settings{Check: &corev3.HealthCheck{}}, 0},
		"outlier detection": {upstream.Settings{Outliers: &clusterv3.OutlierDetection{}}, upstream.Errors},
	} {
		c.settings.Any = true
		if got := signsOf(built(t, withStored(t, upstream.Cluster{Name: "c", Settings: c.settings}))); got != c.want {
			t.Errorf("%s: the cluster looks for %06b, want %06b", name, got, c.want)
		}
	}
}

func TestAssemblyKeepsTheLevelOfARecord(t *testing.T) {
	u := withStored(t, upstream.Cluster{Name: "c", Level: format.UnsentRetries - 1})
	u.Level, u.Settings.Any = 0, true
	if got := must(BuildCluster(u))(t); !bytes.Equal(got, u.Stored) {
		t.Errorf("got %v", built(t, u).Cluster)
	}
}

func TestHashingLeavesSharedRetryPoliciesAlone(t *testing.T) {
	m := built(t, upstream.Cluster{Name: "c", Settings: must(upstream.DecodeSettings(hashPatch(t)))(t)})
	own, shared := m.HTTP.RetryPolicy.HostSelectionRetryMaxAttempts, RetryUnsent.HostSelectionRetryMaxAttempts
	if own != hashedHostAttempts || shared != hostAttempts {
		t.Errorf("the cluster has %d attempts, and RetryUnsent %d", own, shared)
	}
}

// TestDeprecatedStepsGiveTheSameClusters covers the released functions that the product no longer calls.
func TestDeprecatedStepsGiveTheSameClusters(t *testing.T) {
	same := func(name string, got *clusterv3.Cluster, want upstream.Cluster) {
		t.Helper()
		if m := built(t, want); !proto.Equal(got, m.Cluster) {
			t.Errorf("%s: got %v\nwant %v", name, got, m.Cluster)
		}
	}
	decoded := func(b ...[]byte) *clusterv3.Cluster { return must(upstream.Decode(bytes.Join(b, nil)))(t).Cluster }
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const level = format.DefaultEjection - 1
	at := []Endpoint{HostEndpoint("a.example", 80)}
	same("HostCluster", must(HostCluster("c", "a.example", 80, HTTP1, RetryUnsent))(t),
		upstream.Cluster{Name: "c", Level: level, Hostnames: LoadAssignment("c", at)})
	same("ExportCluster", must(ExportCluster("c"))(t),
		upstream.Cluster{Name: "c", Path: upstream.EastWest, Protocol: upstream.AsClient})
	same("FirewallCluster", must(FirewallCluster("c", at))(t), upstream.Cluster{Name: "c",
		Role: upstream.GlobalFirewall, Protocol: upstream.HTTP2, Hostnames: LoadAssignment("c", at)})

	mirror := must(Cluster("c", HTTP2, nil))(t)
	check(ForMirror(mirror, HTTP2))
	same("ForMirror", mirror, upstream.Cluster{Name: "c", Level: level, Role: upstream.Mirror, Protocol: upstream.HTTP2})

	imported := ImportCluster("c")
	AllowTiers(imported)
	pool := withStored(t, upstream.Cluster{Name: "c", Role: upstream.Pool, Path: upstream.Import})
	whole := append(mustMarshal(imported), must(PoolImportProtocol(HTTP1))(t)...)
	same("PoolImportProtocol", decoded(whole), pool)
	pool.Assignment = mustMarshal(LoadAssignment("c", at))
	same("LookUpImport", decoded(must(LookUpImport(whole, pool.Assignment))(t)), pool)

	for _, path := range []upstream.Path{upstream.Direct, upstream.Import} {
		u := withStored(t, upstream.Cluster{Name: "c", Path: path})
		tuned := must(TuneBytes(must(BuildCluster(u))(t), "h", [][]byte{hashPatch(t)}))(t)
		u.Settings = must(upstream.DecodeSettings(hashPatch(t)))(t)
		same("TuneBytes", decoded(tuned), u)
	}

	web := probe()
	web.HealthChecker = &corev3.HealthCheck_HttpHealthCheck_{
		HttpHealthCheck: &corev3.HealthCheck_HttpHealthCheck{Path: "/"}}
	health := must(MarshalPatch(&clusterv3.Cluster{HealthChecks: []*corev3.HealthCheck{web}}))(t)
	proxy := must(MarshalPatch(&clusterv3.Cluster{TransportSocket: ProxySocket(corev3.ProxyProtocolConfig_V2)}))(t)
	stream, settings := StreamCluster("c"), must(upstream.DecodeSettings(health, proxy))(t)
	check(StreamProxy(stream, "part", proxy))
	check(Tune(stream, "h", [][]byte{health}))
	check(CheckOverTLS(stream, proxy))
	same("a stream", stream, upstream.Cluster{Name: "c", Role: upstream.SharedStream, Protocol: upstream.TCP,
		Members: []upstream.Member{{Name: "part", Proxy: settings.Proxy}}, Settings: settings, CheckHost: "h",
		CheckTLS: true})
}

// Fleetgate stores no such patches, but other programs may pass them.
func TestPatchesKeepTheirReleasedMeaning(t *testing.T) {
	patch := &clusterv3.Cluster{UpstreamBindConfig: &corev3.BindConfig{}, LbPolicy: clusterv3.Cluster_MAGLEV}
	if err := PatchOptions(patch, &httpv3.HttpProtocolOptions{RetryPolicy: &routev3.RetryPolicy{}}); err != nil {
		t.Fatal(err)
	}
	c, b := must(Cluster("c", HTTP1, RetryUnsent))(t), must(MarshalPatch(patch))(t)
	c.UpstreamBindConfig = ownKeepalive()
	got := must(upstream.Decode(must(TuneBytes(mustMarshal(c), "h", [][]byte{b}))(t)))(t)
	if got.UpstreamBindConfig != nil || got.HTTP.RetryPolicy != nil || !Hashes(b) {
		t.Errorf("got %v, which hashes: %t", got.Cluster, Hashes(b))
	}
}
