package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// TestChangeSkipsAReplicaThatHangs, and leaves it no request to carry out when it wakes.
func TestChangeSkipsAReplicaThatHangs(t *testing.T) {
	var left atomic.Int64
	hung := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			left.Add(1)
			return
		}
		<-r.Context().Done()
	}))
	defer hung.Close()
	for status, want := range map[int]error{http.StatusOK: nil, http.StatusServiceUnavailable: ErrNoLeader} {
		other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		c := Client{Servers: []string{hung.URL, other.URL}}
		err := ErrNotReached
		for c.Timeout = 50 * time.Millisecond; errors.Is(err, ErrNotReached) && c.Timeout < time.Minute; c.Timeout *= 2 {
			_, err = c.Change(t.Context(), "/v1/rollback", nil) // on a busy machine, both may seem to hang
		}
		if !errors.Is(err, want) || left.Load() > 0 {
			t.Errorf("status %d: got %v, want %v; the replica that hangs has %d changes", status, err, want, left.Load())
		}
		other.Close()
	}
}

func TestRefusalIsTheReasonAlone(t *testing.T) {
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "it is not rolled back", http.StatusConflict)
	}))
	defer replica.Close()
	c := Client{Servers: []string{replica.URL}, Timeout: time.Hour}
	_, changeErr := c.Change(t.Context(), "/v1/rollback", nil)
	_, streamErr := c.Stream(t.Context(), "/v1/backup", "text/plain", func(io.Writer) error { return nil })
	for _, err := range []error{changeErr, streamErr, c.Read(t.Context(), "/v1/drift", nil)} {
		if !errors.As(err, new(Refusal)) || err.Error() != "it is not rolled back" {
			t.Errorf("got %v", err)
		}
	}
}

// TestViewIsRetriedWhereAnyReplicaAnswers: behind a forwarded port, one replica may hang, and one may stop.
func TestViewIsRetriedWhereAnyReplicaAnswers(t *testing.T) {
	for retries, want := range []error{ErrNotReached, ErrNotReached, nil} {
		synctest.Test(t, func(t *testing.T) {
			asked := 0
			c := &Client{Servers: []string{"any"}, Retries: retries, Authenticate: func(context.Context) (http.RoundTripper,
				error) {
				return transportFunc(func(req *http.Request) (*http.Response, error) {
					asked++
					if asked == 1 {
						<-req.Context().Done()
						return nil, req.Context().Err()
					}
					if asked == 2 {
						return nil, io.EOF
					}
					return &http.Response{StatusCode: http.StatusOK,
						Body: io.NopCloser(strings.NewReader(`{"apiVersion": "` + api.Version + `"}`))}, nil
				}), nil
			}}
			if _, err := c.View(t.Context(), api.Query{}); !errors.Is(err, want) {
				t.Errorf("with %d retries: %v, want %v", retries, err, want)
			}
		})
	}
}

// TestSlowAPIServer: authentication takes longer than a replica's timeout. It also hangs once, and so does a replica.
func TestSlowAPIServer(t *testing.T) {
	for name, ask := range map[string]func(context.Context, *Client) error{
		"view":   func(ctx context.Context, c *Client) error { _, err := c.View(ctx, api.Query{}); return err },
		"read":   func(ctx context.Context, c *Client) error { return c.Read(ctx, "/v1/drift", new(any)) },
		"change": func(ctx context.Context, c *Client) error { _, err := c.Change(ctx, "/v1/drain", nil); return err },
	} {
		synctest.Test(t, func(t *testing.T) {
			delays := []time.Duration{time.Hour, 8 * time.Second, time.Hour, 4 * time.Second, 0}
			delay := func(ctx context.Context) error {
				select {
				case <-time.After(delays[0]):
				case <-ctx.Done():
				}
				delays = delays[1:]
				return ctx.Err()
			}
			replica := transportFunc(func(req *http.Request) (*http.Response, error) {
				if err := delay(req.Context()); err != nil {
					return nil, err
				}
				return &http.Response{StatusCode: http.StatusOK,
					Body: io.NopCloser(strings.NewReader(`{"apiVersion": "` + api.Version + `"}`))}, nil
			})
			c := &Client{Servers: []string{"any"}, Retries: 2,
				Authenticate: func(ctx context.Context) (http.RoundTripper, error) { return replica, delay(ctx) }}
			if err := ask(t.Context(), c); err != nil {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

func TestReplicaThatFailsWasReached(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "a bug", http.StatusInternalServerError)
	}))
	defer s.Close()
	c := &Client{Servers: []string{s.URL}}
	_, view := c.View(t.Context(), api.Query{})
	_, change := c.Change(t.Context(), "/v1/rollback", nil)
	for _, err := range []error{c.Read(t.Context(), "/v1/config", new(any)), view, change} {
		if err == nil || errors.Is(err, ErrNotReached) {
			t.Errorf("the error is %v", err)
		}
	}
}
