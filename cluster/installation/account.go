package installation

import (
	"context"
	"net/http"
	"sync"

	"k8s.io/client-go/transport"
)

// accountFallback is an http.RoundTripper that authenticates to the replicas with the user's own token, and falls back
// to a service account token after a 401. That happens if a proxy in front of the API server issued the user's token
// (Rancher), or if the user's credential plugin returns a certificate instead of a token (Teleport).
type accountFallback struct {
	base  http.RoundTripper
	issue func(context.Context) (string, error)

	mu      sync.Mutex
	current http.RoundTripper // adds the token that is in use
}

// RoundTrip implements http.RoundTripper.
func (f *accountFallback) RoundTrip(req *http.Request) (*http.Response, error) {
	f.mu.Lock()
	current := f.current
	f.mu.Unlock()
	resp, err := current.RoundTrip(req.Clone(req.Context())) // credential programs add their header to the request
	hasBody := req.Body != nil && req.Body != http.NoBody
	if err != nil || resp.StatusCode != http.StatusUnauthorized || hasBody && req.GetBody == nil {
		return resp, err
	}
	_ = resp.Body.Close()
	token, err := f.issue(req.Context())
	if err != nil {
		return nil, err
	}
	current = transport.NewBearerAuthRoundTripper(token, f.base)
	f.mu.Lock()
	f.current = current
	f.mu.Unlock()
	again := req.Clone(req.Context())
	if hasBody {
		if again.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	return current.RoundTrip(again)
}
