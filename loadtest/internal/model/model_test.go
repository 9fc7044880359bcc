// SPDX-License-Identifier: Apache-2.0

package model

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

// clientOf connects a client to a handler through a network in memory.
func clientOf(t *testing.T, handler http.Handler) Client {
	return Client{Transport: httptest.NewTestServer(t, handler).Client().Transport, Address: "example.com"}
}

func wantMetrics(t *testing.T, server http.Handler, lines ...string) {
	t.Helper()
	synctest.Wait()
	page := httptest.NewRecorder()
	server.ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
	for _, line := range lines {
		if !strings.Contains(page.Body.String(), "\nvllm:"+line+"\n") {
			t.Errorf("the metrics lack %q:\n%s", line, page.Body)
		}
	}
}

func TestRequestsWaitForASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := NewServer("a", io.Discard)
		client := clientOf(t, server)
		for range Slots {
			go client.Complete(t.Context(), Request{Tokens: 10})
		}
		wantMetrics(t, server, "num_requests_running 4", "num_requests_waiting 0", "kv_cache_usage_perc 1")
		impatient, leave := context.WithCancel(t.Context())
		go client.Complete(impatient, Request{Tokens: 10})
		wantMetrics(t, server, "num_requests_waiting 1")
		leave()
		wantMetrics(t, server, "num_requests_waiting 0")
		got, err := client.Complete(t.Context(), Request{Tokens: 5})
		if want := (Response{Status: 200, Pod: "a", FirstEvent: 11 * TokenTime}); err != nil || got != want {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
		wantMetrics(t, server, "num_requests_running 0")
	})
}

func TestRefusedRequestsAreLoggedToo(t *testing.T) {
	var received strings.Builder
	client := clientOf(t, NewServer("a", &received))
	if _, err := client.Complete(t.Context(), Request{ID: "large", PromptBytes: 2 << 20, Buffered: true}); err != nil {
		t.Error(err)
	}
	got, err := client.Complete(t.Context(), Request{ID: "refused", Status: 429})
	if err == nil || got != (Response{Status: 429, Pod: "a"}) || received.String() != "large\nrefused\n" {
		t.Errorf("got %+v, %v, and the log %q", got, err, received.String())
	}
}

func TestClientNoticesDamage(t *testing.T) {
	server := NewServer("a", io.Discard)
	for name, proxy := range map[string]http.HandlerFunc{
		"changed body": func(w http.ResponseWriter, r *http.Request) {
			r.Body = io.NopCloser(io.MultiReader(r.Body, strings.NewReader(" ")))
			server.ServeHTTP(w, r)
		},
		"cut stream": func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), 2*TokenTime)
			defer cancel()
			server.ServeHTTP(w, r.WithContext(ctx))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got, err := clientOf(t, proxy).Complete(t.Context(), Request{Tokens: 5}); err == nil || got.Status != 200 {
				t.Errorf("%s: got %+v, %v; want the status 200 and an error", name, got, err)
			}
		})
	}
}
