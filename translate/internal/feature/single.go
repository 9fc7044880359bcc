package feature

import (
	_ "embed"
	"regexp"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	jwtv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/jwt_authn/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	setmetadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_metadata/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/credential"
)

// A login checks one value of a request, and a backend may read another: the last cookie of a name, the second word of
// a header, or a parameter whose name is percent-encoded. Envoy also mixes the claims of several valid tokens. So the
// places of a login must hold a single value.

// singleNamespace has the settings and the result of singleScript in dynamic metadata.
const singleNamespace = "fleetgate.single"

//go:embed single.lua
var singleSource string

// singleScript lacks comments and indentation, because each Envoy route holds a copy.
var singleScript = regexp.MustCompile(`(?m)^(?:--.*\n|\s+)`).ReplaceAllString(singleSource, "")

// requireSingleToken refuses a request unless the places of a provider hold at most one token.
func requireSingleToken(g *Guard, p *jwtv3.JwtProvider) {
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
		if only := prefixes[names[0]]; !slices.Contains(only, "") { // Otherwise Envoy takes the whole header for a token.
			g.demand("authentication.jwt", g.ways.only(singleInAuthorization(only), byJWT))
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
	g.requireSingle(byJWT, "Bearer", places)
}

// singleInAuthorization spares the usual policy the script. A condition sees each line of a header alone, but Envoy has
// joined those of Authorization. A value without the dots of a token is left to the login, which answers 401.
func singleInAuthorization(prefixes []string) condition {
	var quoted []string
	for _, prefix := range prefixes {
		quoted = append(quoted, regexp.QuoteMeta(prefix))
	}
	prefix := "(?:" + strings.Join(quoted, "|") + ")"
	return oneOf(headerIs("authorization", like(prefix+`[^\w.-]*[\w.-]+[^\w.-]*`)),
		not(headerIs("authorization", like(`\C*`+prefix+`\C*\.\C*\.\C*`))))
}

// requireSingleKey refuses a request whose places hold different API keys. It is for keys that backends get. The agent
// checks only the first place, and Authorization after another place may hold a token of the application.
func requireSingleKey(g *Guard, from []credential.Source) {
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
		g.requireSingle(byAPIKey, challenge, places)
	}
}

// requireSingle answers 401 to the requests of a way that have different values in some places. A place is a kind, a
// header, and the name of a cookie or parameter or else the prefixes, between tabs. The settings are texts, because
// Envoy would join lists with those of an earlier policy. If the script fails, the request gets 403.
func (g *Guard) requireSingle(w way, challenge string, places []string) {
	flag, value := "", ""
	if g.ways.choices != nil {
		flag, value = g.ways.flag.key(), g.ways.values(w)[0]
	}
	if g.Reports {
		challenge = ""
	}
	settings := &structpb.Struct{Fields: map[string]*structpb.Value{
		"places": structpb.NewStringValue(strings.Join(places, "\n") + "\n"),
		"keys":   structpb.NewBoolValue(w == byAPIKey), "challenge": structpb.NewStringValue(challenge),
		"flag": structpb.NewStringValue(flag), "way": structpb.NewStringValue(value),
		"passed": structpb.NewBoolValue(false)}}
	g.run(&setmetadatav3.Config{Metadata: []*setmetadatav3.Metadata{
		{MetadataNamespace: singleNamespace, AllowOverwrite: true, Value: settings}}},
		&luav3.Lua{SharedVmId: "single", ClearRouteCache: wrapperspb.Bool(false),
			DefaultSourceCode: &corev3.DataSource{
				Specifier: &corev3.DataSource_InlineString{InlineString: singleScript}}})
	passed := holds(metadataAt(singleNamespace, []string{"passed"},
		&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_BoolMatch{BoolMatch: true}}))
	g.demand("authentication."+string(w), g.ways.only(passed, w))
}

// refuseUnchecked answers 403 to a request that takes one way, and also has a password or an API key that backends get.
// These could not tell that nobody has checked it. A token needs no such check, because its way comes first.
func refuseUnchecked(g *Guard) {
	a, all := g.Spec.Authentication, []condition(nil)
	if valueOf(a.Basic).ForwardCredentials && a.JWT != nil {
		all = append(all, g.ways.only(not(presents(a, byBasic)), byJWT))
	}
	if valueOf(a.APIKey).ForwardCredentials && (a.JWT != nil || a.Basic != nil) {
		for _, place := range keyPlaces(a.APIKey) {
			if place.Header != "authorization" && !readsTokenFrom(a.JWT, place) {
				all = append(all, g.ways.only(not(presentIn(place, false, anyText)), byJWT, byBasic))
			}
		}
	}
	if len(all) > 0 {
		g.demand("authentication", all...)
	}
}

func readsTokenFrom(jwt *v1alpha1.JWT, place v1alpha1.TokenSource) bool {
	return slices.ContainsFunc(valueOf(jwt).From, func(s v1alpha1.TokenSource) bool {
		return strings.EqualFold(s.Header, place.Header) && s.Cookie == place.Cookie && s.Query == place.Query
	})
}
