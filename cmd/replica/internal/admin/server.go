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
	// Obstacle returns what keeps the replica from opening its state, or nil. It may be nil.
	Obstacle func() error

	users     Users
	log       *slog.Logger
	protected http.Handler
	routes    atomic.Pointer[http.ServeMux] // nil until Open
}

// NewServer returns a Server that has no endpoints yet. In a cluster every pod reaches the port, so users must allow
// each request. If users is nil, the port must be on loopback, and only the requests of web pages are rejected.
func NewServer(users Users, log *slog.Logger) *Server {
	s := &Server{users: users, log: log}
	s.protected = loopback.RejectWebPages(http.HandlerFunc(s.route))
	if users != nil {
		s.protected = withToken(http.HandlerFunc(s.route), users)
	}
	return s
}

// Open begins to serve a table of endpoints, whose actions go to a journal.
func (s *Server) Open(table []Endpoint, journal *Journal) {
	mux := http.NewServeMux()
	for _, e := range table {
		turn := make(chan struct{}, 1)
		handler := func(dryRun bool) http.HandlerFunc {
			return func(w http.ResponseWriter, req *http.Request) {
				c := &call{w: w, req: req, endpoint: &e, turn: turn, users: s.users, journal: journal, log: s.log,
					dryRun: dryRun}
				if err := c.serve(); err != nil {
					http.Error(w, err.Error(), statusOf(err))
				}
			}
		}
		mux.Handle(e.Route, handler(false))
		if e.Handler.changes {
			mux.Handle(e.Method()+" "+api.DryRunPath(e.Path()), handler(true))
		}
	}
	s.routes.Store(mux)
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	// These keep other sites from loading an answer as a script or an image, in browsers that send no Sec-Fetch-Site.
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	if !acceptsJSON(req.Header) {
		s.protected.ServeHTTP(w, req)
		return
	}
	converted := &jsonErrors{ResponseWriter: w}
	s.protected.ServeHTTP(converted, req)
	converted.finish()
}

// route answers /livez even before Open, because a restart by the kubelet would only delay the start further.
func (s *Server) route(w http.ResponseWriter, req *http.Request) {
	switch routes := s.routes.Load(); {
	case routes != nil:
		routes.ServeHTTP(w, req)
	case req.URL.Path == "/livez":
		Alive(w, req)
	default:
		http.Error(w, s.whyClosed(), http.StatusServiceUnavailable)
	}
}

func (s *Server) whyClosed() string {
	if s.Obstacle != nil {
		if err := s.Obstacle(); err != nil {
			return "this replica cannot start: " + err.Error()
		}
	}
	return "this replica is opening its state, or waiting for the group's because its own is damaged: see its log"
}

// Alive answers a liveness probe.
func Alive(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintln(w, "ok") }

// call is one request of an endpoint.
type call struct {
	w        http.ResponseWriter
	req      *http.Request
	endpoint *Endpoint
	turn     chan struct{} // full while a request of a Serial endpoint runs
	users    Users
	journal  *Journal
	log      *slog.Logger
	fields   fields // of the body, once it is decoded
	dryRun   bool
}

func (c *call) serve() error {
	if err := c.checkParameters(); err != nil {
		return err
	}
	return contain.Call(c.log, "answering "+c.endpoint.Route, func() error { return c.endpoint.Handler.serve(c) })
}

// inTurn calls f. If the endpoint is Serial, it first waits until no other request of the endpoint runs.
func (c *call) inTurn(f func(context.Context) error) error {
	ctx := c.req.Context()
	if c.endpoint.Serial {
		select {
		case c.turn <- struct{}{}:
			defer func() { <-c.turn }()
		case <-ctx.Done():
			return Errorf(http.StatusServiceUnavailable, "waiting for an earlier request: %w", ctx.Err())
		}
	}
	return f(ctx)
}

// respondWith sends what f returns. The turn ends before that, so a client that reads slowly delays no other.
func respondWith[A any](c *call, f func(context.Context) (A, error)) error {
	var answer A
	if err := c.inTurn(func(ctx context.Context) (err error) { answer, err = f(ctx); return err }); err != nil {
		return err
	}
	return c.respond(answer)
}

func (c *call) respond(answer any) error {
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
	w.Header().Set("Content-Type", jsonType)
	_, _ = w.Write(body)
}
