package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/loopback"
)

// Server is the handler of the admin port.
type Server struct {
	// StartupError returns the error that prevents the replica from opening its stored state, if any. The field may be
	// nil.
	StartupError func() error

	authorizer         Authorizer
	log                *slog.Logger
	authorizingHandler http.Handler
	routes             atomic.Pointer[http.ServeMux] // nil until Open
}

// NewServer returns a Server that has no endpoints yet. In a cluster every pod can reach the admin port, so the Server
// serves only the requests that authorizer allows. If authorizer is nil, the caller must listen on loopback, because
// the Server then rejects only requests from web pages.
func NewServer(authorizer Authorizer, log *slog.Logger) *Server {
	s := &Server{authorizer: authorizer, log: log}
	s.authorizingHandler = loopback.RejectWebPages(http.HandlerFunc(s.dispatch))
	if authorizer != nil {
		s.authorizingHandler = requireToken(http.HandlerFunc(s.dispatch), authorizer)
	}
	return s
}

// Open starts serving the given endpoints, and records their actions in journal.
func (s *Server) Open(table []Endpoint, journal *Journal) {
	mux := http.NewServeMux()
	for _, e := range table {
		turn := make(chan struct{}, 1)
		handler := func(dryRun bool) http.HandlerFunc {
			return func(w http.ResponseWriter, req *http.Request) {
				c := &endpointCall{w: w, req: req, endpoint: &e, semaphore: turn, authorizer: s.authorizer, journal: journal,
					log: s.log, dryRun: dryRun}
				if err := c.serve(); err != nil {
					http.Error(w, err.Error(), httpStatusOf(err))
				}
			}
		}
		mux.Handle(e.Route, handler(false))
		if e.Handler.mutates {
			mux.Handle(e.Method()+" "+api.DryRunPath(e.Path()), handler(true))
		}
	}
	s.routes.Store(mux)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	// These headers stop other sites from loading a response as a script or an image. They are needed for browsers that
	// do not send Sec-Fetch-Site, whose cross-site requests cannot be recognized.
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	if !acceptsJSON(req.Header) {
		s.authorizingHandler.ServeHTTP(w, req)
		return
	}
	converted := &jsonErrorWriter{ResponseWriter: w}
	s.authorizingHandler.ServeHTTP(converted, req)
	converted.flushError()
}

// dispatch passes a request to its endpoint. It answers /livez even before Open has been called. Otherwise the kubelet
// would restart a replica that is still loading, which would only delay the startup.
func (s *Server) dispatch(w http.ResponseWriter, req *http.Request) {
	switch routes := s.routes.Load(); {
	case routes != nil:
		routes.ServeHTTP(w, req)
	case req.URL.Path == "/livez":
		ServeLiveness(w, req)
	default:
		http.Error(w, s.unavailableReason(), http.StatusServiceUnavailable)
	}
}

func (s *Server) unavailableReason() string {
	if s.StartupError != nil {
		if err := s.StartupError(); err != nil {
			return "this replica cannot start: " + err.Error()
		}
	}
	return "this replica is opening its state, or waiting for the group's because its own is damaged: see its log"
}

// ServeLiveness answers a liveness probe.
func ServeLiveness(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") }

// endpointCall holds the state of one request to an endpoint.
type endpointCall struct {
	w          http.ResponseWriter
	req        *http.Request
	endpoint   *Endpoint
	semaphore  chan struct{} // full while a request of a Serial endpoint runs
	authorizer Authorizer
	journal    *Journal
	log        *slog.Logger
	fields     bodyFields // set once the body is decoded
	dryRun     bool
}

func (c *endpointCall) serve() error {
	if err := c.checkParameters(); err != nil {
		return err
	}
	return contain.Call(c.log, "answering "+c.endpoint.Route, func() error { return c.endpoint.Handler.serve(c) })
}

// runSeriallyIfNeeded calls f. If the endpoint is Serial, it first waits until no other request to the endpoint is
// running.
func (c *endpointCall) runSeriallyIfNeeded(f func(context.Context) error) error {
	ctx := c.req.Context()
	if c.endpoint.OneAtATime {
		select {
		case c.semaphore <- struct{}{}:
			defer func() { <-c.semaphore }()
		case <-ctx.Done():
			return Errorf(http.StatusServiceUnavailable, "waiting for an earlier request: %w", ctx.Err())
		}
	}
	return f(ctx)
}

// respondWith calls f and sends its result. For a Serial endpoint, it lets the next request start before it sends the
// result, so that a slow client does not delay other clients.
func respondWith[A any](c *endpointCall, f func(context.Context) (A, error)) error {
	var answer A
	if err := c.runSeriallyIfNeeded(func(ctx context.Context) (err error) {
		answer, err = f(ctx)
		return err
	}); err != nil {
		return err
	}
	return c.respond(answer)
}

func (c *endpointCall) respond(answer any) error {
	if _, none := answer.(None); none {
		c.w.WriteHeader(http.StatusNoContent)
		return nil
	}
	body, err := json.Marshal(answer)
	if err == nil {
		writeJSON(c.w, append(body, '\n'))
	}
	return err
}

func writeJSON(w http.ResponseWriter, body []byte) {
	w.Header().Set("Content-Type", jsonMediaType)
	_, _ = w.Write(body)
}
