package effects

import "testing"

func TestRoutesThatAGlobalPolicyClosesAreOneGraveFinding(t *testing.T) {
	of := func(kind, name, message string) Finding {
		return Finding{Object{"east", kind, "shop", name}, "InvalidParameters", message}
	}
	all := []Finding{of("Gateway", "edge", "mistyped"), of("HTTPRoute", "a", "closed"), of("TCPRoute", "b", "closed")}
	got := Fold(all, func(f Finding) Finding { return f }, func(cause Finding, _ []Finding, text string) Finding {
		cause.Message += text
		return cause
	})
	if len(got) != 2 || got[1].Message != "closed; it also affects TCPRoute shop/b" || got[1].Rank() > 0 {
		t.Errorf("got %+v", got)
	}
}
