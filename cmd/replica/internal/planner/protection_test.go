package planner

import (
	"strings"
	"testing"
)

// planOfEdit returns the plan for new fields of a route's AccessPolicy.
func planOfEdit(t *testing.T, was, now string) string {
	t.Helper()
	with := func(fields string) string {
		return strings.Replace(guarded("a", ""), "authentication: ", strings.ReplaceAll(fields, "; ", "\n  "), 1)
	}
	live := fleet(t) + secret("users", "ann:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=") +
		secret("keys", "0123456789abcdef0123") + with(was)
	text := newSite(t, map[string]string{"east": live}).plan(t, with(now), "", "").Text()
	if strings.Contains(text, "would be refused") || strings.Contains(text, "Invalid") {
		t.Fatalf("%s is not valid:\n%s", now, text)
	}
	return text
}

type edit struct {
	was, now string
	loses    bool
}

func checkLosses(t *testing.T, edits []edit) {
	t.Helper()
	for _, e := range edits {
		text := planOfEdit(t, e.was, e.now)
		if strings.Contains(text, "lose protection") != e.loses || e.loses && !strings.Contains(text, "protection (1):") {
			t.Errorf("%s\nbecomes %s\nwant one route with a loss = %t, got:\n%s", e.was, e.now, e.loses, text)
		}
	}
}

func TestOnlyANewWayToEnterIsALoss(t *testing.T) {
	const (
		either, office = "satisfy: Any; ", "addresses: {allow: [10.0.0.0/8]}; "
		basic, key     = "basic: {secretRef: {name: users}}", "apiKey: {secretRef: {name: keys}}"
		jwt, claims    = "jwt: {issuer: a, keys: {url: 'https://a.example'}}", "claims: [{name: a, anyOf: [b]}]; "
	)
	by := func(ways ...string) string { return "authentication: {" + strings.Join(ways, ", ") + "}" }
	all := either + office + by(basic, key)
	checkLosses(t, []edit{
		{all, either + office + by(basic), false},
		{all, office + by(basic), false},
		{all, by(key), false},
		{all, office, false},
		{all, either + by(basic, key), false},
		{all, either + "addresses: {allow: [10.1.0.0/16]}; " + by(basic, key), false},
		{either + claims + by(basic, jwt), by(basic), false},
		{by(basic), either + by(basic), false},
		{all, "public: true", true},
		{all, "addresses: {allow: [10.0.0.0/7]}", true},
		{all, either + "addresses: {allow: [10.0.0.0/7]}; " + by(basic), true},
		{all, either + office + by(basic, jwt), true},
		{all, by(jwt), true},
		{all, "mode: Report; " + office, true},
		{all, "skipAuthentication: [{methods: [GET]}]; " + by(basic), true},
		{either + office + by(basic), all, true},
		{either + claims + by(basic, jwt), by(jwt), true},
		{office + by(basic), office, true},
		{office + by(basic), either + office + by(basic), true},
	})
}

func TestLossesOfRulesWithContains(t *testing.T) {
	rule := func(action, values string) string {
		return "{action: " + action + ", match: {headers: [{name: a, " + values + "}]}}"
	}
	deny := func(values string) string { return "rules: [" + rule("Deny", values) + ", {action: Allow}]" }
	allow := func(values string) string { return "rules: [" + rule("Allow", values) + "]" }
	checkLosses(t, []edit{
		{deny("contains: [bot]"), deny("contains: [bo, spider]"), false},
		{deny("anyOf: [bot]"), deny("contains: [bot]"), false},
		{allow("contains: [app]"), allow("anyOf: [app/1]"), false},
		{deny("contains: [bot, spider]"), deny("contains: [bot]"), true},
		{deny("contains: [bot]"), deny("anyOf: [bot]"), true},
		{allow("anyOf: [app]"), allow("contains: [app]"), true},
		{allow("contains: [an]"), allow(""), true},
		{"rules: [" + rule("Deny", "contains: [bot]") + ", " + rule("Allow", "contains: [app]") + "]",
			allow("contains: [app]"), true},
	})
}

func TestAnEditOfAReportingPolicyChangesNoAnswer(t *testing.T) {
	text := planOfEdit(t, "mode: Report; addresses: {allow: [10.0.0.0/8]}",
		"mode: Report; addresses: {allow: ['::1']}")
	if !strings.Contains(text, "change AccessPolicy shop/a") || strings.Contains(text, "differs:") {
		t.Error(text)
	}
}

func TestAPlanShowsBothValuesOfALimit(t *testing.T) {
	text := planOfEdit(t, "rateLimits: [{requests: 3, per: Minute}]", "rateLimits: [{requests: 3000, per: Minute}]")
	before, after, _ := strings.Cut(text, "after:")
	if !strings.Contains(before, "rateLimits (3 ") || !strings.Contains(after, "rateLimits (3000 ") {
		t.Error(text)
	}
}
