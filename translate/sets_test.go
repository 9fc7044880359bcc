package translate

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

// TestGrantsAreFoundByTarget: a grant counts for exactly the names that it lists, however many these are, and no longer
// when it is changed or deleted.
func TestGrantsAreFoundByTarget(t *testing.T) {
	c := New(testConfig())
	c.Apply(parseObjects(t, `kind: Service
metadata: {namespace: far, name: s1}
spec: {ports: [{port: 80}]}
---
kind: HTTPRoute
metadata: {namespace: shop, name: r}
spec: {parentRefs: [{name: gw}], rules: [{backendRefs: [{namespace: far, name: s1, port: 80}]}]}`))
	expect := func(step string, want bool) {
		t.Helper()
		put, _ := c.Record(record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindRoute, Name: "HTTPRoute/r"})
		if problems := routeOf(t, put).Problems; (len(problems) == 0) != want {
			t.Errorf("%s: want granted %t, but the problems are %v", step, want, problems)
		}
	}
	for _, step := range []struct {
		first, last int
		want        bool
	}{{1, 1, true}, {2, 2, false}, {1, maxGrantSets, true}, {2, maxGrantSets, false}, {1, 2, true}} {
		var to []string
		for i := step.first; i <= step.last; i++ {
			to = append(to, fmt.Sprintf(`{group: "", kind: Service, name: s%d}`, i))
		}
		c.Apply(parseObjects(t, `kind: ReferenceGrant
metadata: {namespace: far, name: g}
spec:
  from:
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: blog}
  - {group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}
  to: [`+strings.Join(to, ", ")+"]"))
		expect(fmt.Sprintf("s%d to s%d", step.first, step.last), step.want)
	}
	c.Apply(deleted("ReferenceGrant", "far", "g"))
	expect("deleted", false)
}
