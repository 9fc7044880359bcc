// SPDX-License-Identifier: Apache-2.0

package keycloak

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/browser"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
)

const (
	host, callbackPath = "wiki.example.com", "/oauth2/default/wiki/callback"
	logins, refreshes  = "fleetgate_logins_total", "fleetgate_login_refreshes_total"
	patience           = 2 * time.Minute
	admitted, refused  = "ann@example.com", "have no access" // The backend shows the header X-Email.
)

type lab struct {
	*gateway
	keycloak         *server
	browser          *browser.Browser
	clientID, annsID string // in Keycloak's admin API
}

// TestMeasureKeycloak applies the example of the page on OIDC, and the advice for Keycloak, one step after another.
func TestMeasureKeycloak(t *testing.T) {
	page, err := os.ReadFile("../../../deploy/docs/oidc.md")
	must(t, err)
	_, manifest, _ := strings.Cut(string(page), "```yaml\n")
	manifest, _, _ = strings.Cut(manifest, "```")
	manifest = replace(t, manifest, "anyOf: [staff]", "anyOf: [/staff]")
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		t.Skip("make measure runs it")
	}
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+t.TempDir()+"/none") // Keycloak must not use the machine's D-Bus.
	cert, err := certs.New(&x509.Certificate{Subject: pkix.Name{CommonName: host}, DNSNames: []string{host},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: time.Now(), NotAfter: time.Now().AddDate(0, 3, 0)}, nil)
	must(t, err)
	l := &lab{keycloak: startKeycloak(t, cert)}
	l.gateway = startGateway(t, cert, replace(t, manifest, "https://login.example.com", l.keycloak.url+"/realms/corp"))
	l.clientID, l.annsID = l.keycloak.createRealm(l.url(callbackPath))
	key := sha256.Sum256(cert.Leaf.RawSubjectPublicKeyInfo)
	l.browser = browser.Start(t, "--ignore-certificate-errors-spki-list="+base64.StdEncoding.EncodeToString(key[:]),
		"--host-resolver-rules=MAP "+host+" 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
	l.awaitStatus(0, "")
	l.checkDefaults()
	l.trustPrivateCA()
	l.mistypeSecret()
	l.admitByGroup()
	l.admitByRole()
	session := l.refreshAtBothEnvoys()
	l.surviveOutage(session)
	l.revoke(session)
}

func (l *lab) trustPrivateCA() {
	p := l.browser.NewPage(l.t)
	defer p.Close()
	p.Navigate(l.url("/"))
	p.WaitForText("p", "cannot be reached")
	l.awaitStatus(2, "AccessPolicy default/wiki: ProviderFailing: .*caConfigMapRef")
	l.edit("clientID: wiki", "clientID: wiki\n      caConfigMapRef: {name: ca}")
	l.awaitStatus(0, "")
}

func (l *lab) mistypeSecret() {
	l.keycloak.admin("PUT /corp/clients/"+l.clientID, `{"secret": "another"}`)
	l.logIn("ann", "has not confirmed the login").Close()
	l.awaitStatus(2, "AccessPolicy default/wiki: ProviderFailing: .*refuses the client")
	l.edit(clientSecret, "another")
	l.awaitStatus(0, "")
}

// admitByGroup begins with the wrong account, and ends with the first of ten logins, which has a long URL.
func (l *lab) admitByGroup() {
	l.keycloak.addGroupsMapper(l.clientID)
	p := l.logIn("bob", refused)
	defer p.Close()
	p.Click("a", "Log out")
	p.WaitForText("body", "You are logged out")

	long, first := l.url("/first?"+strings.Repeat("a=b&", 1500)), ""
	p.Navigate(long)
	p.WaitForText("#kc-login", "")
	p.Eval("location.href", &first)
	for i := range 9 {
		p.Navigate(l.url(fmt.Sprint("/", i)))
	}
	p.Navigate(first)
	p.Wait("location.href == " + browser.Quote(first))
	submit(p, "ann")
	p.WaitForText("body", admitted)
	p.Wait("location.href == " + browser.Quote(long))
	devtest.Until(l.t, "the access log names the check", patience, func() bool {
		return strings.Contains(l.logs("access.log"), " refused_by=default/wiki:claims\n")
	})
	if ok := l.counts(logins, "ok"); ok[0]+ok[1] != 2 || !l.hasCounted(logins, "error") {
		l.t.Errorf("want two logins and an error, got %v and %v", ok, l.counts(logins, "error"))
	}
}

func (l *lab) admitByRole() {
	l.edit("{name: groups, anyOf: [/staff]}", "{name: realm_access.roles, anyOf: [editor]}")
	l.logIn("ann", refused).Close()
	if !strings.Contains(l.logs("agent.log"), "absent=realm_access.roles") {
		l.t.Error("no agent has logged that the roles are absent")
	}
	l.keycloak.addRolesToIDToken()
	l.logIn("ann", admitted).Close()
	l.logIn("bob", refused).Close()
}

// refreshAtBothEnvoys switches on "Revoke Refresh Token" as the manual advises, and shortens the tokens' lifetime.
func (l *lab) refreshAtBothEnvoys() *http.Client {
	l.keycloak.admin("PUT /corp", `{"revokeRefreshToken": true, "refreshTokenMaxReuse": 1, "accessTokenLifespan": 6}`)
	session := l.sessionOf(l.logIn("ann", admitted))
	devtest.Until(l.t, "each Envoy has refreshed the session three times", patience, func() bool {
		var wg sync.WaitGroup
		for range 6 {
			wg.Go(func() {
				if status := l.get(session); status != http.StatusOK {
					l.t.Errorf("a request with the session got %d", status)
				}
			})
		}
		wg.Wait()
		if l.hasCounted(refreshes, "refused") {
			l.t.Fatal("Keycloak has refused a refresh")
		}
		each := l.counts(refreshes, "ok")
		return min(each[0], each[1]) >= 3
	})
	return session
}

func (l *lab) surviveOutage(session *http.Client) {
	l.keycloak.stop()
	l.awaitAnswer(session, http.StatusServiceUnavailable)
	l.awaitStatus(2, "AccessPolicy default/wiki: ProviderFailing: .*down or unreachable")
	if !l.hasCounted(refreshes, "error") {
		l.t.Error("no failed refresh is counted")
	}
	l.keycloak.start()
	l.awaitStatus(0, "") // The finding must end without another request.
	l.awaitAnswer(session, http.StatusOK)
}

func (l *lab) revoke(session *http.Client) {
	l.keycloak.admin("POST /corp/users/"+l.annsID+"/logout", "")
	l.awaitAnswer(session, http.StatusUnauthorized)
	if !l.hasCounted(refreshes, "refused") {
		l.t.Error("no refused refresh is counted")
	}
}

// logIn logs a user in with a new browser profile, and waits for a text.
func (l *lab) logIn(user, want string) *browser.Page {
	l.t.Helper()
	p := l.browser.NewPage(l.t)
	p.Navigate(l.url("/"))
	submit(p, user)
	p.WaitForText("body", want)
	return p
}

// submit fills in Keycloak's login form.
func submit(p *browser.Page, user string) {
	p.Wait(`document.readyState == "complete" && (document.querySelector("#username").value = ` + browser.Quote(user) +
		`) && (document.querySelector("#password").value = ` + browser.Quote(password) + ")")
	p.Click("#kc-login", "")
}

// sessionOf moves the cookies of a page to a client that opens a connection for each request, so that its requests
// reach both Envoys.
func (l *lab) sessionOf(p *browser.Page) *http.Client {
	defer p.Close()
	var stored struct {
		Cookies []struct{ Name, Value string }
	}
	must(l.t, json.Unmarshal(p.Call("Network.getCookies", nil), &stored))
	jar, err := cookiejar.New(nil)
	must(l.t, err)
	for _, c := range stored.Cookies {
		jar.SetCookies(&url.URL{Scheme: "https", Host: host}, []*http.Cookie{{Name: c.Name, Value: c.Value}})
	}
	transport := l.keycloak.client.Transport.(*http.Transport).Clone()
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", fmt.Sprint("127.0.0.1:", l.port))
	}
	return &http.Client{Jar: jar, Transport: transport, Timeout: patience}
}

func (l *lab) get(session *http.Client) (status int) {
	resp, err := session.Get(l.url("/"))
	if err != nil {
		l.t.Error(err)
		return 0
	}
	defer resp.Body.Close()
	return resp.StatusCode
}

func (l *lab) awaitAnswer(session *http.Client, status int) {
	l.t.Helper()
	devtest.Until(l.t, fmt.Sprint("the session gets ", status), patience, func() bool { return l.get(session) == status })
}

func replace(t *testing.T, manifest, old, next string) string {
	t.Helper()
	if !strings.Contains(manifest, old) {
		t.Fatalf("the manual's example lacks %q", old)
	}
	return strings.Replace(manifest, old, next, 1)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
