package feature

import (
	_ "embed"
	"regexp"
	"slices"
	"strconv"
	"strings"

	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	setmetadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_metadata/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/credential"
	"github.com/fleetgate/fleetgate/translate/internal/lua"
	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// Authentication checks one value in a request, but a backend may read a different one: the last cookie with that name,
// the second word of a header, or a parameter whose name is percent-encoded. Envoy also merges the claims of several
// valid tokens. So a request keeps only one distinct value across all the headers, cookies and parameters that an
// authentication method reads.

// singleValueNamespace is the dynamic metadata namespace for the settings and the result of single.lua.
const singleValueNamespace = "fleetgate.single"

//go:embed single.lua
var singleValueSource string

// requireSingleToken leaves a request only one token in the provider's token locations.
func requireSingleToken(g *AccessPolicyCompiler, p *jwtv3.JwtProvider) {
	var names []string
	prefixes := map[string][]string{}
	for _, h := range p.FromHeaders {
		name := strings.ToLower(h.Name)
		if prefixes[name] == nil {
			names = append(names, name)
		}
		prefixes[name] = append(prefixes[name], h.ValuePrefix)
	}
	if slices.Equal(names, []string{"authorization"}) && len(p.FromCookies)+len(p.FromParams) == 0 {
		// With an empty prefix, Envoy treats the whole header as the token.
		if only := prefixes[names[0]]; !slices.Contains(only, "") {
			g.requireAll(refusal.SingleToken, g.auth.requireForMethods(hasSingleAuthToken(only), authJWT))
		}
		return
	}
	var places []string
	for _, name := range names {
		places = append(places, "header "+name+" "+strings.Join(prefixes[name], "\t"))
	}
	for _, name := range p.FromCookies {
		places = append(places, "cookie cookie "+name)
	}
	for _, name := range p.FromParams {
		places = append(places, "query :path "+name)
	}
	g.requireSingleCredential(authJWT, "Bearer", places)
}

// hasSingleAuthToken returns the condition that the Authorization header holds at most one token. The most common
// policies use this RBAC condition instead of single.lua. It also covers a repeated Authorization header: RBAC normally
// sees each line of a header separately, but Envoy has already joined the lines of this one. With only two dots, a
// header has one payload however it is read, and the JWT filter checks that one or answers 401. More dots are harmless
// if only one part between them can be a payload.
func hasSingleAuthToken(prefixes []string) condition {
	var quoted []string
	for _, prefix := range prefixes {
		quoted = append(quoted, regexp.QuoteMeta(prefix))
	}
	prefix := "(?:" + strings.Join(quoted, "|") + ")"
	is := func(expr string) condition { return headerMatches("authorization", regexMatcher(expr)) }
	// This matches what a decoder may take for a payload, like hasToken in single.lua.
	const skipped = `[^[:alnum:].]*`
	const payload = skipped + `(?:[A-Z_/]|e` + skipped + `[wyz\d]|7` + skipped + `7)[^.]{10,}\.`
	return anyOf(is(`[^.]*`+prefix+`[^.]*(?:\.[^.]*){0,2}`), not(is(`\C*`+prefix+`\C*\.\C*\.\C*`)),
		allOf(is(`[\t -~]*`), not(is(`.*\.`+payload+`(?:.*\.)?`+payload+`.*`))))
}

// requireSingleAPIKey leaves a request only one API key in its key locations. This matters if keys are
// forwarded to backends, because the agent checks only the first location. The Authorization header is ignored unless
// it is the first location, because it may hold the application's own token.
func requireSingleAPIKey(g *AccessPolicyCompiler, from []credential.Source) {
	var places []string
	challenge := "APIKey"
	for i, s := range from {
		switch {
		case s.Cookie != "":
			places = append(places, "cookie cookie "+s.Cookie)
		case s.Query != "":
			places = append(places, "query :path "+s.Query)
		case s.Header != "authorization":
			places = append(places, "header "+s.Header+" ")
		case i == 0:
			places, challenge = append(places, "bearer authorization "), "Bearer"
		}
	}
	if len(places) > 1 || slices.ContainsFunc(from, func(s credential.Source) bool { return s.Header == "" }) {
		g.requireSingleCredential(authAPIKey, challenge, places)
	}
}

// requireSingleCredential adds filters for the requests that use the given authentication method. The filters keep the
// first value in the given credential locations, and remove values that differ. They respond with 401 if one header has
// several values. If the Lua script fails, the request gets 403.
//
// Each location has three parts, separated by spaces, as in "query :path token": a kind, a header, and a selector. The
// selector is a cookie name, a parameter name, or a tab-separated list of header value prefixes.
//
// The locations are stored in dynamic metadata as one string. If they were a list, Envoy would append them to the list
// of an earlier policy instead of replacing it.
func (g *AccessPolicyCompiler) requireSingleCredential(w authMethod, challenge string, locations []string) {
	flag, value := "", ""
	if g.auth.choices != nil {
		flag, value = g.auth.flag.metadataKey(), g.auth.flagValues(w)[0]
	}
	if g.ReportOnly {
		challenge = ""
	}
	settings := &structpb.Struct{Fields: map[string]*structpb.Value{
		"places": structpb.NewStringValue(strings.Join(locations, "\n") + "\n"),
		"keys":   structpb.NewBoolValue(w == authAPIKey), "challenge": structpb.NewStringValue(challenge),
		"flag": structpb.NewStringValue(flag), "way": structpb.NewStringValue(value),
		"passed": structpb.NewBoolValue(false)}}
	g.addFilters(&setmetadatav3.Config{Metadata: []*setmetadatav3.Metadata{
		{MetadataNamespace: singleValueNamespace, AllowOverwrite: true, Value: settings}}},
		lua.Filter(strings.Replace(singleValueSource, "$REFUSAL", strconv.Quote(refusal.SeveralCredentials), 1)))
	passed := hasMetadata(metadataMatcher(singleValueNamespace, []string{"passed"},
		&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_BoolMatch{BoolMatch: true}}))
	g.requireAll("authentication."+string(w), g.auth.requireForMethods(passed, w))
}

// denyUncheckedCredentials adds a filter that responds with 403 if a request authenticates with one method, but also
// carries a password or API key that would be forwarded to backends. A backend could not tell that this second
// credential was never checked. A JWT is never left unchecked, because JWT authentication takes precedence over
// passwords and API keys.
func denyUncheckedCredentials(g *AccessPolicyCompiler) {
	a, all := g.Spec.Authentication, []condition(nil)
	if valueOrZero(a.Basic).ForwardCredentials && a.JWT != nil {
		all = append(all, g.auth.requireForMethods(not(hasCredentials(a, authBasic)), authJWT))
	}
	if valueOrZero(a.APIKey).ForwardCredentials && (a.JWT != nil || a.Basic != nil) {
		for _, place := range apiKeyLocations(a.APIKey) {
			if place.Header != "authorization" && !readsTokenFrom(a.JWT, place) {
				all = append(all, g.auth.requireForMethods(not(hasValueAt(place, false, anyValueExpr)), authJWT, authBasic))
			} else if place.Header == "authorization" && a.JWT != nil { // A second Bearer value may be an API key.
				all = append(all, g.auth.requireForMethods(
					not(headerMatches(place.Header, regexMatcher(`(?i)(?:\C*bearer[ \t]){2}\C*`))), authJWT))
			}
		}
	}
	if len(all) > 0 {
		g.requireAll("authentication", all...)
	}
}

func readsTokenFrom(jwt *v1alpha1.JWT, place v1alpha1.TokenSource) bool {
	return slices.ContainsFunc(valueOrZero(jwt).From, func(s v1alpha1.TokenSource) bool {
		return strings.EqualFold(s.Header, place.Header) && s.Cookie == place.Cookie && s.Query == place.Query
	})
}
