package policytest

import (
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/fcgi"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// These are hashes of the password wonderland, by bcrypt with the costs 5 and 14.
const (
	cheapHash  = "$2y$05$abcdefghijklmnopqrstuuA0vov2GDneHB3.8.cv9UF9g.RdvScIW"
	costlyHash = "$2b$14$abcdefghijklmnopqrstuu3RS90J05dI/oVYNg86Xabdk8x5qTug2"
)

// suiteBackends are the pods behind the Services of the cases.
type suiteBackends struct {
	*nginxBackends
	ports map[string][]int // The key is the name of a Service, less the name of its case.
}

// startSuiteBackends also returns the Secrets and the Services that all cases share.
func startSuiteBackends(t *testing.T) (*suiteBackends, string) {
	shared, manifests := startNginxBackends(t)
	serve := func(name string, start func(*httptest.Server)) int {
		s := httptest.NewUnstartedServer(obliging(name))
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		start(s)
		t.Cleanup(func() { s.CloseClientConnections(); s.Close() })
		return s.Listener.Addr().(*net.TCPAddr).Port
	}
	plain := (*httptest.Server).Start
	one, two, three := serve("one", plain), serve("two", plain), serve("three", plain)
	scripts := serve("", func(s *httptest.Server) { go fcgi.Serve(s.Listener, calledAs("scripts")) })
	manifests += startFirewall(t).ofChart()
	_, fallback := selfSigned(t, "fallback")
	manifests += fallback + opaqueSecret("keyless", "note", "none") + opaqueSecret("user-map", "alice", cheapHash) +
		opaqueSecret("hashless", "auth", "alice:") + opaqueSecret("costly", "auth", "alice:"+costlyHash)
	return &suiteBackends{shared, map[string][]int{"one": {one}, "two": {two}, "trio": {one, two, three}, "empty": {},
		"secure": {serve("secure", shared.withTLS)}, "scripts": {scripts}}}, manifests
}

// servicesOf returns the Services that a case names. Cases share none, since ingress-nginx keeps canaries and sessions
// for a Service, and not for a path.
func (b *suiteBackends) servicesOf(c *suiteCase) (out string) {
	for _, kind := range slices.Sorted(maps.Keys(b.ports)) {
		name := c.name + "-" + kind
		if !strings.Contains(c.text, name) {
			continue
		}
		out += "---\napiVersion: v1\nkind: Service\nmetadata: {name: " + name + "}\nspec: {ports: [{port: 80}]}\n"
		for i, port := range b.ports[kind] {
			_, slice, _ := strings.Cut(serviceAt(name, port), "]}\n")
			out += strings.Replace(slice, name, fmt.Sprint(name, "-", i), 1)
		}
	}
	return out
}

// obliging is like calledAs, but accepts any upgrade, and takes a status, a header and a size from the query.
func obliging(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		query := req.URL.Query()
		if key, value, ok := strings.Cut(query.Get("header"), ":"); ok {
			w.Header().Set(key, value)
		}
		status, _ := strconv.Atoi(query.Get("status"))
		size, _ := strconv.Atoi(query.Get("size"))
		switch {
		case req.Header.Get("Upgrade") != "":
			acceptUpgrade(w, req.Header.Get("Upgrade"))
		case status != 0:
			w.WriteHeader(status)
			fmt.Fprintf(w, "page of %s\n", name)
		case size != 0:
			w.Header().Set("Content-Length", query.Get("size"))
			fmt.Fprint(w, strings.Repeat("x", size))
		default:
			calledAs(name)(w, req)
		}
	}
}

func acceptUpgrade(w http.ResponseWriter, protocol string) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", protocol)
	io.Copy(io.Discard, conn)
}
