// Package console serves the web console: plain ES modules that are embedded in the program, and that read the admin
// API with GET. A replica serves them on its admin port. `fleetgate console` serves them on the user's machine, beside
// a Proxy that adds the user's credentials.
package console

import (
	"embed"
	"net/http"
)

// Path is where the console is served.
const Path = "/ui/"

//go:embed ui/*.html ui/*.css ui/*.js ui/*.svg
var files embed.FS

// policy lets the page load only its own files, talk only to its own server, and parse no string as markup. No other
// page may frame it.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
	"require-trusted-types-for 'script'; trusted-types 'none'"

// Files returns the handler of the pages below Path. They contain no data.
func Files() http.Handler {
	server := http.FileServerFS(files)
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		isolate(w.Header())
		server.ServeHTTP(w, req)
	})
}

// isolate sets the headers that keep a response from other sites, and from caches.
func isolate(h http.Header) {
	h.Set("Content-Security-Policy", policy)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
}
