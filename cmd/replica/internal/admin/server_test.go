package admin

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/fleetgate/fleetgate/cmd/api"
)

var quiet = slog.New(slog.DiscardHandler)

// serverOf returns a Server with a table. Its actions go only to the log.
func serverOf(users Authorizer, table ...Endpoint) *Server {
	s := NewServer(users, quiet)
	s.Open(table, OpenJournal("", nil, nil, quiet))
	return s
}

// ask sends a request such as "GET /livez". header has names and values in turn.
func ask(ctx context.Context, h http.Handler, route, body string, header ...string) *httptest.ResponseRecorder {
	method, path, _ := strings.Cut(route, " ")
	req := httptest.NewRequestWithContext(ctx, method, "http://localhost"+path, strings.NewReader(body))
	req.Header.Set("Content-Type", jsonMediaType)
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, req)
	return w
}

func TestOnlyLivenessIsAnsweredBeforeThereIsAState(t *testing.T) {
	s := NewServer(nil, quiet)
	live, ready := ask(t.Context(), s, "GET /livez", "").Code, ask(t.Context(), s, "GET /readyz", "").Code
	if live != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("livez %d, readyz %d", live, ready)
	}
	s.Open(nil, nil)
	if got := ask(t.Context(), s, "GET /livez", "").Code; got != http.StatusNotFound {
		t.Errorf("then %d", got)
	}
}

func TestErrorsAreJSONOnlyForClientsThatAsk(t *testing.T) {
	s := serverOf(cluster{},
		Endpoint{Route: "GET /v1/broken",
			Handler: Get(func(context.Context) (int, error) { return 0, errors.New("<b>") })},
		Endpoint{Route: "POST /v1/refused", Handler: ReadOnlyPost(func(context.Context, None) (None, error) {
			return None{}, Errorf(http.StatusConflict, "not now")
		})})
	for _, c := range []struct {
		route, body, token string
		want               api.Error
	}{
		{"GET /v1/broken", "", "operator-ann", api.Error{Code: 500, Reason: "InternalServerError", Message: "<b>"}},
		{"POST /v1/refused", "{}", "operator-ann", api.Error{Code: 409, Reason: "Conflict", Message: "not now"}},
		{"POST /v1/refused", "{", "operator-ann",
			api.Error{Code: 400, Reason: "BadRequest",
				Message: "decoding the request body: unexpected end of JSON input"}},
		{"GET /v1/refused", "", "operator-ann",
			api.Error{Code: 405, Reason: "MethodNotAllowed", Message: "Method Not Allowed"}},
		{"GET /v1/none", "", "operator-ann", api.Error{Code: 404, Reason: "NotFound", Message: "404 page not found"}},
		{"GET /v1/broken", "", "viewer", api.Error{Code: 403, Reason: "Forbidden", Message: "forbidden"}},
	} {
		c.want.APIVersion, c.want.Kind = api.Version, "Error"
		for accept, inJSON := range map[string]bool{"": false, "*/*": false, "application/json;q=0": false,
			"application/json": true, "text/plain;q=0.5, Application/JSON; charset=utf-8": true} {
			w := ask(t.Context(), s, c.route, c.body, "Accept", accept, "Authorization", "Bearer "+c.token)
			var got api.Error
			ok := w.Body.String() == c.want.Message+"\n"
			if inJSON {
				ok = json.Unmarshal(w.Body.Bytes(), &got) == nil && got == c.want
			}
			if !ok || w.Code != c.want.Code || inJSON != (w.Header().Get("Content-Type") == jsonMediaType) {
				t.Errorf("%s with Accept %q: %d %v %s, want %+v", c.route, accept, w.Code, w.Header(), w.Body, c.want)
			}
		}
	}
}

func TestSerialEndpointsWaitOnlyForThemselves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		entered, proceed := make(chan bool, 3), make(chan struct{})
		slow := Get(func(context.Context) (None, error) { entered <- true; <-proceed; return None{}, nil })
		quick := Get(func(context.Context) (None, error) { return None{}, nil })
		s := serverOf(nil, Endpoint{Route: "GET /drift", OneAtATime: true, Handler: slow},
			Endpoint{Route: "GET /explain", OneAtATime: true, Handler: quick})
		for range 2 {
			go ask(t.Context(), s, "GET /drift", "")
		}
		synctest.Wait()
		if len(entered) != 1 {
			t.Errorf("%d requests run at once", len(entered))
		}
		if w := ask(t.Context(), s, "GET /explain", ""); w.Code != http.StatusNoContent {
			t.Errorf("another endpoint answers %d", w.Code)
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if w := ask(gone, s, "GET /drift", ""); w.Code != http.StatusServiceUnavailable {
			t.Errorf("a request whose client has gone ends with %d", w.Code)
		}
		close(proceed)
		synctest.Wait()
		if len(entered) != 2 {
			t.Errorf("%d of 2 requests have run", len(entered))
		}
	})
}

func TestPanicFailsOnlyItsRequest(t *testing.T) {
	s := serverOf(nil, Endpoint{Route: "GET /v1/plan", OneAtATime: true,
		Handler: Get(func(context.Context) (None, error) { panic("injected") })})
	for range 2 { // the first must have given up its turn
		if w := ask(t.Context(), s, "GET /v1/plan", ""); w.Code != http.StatusInternalServerError {
			t.Errorf("answered %d %s", w.Code, w.Body)
		}
	}
}
