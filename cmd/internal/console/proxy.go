package console

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/loopback"
)

// apiEndpoints lists all the admin API endpoints that the console reads.
var apiEndpoints = []string{"overview", "search", "graph", "traffic", "certificate", "explain", "history",
	"drift", "view", "hosts", "host", "policy"}

// Proxy serves the console on a loopback address, and reads the console's data with the user's credentials. Other users
// of the machine can connect to that address too, so a request for data must carry a secret. The secret is sent in a
// header rather than a cookie, because browsers would send a cookie to every port of the host.
type Proxy struct {
	Secret string
	// Read fetches an admin API endpoint, as client.Client.Read does. It is called concurrently.
	Read func(ctx context.Context, page string, into any) error
	// Flags are added to the CLI commands that the console displays, so that those commands connect to the same
	// replicas as the console.
	Flags []string
}

// URL returns the URL of the console on the given host:port. It puts the secret in the URL fragment, because browsers
// do not send the fragment to a server.
func (p Proxy) URL(host string) string {
	return "http://" + host + Path + "#secret=" + url.QueryEscape(p.Secret)
}

// Handler returns the proxy's HTTP handler. It forwards only GET requests for the endpoints that the console reads.
func (p Proxy) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET /{$}", http.RedirectHandler(Path, http.StatusFound))
	mux.Handle("GET "+Path, Files())
	for _, page := range apiEndpoints {
		mux.HandleFunc("GET /v1/"+page, p.forward)
	}
	return loopback.RejectWebPages(mux)
}

func (p Proxy) forward(w http.ResponseWriter, req *http.Request) {
	setSecurityHeaders(w.Header())
	if p.Secret == "" || subtle.ConstantTimeCompare([]byte(req.Header.Get("Fleetgate-Secret")), []byte(p.Secret)) != 1 {
		http.Error(w, "this page lacks the secret: open the address that fleetgate console has printed",
			http.StatusUnauthorized)
		return
	}
	var answer json.RawMessage
	switch err := p.Read(req.Context(), req.URL.Path+"?"+req.URL.Query().Encode(), &answer); {
	case errors.As(err, new(client.Refusal)):
		http.Error(w, err.Error(), http.StatusBadRequest)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadGateway)
	default:
		w.Header().Set("Fleetgate-Flags", url.Values{"flag": p.Flags}.Encode())
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write(WithSeverities(answer))
	}
}
