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

// Authorizer authenticates and authorizes the owners of bearer tokens. installation.Authorizer implements it.
type Authorizer interface {
	Check(ctx context.Context, token, method, path string) error
	Name(ctx context.Context, token string) (string, error)
}

// probePaths lists the paths that need no credentials. Their response bodies may name replicas and volumes, so only
// clients that are allowed to read /v1/view get the body. All other clients get only the status code.
var probePaths = []string{"/livez", "/readyz", "/healthz"}

// bearerToken returns the request's bearer token, or "" if it has none.
func bearerToken(req *http.Request) string {
	scheme, token, _ := strings.Cut(req.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// requireToken returns a handler that passes a request to h only if the request's bearer token authorizes it, or if its
// path is in probePaths.
func requireToken(h http.Handler, users Authorizer) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		token := bearerToken(req)
		if slices.Contains(probePaths, req.URL.Path) {
			if token == "" || users.Check(req.Context(), token, http.MethodGet, "/v1/view") != nil {
				w = statusOnlyWriter{w}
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
		// POST /v1/plan changes nothing. Authorize it as GET /v1/explain, so that CI jobs need no permission to POST.
		if method == http.MethodPost && path == "/v1/plan" {
			method, path = http.MethodGet, "/v1/explain"
		}
		if err := users.Check(req.Context(), token, method, path); err != nil {
			err = authError(err)
			http.Error(w, err.Error(), httpStatusOf(err))
			return
		}
		h.ServeHTTP(w, req)
	})
}

// authError wraps an error from an Authorizer with the matching HTTP status.
func authError(err error) error {
	switch {
	case errors.Is(err, installation.ErrUnauthenticated):
		return Errorf(http.StatusUnauthorized, "%w", err)
	case errors.Is(err, installation.ErrForbidden):
		return Errorf(http.StatusForbidden, "%w", err)
	}
	return Errorf(http.StatusServiceUnavailable, "the home cluster did not answer the authentication request: %w", err)
}

// statusOnlyWriter discards the body of a response.
type statusOnlyWriter struct{ http.ResponseWriter }

func (statusOnlyWriter) Write(b []byte) (int, error) { return len(b), nil }

// user identifies the sender of a request.
type user struct {
	tokenOwner  string // empty if the admin port does not authenticate clients
	claimedName string // sent by the client, and not verified
}

// String returns the user's name for the history, which is normally the owner of the token. It uses the unverified name
// from the client if there is no token, or if the token belongs to the ServiceAccount fleetgate-cli. That
// ServiceAccount does not identify a user, because all users without a token in their kubeconfig share it.
func (u user) String() string {
	stated := truncate(u.claimedName, 64)
	if stated != "" && strings.HasSuffix(u.tokenOwner, ":fleetgate-cli") {
		return stated + " (as fleetgate-cli)"
	}
	return cmp.Or(u.tokenOwner, stated)
}

// truncate shortens s to at most n bytes of valid UTF-8.
func truncate(s string, n int) string { return strings.ToValidUTF8(s[:min(len(s), n)], "") }

// identifyUser returns the sender of the request. It returns an error if the token's owner cannot be determined, and
// the caller must then refuse the request.
func (c *endpointCall) identifyUser() (u user, err error) {
	u.claimedName, _ = url.PathUnescape(c.req.Header.Get(api.UserHeader)) // "" if it is malformed
	if c.authorizer == nil {
		return u, nil
	}
	if u.tokenOwner, err = c.authorizer.Name(c.req.Context(), bearerToken(c.req)); err != nil {
		return u, authError(err)
	}
	return u, nil
}

type userContextKey struct{}

// UserName returns the name of the user who requested a Mutation. ctx is the Mutation's context, and nameInBody is the
// user name in the request body, if any.
func UserName(ctx context.Context, nameInBody string) string {
	u, _ := ctx.Value(userContextKey{}).(user)
	u.claimedName = cmp.Or(nameInBody, u.claimedName)
	return u.String()
}
