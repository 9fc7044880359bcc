package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/installation"
)

var hello = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "hello") })

// cluster knows a viewer, and operators whose token is "operator-" and their name.
type cluster struct{}

func (cluster) Check(_ context.Context, token, method, path string) error {
	switch {
	case strings.HasPrefix(token, "operator-"), token == "viewer" && method == http.MethodGet && path == "/v1/view":
		return nil
	case token == "ci-viewer" && method == http.MethodGet && path == "/v1/explain":
		return nil
	case strings.HasSuffix(token, "viewer"):
		return installation.ErrForbidden
	case token == "away":
		return errors.New("connection refused")
	}
	return installation.ErrUnauthenticated
}

func (cluster) Name(_ context.Context, token string) (string, error) {
	if token == "operator-" {
		return "", errors.New("connection refused")
	}
	return strings.TrimPrefix(token, "operator-"), nil
}

// TestAdminPortAuthenticates: in a cluster every pod can reach the admin port, which shows the names and addresses of
// all clusters.
func TestAdminPortAuthenticates(t *testing.T) {
	h := requireToken(hello, cluster{})
	for _, c := range []struct {
		method, path, authorization string
		want                        int
	}{
		{"GET", "/livez", "", 200}, {"GET", "/readyz", "", 200}, {"GET", "/healthz", "", 200},
		{"GET", "/readyz", "Bearer viewer", 200}, {"GET", "/readyz", "Bearer stranger", 200},
		{"GET", "/readyz", "Bearer away", 200},
		{"GET", "/v1/view", "", 401}, {"GET", "/metrics", "", 401}, {"GET", "/v1/hash", "", 401}, {"GET", "/", "", 401},
		{"GET", "/livez/../v1/view", "", 401},
		{"GET", "/v1/view", "Basic viewer", 401}, {"GET", "/v1/view", "Bearer ", 401},
		{"GET", "/v1/view", "Bearer stranger", 401},
		{"GET", "/v1/view", "Bearer viewer", 200}, {"GET", "/v1/view", "bearer viewer", 200},
		{"POST", "/v1/plan", "Bearer ci-viewer", 200}, {"POST", "/v1/plan", "Bearer viewer", 403},
		{"POST", "/v1/plan", "", 401}, {"POST", "/v1/rollback", "Bearer ci-viewer", 403},
		{"POST", "/v1/deletions/release", "Bearer viewer", 403}, {"GET", "/v1/view", "Bearer away", 503},
	} {
		req := httptest.NewRequestWithContext(t.Context(), c.method, "http://replica"+c.path, nil)
		if c.authorization != "" {
			req.Header.Set("Authorization", c.authorization)
		}
		w := httptest.NewRecorder()
		h.ServeHTTP(w, req)
		if w.Code != c.want {
			t.Errorf("%s %s as %q: %d, want %d", c.method, c.path, c.authorization, w.Code, c.want)
		}
		if told := w.Body.Len() > 0; w.Code == 200 && told != strings.HasSuffix(c.authorization, "viewer") {
			t.Errorf("%s %s as %q: the response contains %q", c.method, c.path, c.authorization, w.Body)
		}
	}
}
