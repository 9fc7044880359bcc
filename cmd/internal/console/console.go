// Package console serves the web console. The console consists of plain ES modules that are embedded in the binary and
// read the admin API with GET requests. A replica serves the modules on its admin port. `fleetgate console` serves them
// on the user's machine, through a Proxy that adds the user's credentials.
package console

import (
	"embed"
	"net/http"
)

// Path is where the console is served.
const Path = "/ui/"

//go:embed ui/*.html ui/*.css ui/*.js ui/*.svg
var files embed.FS

// contentSecurityPolicy lets the page load only its own files and talk only to its own server. It forbids parsing
// strings as markup, and forbids other pages to frame the console.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
	"connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
	"require-trusted-types-for 'script'; trusted-types 'none'"

// Files returns the handler for the static files under Path. The files contain no cluster data.
func Files() http.Handler {
	server := http.FileServerFS(files)
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		setSecurityHeaders(w.Header())
		server.ServeHTTP(w, req)
	})
}

// setSecurityHeaders sets the headers that keep other sites from reading a response and caches from storing it.
func setSecurityHeaders(h http.Header) {
	h.Set("Content-Security-Policy", contentSecurityPolicy)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
}
