package policytest

import (
	"net/http"
	"testing"
	"time"
)

const sorryPages = "errorPages: [{codes: [401, 404], body: sorry}]"

// TestErrorPageLosesNoRefreshedSession: the browser could not use its old refresh token again.
func TestErrorPageLosesNoRefreshedSession(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	r := start(t, p.objects()+route("a")+policy("AccessPolicy", "a", "HTTPRoute/a", p.login(refreshing))+
		tuning("edge", "Gateway/edge", sorryPages), providerAgent(&p.ahead, nil))
	r.apply(r.service("web", http.HandlerFunc(scripted)))
	b := &browser{rig: r, provider: p}
	b.visits("200", "http://a.example/")
	r.becomes("404|sorry", "GET a.example/?status=404&set-cookie=own%3D1", b.cookie())
	p.wait(6 * time.Minute)
	b.visits("404|set-cookie", "http://a.example/?status=404")
	b.visits("404|sorry|!set-cookie", "http://a.example/?status=404")
}

// TestErrorPageLosesNothingThatALoginNeeds, of a server's answer or of a backend's challenges.
func TestErrorPageLosesNothingThatALoginNeeds(t *testing.T) {
	t.Parallel()
	r := start(t, route("a")+route("open")+tuning("edge", "Gateway/edge", sorryPages))
	r.apply(r.service("web", http.HandlerFunc(scripted)) + policy("AccessPolicy", "a", "HTTPRoute/a", askAuth) +
		externalAuth("filter", "") + r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		verdict := req.Header.Get("Authorization")
		if verdict == "renew" || verdict == "begin" {
			w.Header()["Set-Cookie"] = []string{"a=1", "b=2"}
		}
		if verdict == "" || verdict == "begin" {
			w.Header().Set("Location", "/login")
			w.WriteHeader(http.StatusUnauthorized)
		}
	})))
	r.becomes("401|sorry", "GET a.example/")
	for _, host := range []string{"a", "filter"} {
		r.answers("401|location: /login|sorry", "GET "+host+".example/")
		r.answers("401|set-cookie: a=1,b=2\n", "GET "+host+".example/", "authorization: begin")
		r.answers("404|sorry", "GET "+host+".example/?status=404&set-cookie=own%3D1", "authorization: valid")
	}
	r.answers("404|set-cookie: a=1,b=2\n", "GET a.example/?status=404", "authorization: renew")

	const challenge = "GET open.example/?status=401&www-authenticate="
	r.answers("401|sorry", challenge+"Bearer+realm%3D%22a%22,error%3D%22b%22,+scope%3Dc")
	for _, two := range []string{"Negotiate&www-authenticate=NTLM", "Bearer+a%3Db&www-authenticate=Basic+realm%3Da"} {
		resp, err := transport.RoundTrip(r.request(challenge+two, ""))
		r.must(err)
		resp.Body.Close()
		if len(resp.Header["Www-Authenticate"]) != 2 {
			t.Errorf("the client gets the challenges %q", resp.Header["Www-Authenticate"])
		}
	}
}
