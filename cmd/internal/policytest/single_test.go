package policytest

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

const threePlaces = "from: [{header: Authorization, prefix: 'Bearer '}, {cookie: t}, {query: access_token}]"

// unsignedToken names the user root.
var unsignedToken = base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." +
	base64.RawURLEncoding.EncodeToString([]byte(`{"sub":"root","iss":"`+tokenIssuer+`"}`)) + "."

// answersEach sends requests to a host. Each is a path and headers between "|", in which a replacer fills in values.
func (r *rig) answersEach(want, host string, values *strings.Replacer, requests ...string) {
	r.t.Helper()
	for _, request := range requests {
		parts := strings.Split(values.Replace(request), "|")
		r.answers(want, "GET "+host+".example"+parts[0], parts[1:]...)
	}
}

func TestBackendsGetOnlyTheCheckedToken(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	values := strings.NewReplacer("VALID", key.token(nil), "OTHER", key.token(tokenClaims{"sub": "eve"}),
		"UNSIGNED", unsignedToken, "PADDED", strings.ReplaceAll(unsignedToken, ".", "=."),
		"JUNKED", strings.ReplaceAll(unsignedToken, ".e", ".!e!"))
	const onlyValid = "200|> x-user: ann\n|!UNSIGNED|!OTHER|!PADDED"
	const skip = ", skipAuthentication: [{paths: [{exact: /open}]}]"
	r := start(t, textMap("keys", keySet(key))+protected("usual", localJWT(userFromToken))+
		protected("skips", localJWT(userFromToken)+skip)+
		protected("places", localJWT(threePlaces+", "+userFromToken)+onlyAnn)+
		protected("optional", localJWT(threePlaces+", optional: true, "+userFromToken)+skip)+
		protected("prefix", localJWT("from: [{header: X-Token, prefix: 'jwt='}]"))+
		protected("kept", localJWT("from: [{query: t}], optional: true, forwardToken: false"))+
		protected("bare", localJWT("from: [{header: X-Token}]"))+
		protected("report", "mode: Report, "+localJWT(threePlaces)), withAgent)
	inAuthorization := []string{"/|authorization: bEARER UNSIGNED Bearer VALID",
		"/|authorization: bEARER JUNKED Bearer VALID", "/|authorization: \xff UNSIGNED Bearer VALID",
		"/|authorization: Bearer VALID UNSIGNED", "/|authorization: Bearer VALID|authorization: Bearer UNSIGNED",
		"/|authorization: Token UNSIGNED|authorization: Bearer VALID"}
	for _, host := range []string{"usual", "skips"} {
		r.answersEach("403", host, values, inAuthorization...)
		r.answersEach("401", host, values, "/|authorization: Bearer [object Object]",
			"/|authorization: Bearer UNSIGNED")
		r.answersEach("200|> x-user: ann\n", host, values, "/|authorization: Bearer  VALID",
			"/|"+asAlice+"|authorization: Bearer VALID",
			`/|authorization: Signature keyId="https://a.example-instance.org/"|authorization: Bearer VALID`)
	}
	for _, host := range []string{"places", "optional"} {
		r.answersEach("401|www-authenticate: Bearer", host, values, append(inAuthorization,
			"/?%41ccess_token=UNSIGNED", "/?a=1;access_token=UNSIGNED", "/|cookie: a=1, t=UNSIGNED",
			"/?access[token=UNSIGNED", "/?+access_token=PADDED", "/|cookie: t=VALID"+strings.Repeat("; t1=1", 1001),
			"/|cookie: t=UNSIGNED; t=VALID", "/|cookie: t=VALID, t=UNSIGNED",
			"/|cookie: a=1; \xa0t=UNSIGNED", "/|cookie: \u2000t\u2000=UNSIGNED", "/?[access_token]=UNSIGNED",
			"/?%5Baccess_token%5D=UNSIGNED", "/?access_token]%5D=UNSIGNED", "/?%5B[access_token]=UNSIGNED",
			"/|cookie: T=UNSIGNED", "/|authorization: UNSIGNED")...)
		r.answersEach(values.Replace(onlyValid), host, values, "/|authorization: Bearer VALID|cookie: t=OTHER",
			"/|cookie: t=VALID; t=UNSIGNED", "/|cookie: t=VALID|cookie: t=UNSIGNED", "/|cookie: t=VALID; T=UNSIGNED",
			"/|cookie: t=VALID; a=1, t=UNSIGNED", "/|cookie: t=VALID; a=1 t = UNSIGNED",
			"/|cookie: t=VALID|authorization: bEARER UNSIGNED", "/|cookie: t=VALID|authorization: UNSIGNED",
			"/?access_token=VALID&access_token=UNSIGNED", "/?access_token=VALID&access%5Ftoken=UNSIGNED",
			"/?access_token=VALID&a=1;access.token=UNSIGNED", "/?access_token=OTHER|cookie: t=VALID",
			"/?access_token=VALID&access%5Ftoken=PADDED", "/|cookie: t=VALID|authorization: bEARER PADDED",
			"/?access_token=VALID&access+token=UNSIGNED", "/?access_token=VALID&[access_token]=UNSIGNED",
			"/?access_token=VALID&%5Daccess_token=UNSIGNED", "/|cookie: t=VALID; \xa0t=UNSIGNED",
			"/|cookie: t=VALID; \u2000t\u2000=UNSIGNED", "/|cookie: t=VALID; t \xa0=UNSIGNED")
		r.answersEach("200|GET /?a=1&b=2\n|> cookie: a=1; b=2\n", host, values,
			"/?a=1&access_token=OTHER&b=2|authorization: Bearer VALID|cookie: a=1; t=OTHER|cookie: b=2")
		r.answersEach("200|> x-user: ann\n", host, values, "/|cookie: t=VALID; t=VALID",
			"/|cookie: t=VALID; prefs=a=1,t=dark",
			"/|cookie: t=VALID"+strings.Repeat("; a=1", 5000),
			`/?access_token=VALID|authorization: bearer VALID|cookie: a=1; t="VALID"`,
			"/?ACCESS_TOKEN=1&other=OTHER|cookie: T=1; at=OTHER; t=VALID|"+asAlice)
	}
	r.answersEach("403", "places", values, "/|authorization: Bearer OTHER|cookie: t=VALID") // Only eve's counts.
	r.answersEach("200|!x-user", "optional", values, `/|authorization: Signature keyId="https://a.example-instance.org/"`,
		"/?ACCESS_TOKEN=1|cookie: T=1; at=OTHER; a-t=OTHER; t-a=OTHER; t=; a=OTHER",
		"/open|cookie: t=VALID; t=OTHER")
	r.answersEach("200|!x-user", "skips", values, "/open|authorization: Bearer VALID OTHER")
	r.answersEach("401", "kept", values, "/?%74=UNSIGNED")
	r.answersEach("200", "kept", values, "/?T=1", "/?t=VALID")
	r.answersEach("200", "report", values, "/|cookie: t=VALID; t=UNSIGNED")
	r.answersEach("200", "prefix", values, "/|x-token: jwt=VALID", "/|x-token: v4.channel.k8s.io, jwt=VALID")
	r.answersEach("401", "prefix", values, "/|x-token: jwt=VALID|x-token: jwt=UNSIGNED",
		"/|x-token: UNSIGNED jwt=VALID")
	r.answersEach("200", "bare", values, "/|x-token: VALID")
	r.answersEach("401", "bare", values, "/|x-token: VALID|x-token: OTHER")
	r.answersEach("401", "bare", values, "/|x-token: VALID|x-token: UNSIGNED", "/|x-token: VALID UNSIGNED")
}

func TestBackendsGetOnlyTheCheckedKeyOrPassword(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	values := strings.NewReplacer("VALID", key.token(nil), "KEY", annsKey, "ANN", basicLogin(annsPassword),
		"ROOT", strings.Fields(basicLogin("root:guess"))[2])
	keys := func(more string) string {
		return "apiKey: {secretRef: {name: clients}, forwardCredentials: true, " + more + "}"
	}
	const places = "from: [{header: Authorization}, {header: X-Key}, {query: key}, {cookie: key}]"
	r := start(t, staffAndClients+textMap("keys", keySet(key))+protected("usual", "authentication: {"+keys("")+"}")+
		protected("places", "authentication: {"+keys(places)+"}")+
		protected("any", "satisfy: Any, authentication: {"+keys("from: [{header: X-Key}, {query: key}]")+
			", basic: {secretRef: {name: staff}, forwardCredentials: true}, jwt: {issuer: "+tokenIssuer+
			", keys: {configMapRef: {name: keys}}, from: [{cookie: t}]}}"), withAgent)
	r.answersEach("200", "usual", values, "/|x-api-key: KEY|authorization: Bearer own")
	r.answersEach("200", "places", values, "/?key=KEY|authorization: bearer KEY|x-key: KEY|cookie: key=KEY",
		"/?monkey=1&key=KEY|ANN")
	r.answersEach("200|!other", "places", values, "/?key=other|x-key: KEY", "/?key=KEY&k%65y=other",
		"/?key=KEY&a=1;key=other", "/|cookie: key=KEY; a=1, key=other", "/|authorization: Bearer KEY|x-key: other")
	r.answersEach("401|www-authenticate: Bearer", "places", values, "/|x-key: KEY|ANN|authorization: Bearer other")
	r.answersEach("401", "places", values, "/?key=KEY|x-key: other", "/?k%65y=other&key=KEY")
	r.answersEach("200", "any", values, "/|cookie: t=VALID", "/|ANN", "/?key=KEY")
	r.answersEach("403", "any", values, "/|cookie: t=VALID|authorization: Basic ROOT", "/?k%65y=other|ANN",
		"/|cookie: t=VALID|x-key: other", "/|x-key: KEY|authorization: Basic\tROOT",
		"/|x-key: KEY|authorization: x|authorization: Basic ROOT")
	r.answersEach("401", "any", values, "/|ANN|authorization: Basic ROOT")
}

// TestBackendsGetNoCookieOfASession, also if it is repeated. The session that is opened sets the headers.
func TestBackendsGetNoCookieOfASession(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	r := start(t, p.objects()+protected("a", p.login(userFromToken)), providerAgent(&p.ahead, nil))
	b := &browser{rig: r, provider: p}
	b.visits("200", "http://a.example/")
	forged := "cookie: " + b.cookies[0].Name + "=forged"
	r.answers("200|> x-user: id2\n|!> cookie", "GET a.example/", forged, b.cookie())
	r.answers("401", "GET a.example/", b.cookie(), forged)
}
