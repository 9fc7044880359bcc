package status

import (
	"encoding/json"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// withPolicy is a world whose route has a policy with credentials. Its proxies reject only these.
type withPolicy struct{ *world }

var credentials = record.Key{Cluster: "c", Namespace: "ns", Kind: record.KindSecret, Name: "AccessPolicy:p:users"}

func (withPolicy) Policy(record.Key) (assemble.PolicyStatus, bool) {
	return assemble.PolicyStatus{Object: record.Object{Kind: record.AccessPolicy, Namespace: "ns", Name: "p",
		Generation: 1},
		Ancestors: []assemble.PolicyAncestor{{Controller: ours,
			Gateway:     record.Key{Cluster: "c", Namespace: "ns", Name: "gw"},
			Enforcement: &assemble.Enforcement{Index: 7, Parts: []record.Key{key, credentials}}}}}, true
}

func (w withPolicy) Converged(fleet string, index uint64, part record.Key) Convergence {
	c := w.world.Converged(fleet, index, part)
	if part != credentials {
		c.Rejected = ""
	}
	return c
}

func TestPolicyFollowsAcks(t *testing.T) {
	run(t, func(w *world, wr *Writer) {
		synctest.Wait()
		wr.State = withPolicy{w}
		policy := []record.Key{{Cluster: "c", Namespace: "ns", Kind: record.KindPolicy, Name: "AccessPolicy/p"}}
		step := func(want string, change func()) {
			t.Helper()
			w.set(change)
			wr.Acked()
			time.Sleep(2 * ackTimeout)
			var st gatewayv1.PolicyStatus
			w.set(func() {
				if err := json.Unmarshal([]byte(w.stored), &st); err != nil || len(st.Ancestors) != 1 {
					t.Fatalf("%s: %v", w.stored, err)
				}
				c := conditionOf(st.Ancestors[0].Conditions, "Programmed")
				if got := fmt.Sprintf("%s %s, %d events", c.Status, c.Message, len(w.told)); got != want {
					t.Errorf("got %q, want %q", got, want)
				}
			})
		}
		wr.Touch(policy)
		step("False 1 of 2 proxies, 0 events", func() { w.acked = 1 })
		step("True 2 of 2 proxies, 0 events", func() { w.acked = 2 })
		w.set(func() { w.acked = 0 }) // new credentials, with the same generation
		wr.Touch(policy)
		step("False 0 of 2 proxies, 0 events", func() {})
		step("False bad secret, 1 events", func() { w.refused = "bad secret" })
	})
}

func TestPolicyWithoutAncestorsHasAStatus(t *testing.T) {
	isOurs := func(c gatewayv1.GatewayController) bool { return c == ours }
	s := assemble.PolicyStatus{Unserved: &assemble.UnservedPolicy{Ref: gatewayv1.ParentReference{Name: "typo"},
		Controller: ours, Conditions: []metav1.Condition{{Type: "Accepted", Status: "False",
			Reason: "TargetNotFound"}}}}
	got := Policy(s, metav1.Now(), gatewayv1.PolicyStatus{}, isOurs)
	if len(got.Ancestors) != 1 || got.Ancestors[0].Conditions[0].Reason != "TargetNotFound" {
		t.Errorf("alone: %+v", got)
	}
	got.Ancestors = append(got.Ancestors, gatewayv1.PolicyAncestorStatus{ControllerName: "example.com/second"})
	got = Policy(s, metav1.Now(), got, isOurs)
	if len(got.Ancestors) != 1 || isOurs(got.Ancestors[0].ControllerName) {
		t.Errorf("beside another installation: %+v", got)
	}
}

func TestFullStatusKeepsGatewaysThatDoNotEnforce(t *testing.T) {
	var s assemble.PolicyStatus
	fleets := map[record.Key]Convergence{}
	for i := range 20 {
		g := record.Key{Name: fmt.Sprint(i)}
		s.Ancestors = append(s.Ancestors, assemble.PolicyAncestor{Gateway: g, Enforcement: &assemble.Enforcement{}})
		fleets[g] = Convergence{Counted: 1, Acked: min(19-i, 1)}
	}
	got := EnforcedPolicy(s, fleets, metav1.Now(), gatewayv1.PolicyStatus{}, nil).Ancestors
	if len(got) != 16 || got[15].AncestorRef.Name != "19" {
		t.Errorf("%d ancestors, the last one is %s", len(got), got[len(got)-1].AncestorRef.Name)
	}
}
