package agent

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

var (
	// errLoginRefused means that the provider refused a user, a code or a token, or returned an invalid ID token.
	errLoginRefused = errors.New("the login is refused")
	// errClientRefused means that the provider refused the client itself, and so refuses every login.
	errClientRefused = fmt.Errorf("%w for this client", errLoginRefused)
	// errNoResponse means that no complete response arrived. The provider may still have acted on the request.
	errNoResponse = errors.New("there is no answer")
)

// isTransient reports whether err is a temporary failure of the provider, which says nothing about the user. Every
// error is transient except a refusal and an oversized session.
func isTransient(err error) bool {
	return err != nil && !errors.Is(err, errLoginRefused) && !errors.Is(err, errSessionTooLarge)
}

// statusError is the unexpected HTTP status of a provider's public document.
type statusError int

func (e statusError) Error() string { return fmt.Sprint("the status is ", int(e)) }

// providerResponse is a complete HTTP response from a provider.
type providerResponse struct {
	status int
	header http.Header
	body   []byte
}

func doRequest(client *http.Client, req *http.Request) (providerResponse, error) {
	resp, err := client.Do(req)
	if err != nil {
		return providerResponse{}, fmt.Errorf("%w: %w", errNoResponse, err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return providerResponse{}, fmt.Errorf("%w of at most %d bytes: %w", errNoResponse, maxProviderBodySize, err)
	}
	return providerResponse{resp.StatusCode, resp.Header, body}, nil
}

// getDocument fetches a public document from a provider. Its errors never wrap errLoginRefused.
func getDocument(ctx context.Context, client *http.Client, url string) (providerResponse, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return providerResponse{}, err
	}
	answer, err := doRequest(client, req)
	if err == nil && answer.status != http.StatusOK {
		err = statusError(answer.status)
	}
	return answer, err
}

// doUserRequest sends a provider a request that concerns one user, such as a token or user info request. If the
// provider rejects the user or the token, the error wraps errLoginRefused. A rejection is a 400, 401 or 403 response
// whose body is not a web page; a web page comes from a firewall or a load balancer. The given secrets are redacted
// from errors.
func doUserRequest(client *http.Client, req *http.Request, secrets ...string) (providerResponse, error) {
	answer, err := doRequest(client, req)
	if err != nil || answer.status/100 == 2 {
		return answer, err
	}
	var stated oauthError
	// Quote the response body in the error only for a POST. The author of an AccessPolicy chooses the URL, and could
	// otherwise use GET requests to copy other servers' responses into the log.
	if req.Method == http.MethodPost {
		_ = json.Unmarshal(answer.body, &stated) // If the body is invalid, the status suffices.
	}
	what := fmt.Sprint("the status is ", answer.status)
	isPage := bytes.HasPrefix(bytes.TrimSpace(answer.body), []byte("<")) && answer.header.Get("WWW-Authenticate") == ""
	verdicts := []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden}
	if isPage || !slices.Contains(verdicts, answer.status) {
		return answer, errors.New(what + stated.logSuffix(secrets))
	}
	return answer, stated.toError(what, secrets...)
}

// oauthError is an error that a provider reports in a response or a callback (RFC 6749, 4.1.2.1 and 5.2).
type oauthError struct {
	Code        string `json:"error"`
	Description string `json:"error_description"`
}

// toError converts e to an error. The error wraps errLoginRefused, unless the code says that the provider itself failed
// or is unavailable.
func (e oauthError) toError(description string, secrets ...string) error {
	refusal := errLoginRefused
	switch e.Code {
	case "server_error", "temporarily_unavailable":
		return errors.New(description + e.logSuffix(secrets))
	case "invalid_client", "unauthorized_client": // Keycloak answers a wrong secret with the second code.
		refusal = errClientRefused
	}
	return fmt.Errorf("%w: %s%s", refusal, description, e.logSuffix(secrets))
}

// logSuffix formats the error for the end of a log message. It redacts secrets, because some providers echo the
// credentials that they refuse.
func (e oauthError) logSuffix(secrets []string) string {
	if e.Code == "" {
		return ""
	}
	text := strings.TrimSuffix(e.Code+": "+e.Description, ": ")
	for _, secret := range secrets {
		if secret != "" {
			text = strings.NewReplacer(secret, "...", url.QueryEscape(secret), "...").Replace(text)
		}
	}
	return fmt.Sprintf(", with the error %.300q", text)
}
