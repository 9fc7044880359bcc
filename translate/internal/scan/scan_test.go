package scan

import (
	"strings"
	"testing"
)

func TestOrdinaryExpressionsTakeOneScan(t *testing.T) {
	for expr, want := range map[string]string{`/users/[^/]+/orders/\d+`: "/users/", `(?i)^/API(/|$)(.*)`: "/api",
		`.*\.(js|css|png|jpe?g|woff2?)`: "", `(?i).*\b(android|iphone|ipad)\b.*`: "", `/(v1|v2)/.*`: "/v",
		`/.*/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`: "/", `/\p{L}+/.{1,255}`: "/",
		strings.Repeat("/abcdefg", 120) + ".*": strings.Repeat("/abcdefg", 120)} {
		if steps, prefix := new(Meter).MatchCost(expr); steps != FullScanCost || prefix != want {
			t.Errorf("%s: %d steps after %q", expr, steps, prefix)
		}
	}
	if steps, _ := new(Meter).MatchCost(`/v[0-9]{1,3}/(a|bc)`); steps != 8 {
		t.Errorf("an expression that reads 8 bytes takes %d steps", steps)
	}
}

func TestLargeAutomataCostTheirSize(t *testing.T) {
	for expr, scans := range map[string]int{`/.*a.{600}x1`: 4000, `.*\b.{100}`: 800, `(?i).*[ab].{20}`: 160,
		`.{0,1000}a.{600}`: 200} {
		if steps, _ := new(Meter).MatchCost(expr); steps < scans*FullScanCost {
			t.Errorf("%s takes only %d scans", expr, steps/FullScanCost)
		}
	}
}

func TestRewritesCostTheirWidth(t *testing.T) {
	if steps, _ := new(Meter).MatchCost(`/assets/.*-[a-zA-Z0-9_-]{20}\.js`); steps > 256*FullScanCost {
		t.Errorf("the names of hashed files take %d scans", steps/FullScanCost)
	}
	if steps := new(Meter).RewriteCost(`^(?:/api/v1/(.*))`); steps != slowStepCost*FullScanCost {
		t.Errorf("an ordinary rewrite takes %d scans", steps/FullScanCost)
	}
	if steps := new(Meter).RewriteCost("^/" + strings.Repeat("(.*)", 100)); steps < 100*slowStepCost*FullScanCost {
		t.Errorf("100 groups take %d scans", steps/FullScanCost)
	}
}

func TestEffortIsBounded(t *testing.T) {
	var m Meter
	for range 100 {
		m.MatchCost(`/.*a.{600}x1`)
	}
	if m.effort > 2*maxEffort {
		t.Errorf("the effort is %d", m.effort)
	}
}
