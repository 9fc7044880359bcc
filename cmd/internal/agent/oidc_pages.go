package agent

import (
	"fmt"
	"html"
	"net/url"
	"strings"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
)

const providerAway = "The identity provider cannot be reached. Try again later."

const loginPage = `<!DOCTYPE html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<title>Login</title>
<p>%s</p>
<p><a href="%s">Log in</a></p>
</html>
`

// answer makes Envoy send a text, with the changes of cookies.
func (v *visit) answer(code typev3.StatusCode, text string) *authv3.CheckResponse {
	out := deny(code, append(v.jar.changes, header("cache-control", "no-store"))...)
	out.GetDeniedResponse().Body = text + "\n"
	return out
}

// offerLogin is like answer, but gives a browser a link that begins a login and returns to a path. The link works also
// where a service worker hides that the browser navigates, and for a session that the provider fails to refresh.
func (v *visit) offerLogin(code typev3.StatusCode, text, path string) *authv3.CheckResponse {
	out := v.answer(code, text)
	if v.acceptsPage() {
		link := v.origin + v.CallbackPath + "?" + url.Values{returnParameter: {v.returnPath(path)}}.Encode()
		page := out.GetDeniedResponse()
		page.Body = fmt.Sprintf(loginPage, html.EscapeString(text), html.EscapeString(link))
		page.Headers = append(page.Headers, header("content-type", "text/html; charset=utf-8"),
			header("content-security-policy", "default-src 'none'"))
	}
	return out
}

// challenge answers 401, and names the other ways to enter. They share one line: the clients of registries read only
// the first scheme of a line, and would prefer Bearer to a password. A browser would answer Basic with a dialog.
func (v *visit) challenge() *authv3.CheckResponse {
	out := v.offerLogin(typev3.StatusCode_Unauthorized, "Log in with a browser first.", v.GetPath())
	value := v.Challenge
	if v.PasswordChallenge != "" && !v.isBrowser() {
		value = v.PasswordChallenge + ", " + value
	}
	if page := out.GetDeniedResponse(); value != "" {
		page.Headers = append(page.Headers, header("www-authenticate", value))
	}
	return out
}

// isBrowser relies on the user agent only without TLS, where browsers send no Sec-Fetch-Mode.
func (v *visit) isBrowser() bool {
	return len(v.headers("sec-fetch-mode")) > 0 ||
		!v.jar.secure && strings.HasPrefix(strings.Join(v.headers("user-agent"), ""), "Mozilla/")
}

func (v *visit) redirect(code typev3.StatusCode, to string) *authv3.CheckResponse {
	return deny(code, append(v.jar.changes, header("cache-control", "no-store"), header("location", to))...)
}

// returnTo leads to a path of this host. Without the origin, the path //other.example would be a host.
func (v *visit) returnTo(path string) *authv3.CheckResponse {
	return v.redirect(typev3.StatusCode_Found, v.origin+path)
}
