package metrics

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// conditions parses "TYPE=STATUS:REASON ...".
func conditions(text string) (out []metav1.Condition) {
	for field := range strings.FieldsSeq(text) {
		kind, rest, _ := strings.Cut(field, "=")
		status, reason, _ := strings.Cut(rest, ":")
		out = append(out, metav1.Condition{Type: kind, Status: metav1.ConditionStatus(status), Reason: reason})
	}
	return out
}

func routeWith(parents ...string) (s gatewayv1.RouteStatus) {
	for _, p := range parents {
		s.Parents = append(s.Parents, gatewayv1.RouteParentStatus{Conditions: conditions(p)})
	}
	return s
}

func policyWith(text string) gatewayv1.PolicyStatus {
	return gatewayv1.PolicyStatus{Ancestors: []gatewayv1.PolicyAncestorStatus{{Conditions: conditions(text)}}}
}

func routeKey(n int) record.Key {
	return record.Key{Cluster: "eu", Namespace: "shop", Kind: record.KindRoute, Name: fmt.Sprint("HTTPRoute/r", n)}
}

func scrape(m *Metrics) string {
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return w.Body.String()
}

// has checks a scrape for texts that begin a line, or with a leading "!" for those that are nowhere. It ignores
// the label "member".
func has(t *testing.T, m *Metrics, texts ...string) {
	t.Helper()
	page := regexp.MustCompile(`,member="\w+"`).ReplaceAllString(scrape(m), "")
	for _, text := range texts {
		if absent, ok := strings.CutPrefix(text, "!"); ok && strings.Contains(page, absent) ||
			!ok && !strings.Contains(page, "\n"+text) {
			t.Errorf("want %s in\n%s", text, page)
		}
	}
}

func TestStateOfAStatus(t *testing.T) {
	const programmed = api.ConditionProgrammed + "="
	for name, c := range map[string]struct {
		status any
		want   objectState
	}{
		"a lost header": {routeWith(programmed + "True " + record.ConditionHeadersEffective + "=False:X"),
			stateLive},
		"no parent":                 {routeWith(), stateUnattached},
		"one of two parents lags":   {routeWith(programmed+"True", programmed+"False:Pending"), statePending},
		"a missing Service, ACKed":  {routeWith("ResolvedRefs=False:BackendNotFound " + programmed + "True"), stateInvalid},
		"a dropped rule":            {routeWith("PartiallyInvalid=True:UnsupportedValue"), stateInvalid},
		"an older route wins":       {routeWith(programmed + "False:Overruled"), stateOverruled},
		"a NACK":                    {routeWith(programmed + "False:Rejected"), stateRejected},
		"a rollback of a bad route": {routeWith("Accepted=False:X " + programmed + "False:RolledBack"), stateRolledBack},
		"an older policy wins":      {policyWith("Accepted=False:Conflicted"), stateOverruled},
		"a misspelled target":       {policyWith("Accepted=False:TargetNotFound"), stateInvalid},
		"no address yet": {gatewayv1.GatewayStatus{Conditions: conditions(
			"Programmed=False:AddressNotAssigned AddressesAssigned=False:NotAssigned")}, statePending},
		"listeners conflict": {gatewayv1.GatewayStatus{Conditions: conditions("Programmed=True"),
			Listeners: []gatewayv1.ListenerStatus{{Conditions: conditions("Conflicted=True:HostnameConflict")}}},
			stateInvalid},
		"a healthy listener": {gatewayv1.ListenerSetStatus{
			Listeners: []gatewayv1.ListenerEntryStatus{{Conditions: conditions("Conflicted=False:NoConflicts")}}},
			stateLive},
	} {
		if _, got, _ := classify(c.status); got != c.want {
			t.Errorf("%s: %s, want %s", name, stateNames[got], stateNames[c.want])
		}
	}
}

func TestOldestObjectsAreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, bad := New(), routeWith("Accepted=False:X")
		for n := range 7 {
			m.Objects.Set(routeKey(n), bad)
			m.Objects.Set(routeKey(2), bad) // its age goes on
			time.Sleep(time.Second)
		}
		m.Objects.Set(routeKey(1), routeWith("Accepted=True"))
		m.Objects.Set(routeKey(3), nil)
		m.Objects.Set(routeKey(7), bad)
		const count, age = `fleetgate_objects{cluster="eu",kind="Route",state=`,
			`fleetgate_object_not_live_seconds{cluster="eu",kind="Route",object="HTTPRoute shop/`
		has(t, m, count+`"invalid"} 6`, count+`"live"} 1`, count+`"pending"} 0`, age+`r2",state="invalid"} 7`,
			age+`r6",state="invalid"} 1`, "!shop/r1", "!shop/r3", "!shop/r7")
		m.Objects.Forget("eu")
		has(t, m, `!cluster="eu"`)
	})
}

func secretKey(n int) record.Key {
	return record.Key{Cluster: "eu", Namespace: "shop", Kind: record.KindSecret, Name: fmt.Sprint("s", n)}
}

func TestRenewedCertificateMakesRoomForTheNext(t *testing.T) {
	m := New()
	for n := range maxCertificateSeries + 2 {
		m.Certificates.setExpiry(secretKey(n), time.Unix(int64(100+n), 0))
	}
	m.Certificates.setExpiry(secretKey(0), time.Unix(1000, 0))
	const name = `fleetgate_listener_certificate_expiry_timestamp_seconds{cluster="eu",object="Secret shop/`
	has(t, m, name+`s1"} 101`, name+`s20"} 120`, `!shop/s0"`, "!shop/s21")
	m.Certificates.setExpiry(secretKey(1), time.Time{})
	has(t, m, `!shop/s1"`, name+`s21"} 121`)
}

func TestOnlyTheLeaderDescribesTheGroup(t *testing.T) {
	m, leads, replica := New(), true, Replica{HasLeader: true}
	m.Watch(func() Replica { return replica }, func() (Group, bool) {
		return Group{Replicas: []api.Replica{{Live: true}, {Live: true, Drained: true}, {Drained: true}},
			Proxies:   []xds.Report{{Fleet: "eu/a/b", Connected: true}, {Fleet: "eu/a/c"}},
			Format:    api.Format{Level: 4, Target: 5, Behind: []api.Laggard{{Kind: api.LaggingEdge}}},
			Clusters:  []Cluster{{Name: "eu", Expires: time.Unix(9, 0)}, {Name: "us"}},
			Rollbacks: []record.Key{routeKey(1)},
		}, leads
	})
	has(t, m, `fleetgate_replicas{state="unreachable"} 1`, `fleetgate_replicas{state="drained"} 1`,
		`fleetgate_proxies{cluster="eu",state="gone"} 1`, `fleetgate_proxies{cluster="us",state="current"} 0`,
		`fleetgate_outdated{kind="edge_replica"} 1`, `fleetgate_rollbacks{cluster="eu"} 1`,
		"fleetgate_raft_has_leader 1",
		`fleetgate_member_cluster_credentials_expiry_timestamp_seconds{cluster="eu"} 9`,
		`!timestamp_seconds{cluster="us"}`, "!fleetgate_edge_")
	leads, replica.Edge = false, &Edge{}
	has(t, m, "!cluster=", "!fleetgate_replicas", "!fleetgate_raft_has_leader", "fleetgate_edge_copy_age_seconds +Inf")
}

// filled returns the metrics of a leader with one cluster, in which each kind of object is in every state. A tenth as
// many tenants as routes each have a ListenerSet and a certificate.
func filled(routes int) *Metrics {
	m := New()
	m.Watch(func() Replica { return Replica{Members: []Member{{Name: "eu"}}} }, func() (Group, bool) {
		return Group{Clusters: []Cluster{{Name: "eu", Issued: time.Unix(1, 0), Expires: time.Unix(2, 0)}}}, true
	})
	for n := range routes {
		m.Objects.add(routeKey(n), countedObject{kind: kindRoute, state: objectState(n % int(numStates))})
	}
	for n := range routes / 10 {
		m.Certificates.setExpiry(secretKey(n), time.Unix(int64(1+n), 0))
		for i, k := range []objectKind{kindGateway, kindListenerSet, kindPolicy} {
			m.Objects.add(routeKey(routes*(i+1)+n), countedObject{kind: k, state: objectState(n % int(numStates))})
		}
	}
	return m
}

func TestMemberRepeatsCluster(t *testing.T) {
	page := scrape(filled(100))
	if clusters, members := strings.Count(page, `cluster="eu"`), strings.Count(page, `member="eu"`); members == 0 ||
		members != clusters {
		t.Errorf("%d series have the label cluster, and %d the label member:\n%s", clusters, members, page)
	}
}

// TestSeriesOfAClusterAreBounded holds the figure in metrics.md.
func TestSeriesOfAClusterAreBounded(t *testing.T) {
	for _, routes := range []int{1000, 100_000} {
		if got := strings.Count(scrape(filled(routes)), `cluster="eu"`); got != 182 {
			t.Errorf("with %d routes, a cluster has %d series", routes, got)
		}
	}
}

// BenchmarkGrowth shows the cost of a scrape, a changed route and a renewed certificate at two sizes.
func BenchmarkGrowth(b *testing.B) {
	statuses := []any{routeWith("Accepted=True"), routeWith("Accepted=False:X")}
	for _, routes := range []int{1000, 100_000} {
		m := filled(routes)
		for name, do := range map[string]func(i int){
			"scrape":      func(int) { scrape(m) },
			"route":       func(i int) { m.Objects.Set(routeKey(i/2%routes), statuses[i%2]) },
			"certificate": func(i int) { m.Certificates.setExpiry(secretKey(i%(routes/10)), time.Unix(int64(routes+i), 0)) },
		} {
			b.Run(fmt.Sprintf("%s/routes=%d", name, routes), func(b *testing.B) {
				for i := 0; b.Loop(); i++ {
					do(i)
				}
			})
		}
	}
}

func TestPanicOfACollectorCostsOnlyItsMetrics(t *testing.T) {
	m := New()
	m.Watch(func() Replica { return Replica{} }, func() (Group, bool) { panic("injected") })
	if page := scrape(m); !strings.Contains(page, "fleetgate_status_writes_total") {
		t.Errorf("the scrape has only: %.300s", page)
	}
}
