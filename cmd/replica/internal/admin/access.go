package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// Users authenticates and authorizes the owners of bearer tokens, as installation.Authorizer does.
type Users interface {
	Check(ctx context.Context, token, method, path string) error
	Name(ctx context.Context, token string) (string, error)
}

// probes can be requested without credentials. Such requests get only a status code: the body may name replicas and
// volumes, and is only for clients that may read the view.
var probes = []string{"/livez", "/readyz", "/healthz"}

// tokenOf returns the bearer token of a request, "" = none.
func tokenOf(req *http.Request) string {
	scheme, token, _ := strings.Cut(req.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// withToken passes on probes, and requests whose bearer token authorizes them.
func withToken(h http.Handler, users Users) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		token := tokenOf(req)
		if slices.Contains(probes, req.URL.Path) {
			if token == "" || users.Check(req.Context(), token, http.MethodGet, "/v1/view") != nil {
				w = statusOnly{w}
			}
			h.ServeHTTP(w, req)
			return
		}
		if token == "" {
			w.Header().Set("WWW-Authenticate", "Bearer")
			http.Error(w,
				"a bearer token of the home cluster is required: use fleetgate --context, or kubectl create token",
				http.StatusUnauthorized)
			return
		}
		method, path := req.Method, req.URL.Path
		if method == http.MethodPost && path == "/v1/plan" { // so that CI needs no right to POST
			method, path = http.MethodGet, "/v1/explain"
		}
		if err := users.Check(req.Context(), token, method, path); err != nil {
			err = denial(err)
			http.Error(w, err.Error(), statusOf(err))
			return
		}
		h.ServeHTTP(w, req)
	})
}

// denial gives an error of Users its status.
func denial(err error) error {
	switch {
	case errors.Is(err, installation.ErrUnauthenticated):
		return Errorf(http.StatusUnauthorized, "%w", err)
	case errors.Is(err, installation.ErrForbidden):
		return Errorf(http.StatusForbidden, "%w", err)
	}
	return Errorf(http.StatusServiceUnavailable, "the home cluster did not answer the authentication request: %w", err)
}

// statusOnly drops the body of a response.
type statusOnly struct{ http.ResponseWriter }

func (statusOnly) Write(b []byte) (int, error) { return len(b), nil }

// user is who makes a request.
type user struct {
	owner  string // of the token; "" = the port authenticates nobody
	stated string // by the client, which can state any name
}

// String returns the name for the history. A stated name counts only where no token names a person: people whose
// kubeconfig has no token share one ServiceAccount.
func (u user) String() string {
	stated := shortened(u.stated, 64)
	if stated != "" && strings.HasSuffix(u.owner, ":fleetgate-cli") {
		return stated + " (as fleetgate-cli)"
	}
	return cmp.Or(u.owner, stated)
}

// shortened returns valid UTF-8 of at most n bytes.
func shortened(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }

// identify returns who makes the request. An action is refused if the owner of its token cannot be named.
func (c *call) identify() (u user, err error) {
	u.stated, _ = url.PathUnescape(c.req.Header.Get(api.UserHeader)) // "" if it is malformed
	if c.users == nil {
		return u, nil
	}
	if u.owner, err = c.users.Name(c.req.Context(), tokenOf(c.req)); err != nil {
		return u, denial(err)
	}
	return u, nil
}

type userKey struct{}

// User returns who asks for a Change, given its context and the name that its body states, if any.
func User(ctx context.Context, stated string) string {
	u, _ := ctx.Value(userKey{}).(user)
	u.stated = cmp.Or(stated, u.stated)
	return u.String()
}
