package assemble

import (
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

// TestNewerRecordIsNotServedInPart: what this build does not understand may be a login, so it serves neither the rest
// of the record nor its previous version.
func TestNewerRecordIsNotServedInPart(t *testing.T) {
	k := routeKey("a", "shop")
	route := routeRecord(k, []string{"shop.org"}, []record.Parent{parentOf(theGateway)},
		rule(t, k, 0, theService, "prefix /"))
	login := record.Key{Cluster: k.Cluster, Namespace: "a", Kind: "login", Name: "sso"}
	for name, newer := range map[string]func(w *world) []Change{
		"an unknown field": func(w *world) []Change {
			return []Change{w.update(k, struct {
				record.Route
				Login string
			}{route, "required"}, refsOf(theService)...)}
		},
		"a reference to an unknown kind": func(w *world) []Change {
			changed := route
			changed.Object.Generation++
			return []Change{w.update(login, "sso"), w.update(k, changed, append(refsOf(theService), login)...)}
		},
	} {
		w, s := start(t, httpListener("http", "", 80))
		s.Apply([]Change{w.update(k, route, refsOf(theService)...)})
		before := answer(routeConfig(t, s, "c/infra/gw/80"), "shop.org", "/", nil)
		s.Apply(newer(w))
		after := answer(routeConfig(t, s, "c/infra/gw/80"), "shop.org", "/", nil)
		if before != "HTTPRoute/a/shop/0/0" || after != "404" {
			t.Errorf("%s: answered by %s before, and by %s afterwards", name, before, after)
		}
	}
}
