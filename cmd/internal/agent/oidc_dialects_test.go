package agent

import (
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// knownProvider is a provider of the manual, as its own documents or source describe it.
type knownProvider struct {
	dialect
	claim   string // the one that the manual names
	refused string // a scope that others need, and that it refuses
}

func hasAll(names ...string) func(url.Values) bool {
	return func(query url.Values) bool {
		return !slices.ContainsFunc(names, func(name string) bool { return query.Get(name) == "" })
	}
}

var knownProviders = map[string]knownProvider{
	"Entra ID": {claim: "groups", refused: "groups", dialect: dialect{
		issuer: "https://login.microsoftonline.com/TENANT-ID/v2.0", secretInBody: true, noRevocation: true,
		scopes: []string{"profile", "email", "offline_access"},
		offline: func(login url.Values) bool { // with prompt=consent, users may need an administrator
			return hasScope("offline_access")(login) && !login.Has("prompt")
		},
		logout: "https://login.microsoftonline.com/TENANT-ID/oauth2/v2.0/logout", logsOut: hasAll()}},
	"Google": {claim: "hd", refused: "groups", dialect: dialect{
		issuer: "https://accounts.google.com", scopes: []string{"profile", "email"},
		offline: func(login url.Values) bool { // the user has consented before
			return login.Get("access_type") == "offline" && login.Get("prompt") == "consent"
		}}},
	"Okta": {claim: "groups", dialect: dialect{
		issuer: "https://ORG.okta.com", offline: hasScope("offline_access"), infoOnly: true, groupsScope: "groups",
		rotates: true, grace: 30 * time.Second,
		logout: "https://ORG.okta.com/oauth2/v1/logout", logsOut: hasAll("id_token_hint")}},
	"Auth0": {claim: "https://example.com/roles", dialect: dialect{
		issuer: "https://TENANT.auth0.com/", offline: hasScope("offline_access"), rotates: true,
		logout: "https://TENANT.auth0.com/oidc/logout", logsOut: hasAll("client_id")}},
	"Keycloak": {claim: "groups", refused: "groups", dialect: dialect{recorded: keycloakDefaults(),
		issuer: "https://HOST/realms/REALM", scopes: []string{"profile", "email", "offline_access"},
		logout: "https://HOST/realms/REALM/protocol/openid-connect/logout", logsOut: hasAll("client_id")}},
	"Dex": {claim: "groups", refused: "roles", dialect: dialect{
		issuer: "https://HOST/dex", scopes: []string{"profile", "email", "groups", "offline_access"},
		offline: hasScope("offline_access"), groupsScope: "groups", rotates: true, noRevocation: true}},
	"GitLab": {claim: "groups", refused: "offline_access", dialect: dialect{
		issuer: "https://gitlab.com", scopes: []string{"profile", "email"}, infoOnly: true, rotates: true}},
	"Cognito": {claim: "cognito:groups", refused: "offline_access", dialect: dialect{
		issuer: "https://cognito-idp.eu-west-1.amazonaws.com/POOL-ID", scopes: []string{"profile", "email", "phone"},
		logout: "https://app.auth.eu-west-1.amazoncognito.com/logout", logsOut: hasAll("client_id", "logout_uri")}},
}

// manualRow returns the settings of a provider in the manual.
func manualRow(t *testing.T, name string) (issuer string, scopes []string, claim string) {
	page, err := os.ReadFile("../../../deploy/docs/login-providers.md")
	row := regexp.MustCompile(`(?m)^\| ` + name + " \\| `(.*?)`.*? \\| (.*?) \\| `(.*?)`").FindSubmatch(page)
	if row == nil {
		t.Fatalf("the manual has no row for %s: %v", name, err)
	}
	scopes = strings.Split(strings.Trim(string(row[2]), "`[]"), ", ")
	if scopes[0] == "the default" {
		scopes = []string{"profile", "email"}
	}
	return strings.ReplaceAll(string(row[1]), "REGION", "eu-west-1"), append(scopes, "openid"), string(row[3])
}

// TestProvidersOfTheManual logs in, refreshes and logs out with the settings of each row.
func TestProvidersOfTheManual(t *testing.T) {
	for name, p := range knownProviders {
		issuer, scopes, claim := manualRow(t, name)
		for _, after := range []string{"", "/bye"} {
			runLogin(t, name+after, p.dialect, func(r *loginRig) {
				r.provider.claims = map[string]any{p.claim: "staff"}
				r.issuer, r.settings.AfterLogoutPath = issuer, after
				r.settings.Session.Scopes, r.settings.Session.Claims = scopes, [][]string{{claim}, {"sub"}}
				for _, mode := range []string{asPage, asScript, asScript} {
					if x := r.answers(mode, 200, r.browse("/app", mode)); x.claims[claim] != "staff" {
						r.Errorf("the claims are %v", x.claims)
					}
					time.Sleep(mockLifetime)
					r.at++
				}
				if to := r.checkLogout(); p.logout != "" && after != "" && !strings.HasPrefix(to, p.logout) {
					r.Errorf("the logout leads to %q", to)
				}
				r.checkLogout() // without a session
			})
		}
	}
}

// checkLogout checks that a logout leads to no error page, and ends at afterLogoutPath. It returns the first redirect.
func (r *loginRig) checkLogout() string {
	to := r.get("/out", asPage).header.Get("Location")
	end := to
	if endpoint, text, _ := strings.Cut(to, "?"); to != "" && endpoint == r.provider.logout {
		query, _ := url.ParseQuery(text)
		end = query.Get("post_logout_redirect_uri") + query.Get("logout_uri")
		if !r.provider.logsOut(query) {
			r.Errorf("the provider refuses %s", to)
		}
	}
	if strings.TrimPrefix(end, appOrigin) != r.settings.AfterLogoutPath || len(r.cookies) > 0 {
		r.Errorf("the logout ends at %q with %d cookies", end, len(r.cookies))
	}
	return to
}

// TestScopesAtProviders checks that the manual's example logs in everywhere, and that the log names a refused scope.
func TestScopesAtProviders(t *testing.T) {
	page, _ := os.ReadFile("../../../deploy/docs/oidc.md")
	example := regexp.MustCompile(`(?m)^ +scopes: \[(.*)\]`).FindSubmatch(page)
	if example == nil {
		t.Fatal("the manual's example has no scopes")
	}
	for name, p := range knownProviders {
		runLogin(t, name, p.dialect, func(r *loginRig) {
			r.settings.Session.Scopes = append(strings.Split(string(example[1]), ", "), "openid")
			r.answers("the example", 200, r.browse("/app", asPage))
			if p.refused != "" {
				r.settings.Session.Scopes = []string{p.refused, "openid"}
				r.answers(p.refused, 403, r.browse("/app", asPage))
				if !strings.Contains(r.log(), "scope "+p.refused) {
					r.Error("the log does not name the scope")
				}
			}
		})
	}
}
