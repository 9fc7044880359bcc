// Package loopback protects HTTP servers that listen on loopback and trust everybody there. The user of the machine
// also has a browser, and any page in it can send requests to loopback.
package loopback

import (
	"net"
	"net/http"
	"strings"
)

// RejectWebPages passes on requests to h, except those that a web page makes a browser send. Such a request names the
// page's origin or, if the page's own name was made to resolve to this machine (DNS rebinding), a host that is not
// loopback.
func RejectWebPages(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		site, origin := req.Header.Get("Sec-Fetch-Site"), req.Header.Get("Origin")
		own := req.Method == http.MethodGet && origin == "http://"+req.Host // as when the console loads its modules
		if origin != "" && !own || site != "" && site != "none" && site != "same-origin" {
			http.Error(w, "requests from web pages are rejected", http.StatusForbidden)
			return
		}
		if !IsHost(req.Host) {
			http.Error(w, "use localhost or a loopback address instead of "+req.Host, http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, req)
	})
}

// IsHost reports whether a host, with or without a port, is certain to be this machine.
func IsHost(hostport string) bool {
	host, _, err := net.SplitHostPort(hostport)
	if err != nil {
		host = hostport
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return strings.EqualFold(host, "localhost") || ip != nil && ip.IsLoopback()
}
