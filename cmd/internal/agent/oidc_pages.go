package agent

import (
	"fmt"
	"html"
	"net/url"
	"strings"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
)

const providerUnavailableText = "The identity provider cannot be reached. Try again later."

const loginPageFormat = `<!DOCTYPE html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<title>Login</title>
<p>%s</p>
<p><a href="%s">%s</a></p>
</html>
`

// textResponse makes Envoy respond with plain text and the pending Set-Cookie headers.
func (v *oidcRequest) textResponse(code typev3.StatusCode, text string) *authv3.CheckResponse {
	out := deny(code, append(v.jar.setCookieHeaders, overwriteHeader("cache-control", "no-store"))...)
	out.GetDeniedResponse().Body = text + "\n"
	return out
}

// loginPageResponse is like textResponse, but gives a browser a link that starts a login and then returns to path. The
// link is needed where the agent does not redirect to the provider: when a service worker makes a navigation look like
// a script's request, and when the provider fails to refresh the session.
func (v *oidcRequest) loginPageResponse(code typev3.StatusCode, text, path string) *authv3.CheckResponse {
	query := url.Values{returnPathParameter: {v.safeReturnPath(path)}}
	return v.pageResponse(code, text, v.CallbackPath+"?"+query.Encode(), "Log in")
}

// pageResponse responds with a text. A browser also gets a link to a path of the same host.
func (v *oidcRequest) pageResponse(code typev3.StatusCode, text, path, label string) *authv3.CheckResponse {
	out := v.textResponse(code, text)
	if v.acceptsHTML() {
		page := out.GetDeniedResponse()
		page.Body = fmt.Sprintf(loginPageFormat, html.EscapeString(text), html.EscapeString(v.origin+path), label)
		page.Headers = append(page.Headers, overwriteHeader("content-type", "text/html; charset=utf-8"),
			overwriteHeader("content-security-policy", "default-src 'none'"))
	}
	return out
}

// unauthorizedResponse responds with 401 and lists the policy's authentication methods other than OIDC in
// WWW-Authenticate.
//
// All methods go on one header line, Basic first. Container registry clients read only the first scheme of each line,
// and would choose Bearer over Basic if they saw both. Browsers are not offered Basic, because they would show a
// password dialog.
func (v *oidcRequest) unauthorizedResponse() *authv3.CheckResponse {
	out := v.loginPageResponse(typev3.StatusCode_Unauthorized, "Log in with a browser first.", v.GetPath())
	value := v.Challenge
	if v.PasswordChallenge != "" && !v.isBrowser() {
		value = v.PasswordChallenge + ", " + value
	}
	if page := out.GetDeniedResponse(); value != "" {
		page.Headers = append(page.Headers, overwriteHeader("www-authenticate", value))
	}
	return out
}

// isBrowser reports whether the client is a browser, judging by the Sec-Fetch-Mode header. Browsers omit that header
// over plain HTTP, so there it checks User-Agent too.
func (v *oidcRequest) isBrowser() bool {
	return len(v.headers("sec-fetch-mode")) > 0 ||
		!v.jar.secure && strings.HasPrefix(strings.Join(v.headers("user-agent"), ""), "Mozilla/")
}

func (v *oidcRequest) redirect(code typev3.StatusCode, to string) *authv3.CheckResponse {
	return deny(code, append(v.jar.setCookieHeaders, overwriteHeader("cache-control", "no-store"),
		overwriteHeader("location", to))...)
}

// redirectToPath redirects to a path on this host. It prepends the origin, because a browser would otherwise read the
// path //other.example as a host.
func (v *oidcRequest) redirectToPath(path string) *authv3.CheckResponse {
	return v.redirect(typev3.StatusCode_Found, v.origin+path)
}
