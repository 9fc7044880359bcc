// Package admin serves the admin port of a replica. A table of endpoints says what the port answers. From that table
// come the routes, the OpenAPI description and the manual's reference, and a row that changes something has to say how
// the history records it.
package admin

import (
	"context"
	"io"
	"net/http"
	"reflect"
	"strings"
	"time"
)

// Endpoint is a row of the table.
type Endpoint struct {
	Route      string // method and path, as a pattern of http.ServeMux
	Needs      Permission
	About      string // in Markdown
	Parameters Parameters
	Requires   []string // the fields of the body that must have a value
	Handler    Handler
	// Serial makes the requests of this endpoint wait for each other, because each can cost much.
	Serial  bool
	MaxBody int64 // of a body in JSON, in bytes; 0 = 1 MiB
}

// Method returns the HTTP method of the endpoint.
func (e Endpoint) Method() string { method, _, _ := strings.Cut(e.Route, " "); return method }

// Path returns the path of the endpoint.
func (e Endpoint) Path() string { _, path, _ := strings.Cut(e.Route, " "); return path }

// Permission is the least ClusterRole that allows a request. The home cluster's RBAC decides, not this value.
type Permission string

// The permissions.
const (
	Probe   Permission = "nothing"
	View    Permission = "fleetgate-view"
	Operate Permission = "fleetgate-operate"
)

// Parameters are those of a URL's query.
type Parameters []Parameter

// Parameter describes a parameter of a URL's query.
type Parameter struct {
	Name, About string
	Type        Type
	Required    bool
}

// Type is the type of a parameter.
type Type int

// The types of parameters.
const (
	String  Type = iota
	Strings      // the parameter can be repeated
	Integer
	Boolean
	Time // RFC 3339
)

// Handler answers the requests of an endpoint. The functions that return one derive its types from their arguments.
type Handler struct {
	serve        func(*call) error
	body, answer content
	changes      bool
	paged        bool
	describe     func(body any) Action // nil = it records no action
}

// content describes a request body or an answer. The zero value means that there is none.
type content struct {
	mediaType string
	of        reflect.Type // nil = it is not JSON
}

const jsonType = "application/json"

// None is the answer of an endpoint that responds with the status 204.
type None struct{}

func jsonOf[T any]() content {
	if t := reflect.TypeFor[T](); t != reflect.TypeFor[None]() {
		return content{jsonType, t}
	}
	return content{}
}

// Body returns the type of the request body, nil if it has none in JSON.
func (h Handler) Body() reflect.Type { return h.body.of }

// Changes reports whether the handler carries out an operator's action.
func (h Handler) Changes() bool { return h.changes }

// Action returns what the history records for a request with a body, which has the type Body.
func (h Handler) Action(body any) Action {
	if h.describe == nil {
		return Action{}
	}
	return h.describe(body)
}

// Get returns the handler of a GET without parameters.
func Get[A any](read func(context.Context) (A, error)) Handler {
	return Query(func(string) (None, error) { return None{}, nil },
		func(ctx context.Context, _ None) (A, error) { return read(ctx) })
}

// Query returns the handler of a GET. parse gets the URL's query, and its errors are for the author of the request.
func Query[Q, A any](parse func(string) (Q, error), read func(context.Context, Q) (A, error)) Handler {
	return Handler{answer: jsonOf[A](), serve: func(c *call) error {
		q, err := parse(c.req.URL.RawQuery)
		if err != nil {
			return Errorf(http.StatusBadRequest, "%w", err)
		}
		return respondWith(c, func(ctx context.Context) (A, error) { return read(ctx, q) })
	}}
}

// Paged is like Query, for a list of which read returns one page. If it also returns a token, the header Link has the
// URL of the next page (RFC 8288), with the token as the parameter "continue".
func Paged[Q, T any](parse func(string) (Q, error), read func(context.Context, Q) ([]T, string, error)) Handler {
	return Handler{answer: jsonOf[[]T](), paged: true, serve: func(c *call) error {
		return Query(parse, func(ctx context.Context, q Q) ([]T, error) {
			items, token, err := read(ctx, q)
			if token != "" {
				next := c.req.URL.Query()
				next.Set("continue", token)
				c.w.Header().Set("Link", "<"+c.req.URL.EscapedPath()+"?"+next.Encode()+`>; rel="next"`)
			}
			return items, err
		}).serve(c)
	}}
}

// Inquiry returns the handler of a POST that changes nothing.
func Inquiry[Q, A any](read func(context.Context, Q) (A, error)) Handler {
	return Handler{body: jsonOf[Q](), answer: jsonOf[A](), serve: func(c *call) error {
		var q Q
		if err := c.decode(&q); err != nil {
			return err
		}
		return respondWith(c, func(ctx context.Context) (A, error) { return read(ctx, q) })
	}}
}

// Change returns the handler of a POST that changes something. If do succeeds, the history gets the action that
// describe returns. do must limit its own time: it goes on if the client disconnects, so that no action is carried out
// without being recorded. If group.IsDryRun is true of its context, it must stop before it changes anything.
func Change[Q, A any](do func(context.Context, Q) (A, error), describe func(Q) Action) Handler {
	serve := func(c *call) error {
		by, err := c.identify()
		if err != nil {
			return err
		}
		var q Q
		if err := c.decode(&q); err != nil {
			return err
		}
		var answer A
		err = c.inTurn(func(ctx context.Context) (err error) {
			if answer, err = do(c.actionContext(context.WithoutCancel(ctx), by), q); err == nil && !c.dryRun {
				c.journal.record(ctx, c.entry(by, describe(q)))
			}
			return err
		})
		switch {
		case err != nil:
			return err
		case c.dryRun:
			return c.respondToDryRun(describe(q), answer)
		}
		return c.respond(answer)
	}
	return Handler{body: jsonOf[Q](), answer: jsonOf[A](), serve: serve, changes: true,
		describe: func(q any) Action { return describe(q.(Q)) }}
}

// Archive is a download that needs temporary space until it is closed.
type Archive interface {
	Archive(io.Writer) error
	io.Closer
}

const (
	archiveType     = "application/x-tar"
	transferTimeout = 30 * time.Minute
)

// Download returns the handler of a POST that answers with an archive. The action is recorded before anything is sent.
func Download[Q any, A Archive](open func(context.Context, Q) (A, error), describe func(Q) Action) Handler {
	serve := func(c *call) error {
		var q Q
		if err := c.decode(&q); err != nil {
			return err
		}
		by, err := c.identify()
		if err != nil {
			return err
		}
		return c.inTurn(func(ctx context.Context) error {
			archive, err := open(ctx, q)
			if err != nil {
				return err
			}
			defer func() { _ = archive.Close() }()
			if c.dryRun {
				return c.respondToDryRun(describe(q), None{})
			}
			c.journal.record(ctx, c.entry(by, describe(q)))
			_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(transferTimeout))
			c.w.Header().Set("Content-Type", archiveType)
			if err := archive.Archive(c.w); err != nil { // the client notices that the archive has no end
				c.log.Warn("an archive was not sent completely", "to", c.req.RemoteAddr, "err", err)
			}
			return nil
		})
	}
	return Handler{body: jsonOf[Q](), answer: content{mediaType: archiveType}, serve: serve, changes: true,
		describe: func(q any) Action { return describe(q.(Q)) }}
}

// Upload returns the handler of a POST whose body is an archive that replaces the replica's state. If accept succeeds,
// the handler answers and calls restart. The action is recorded after the restart, in the history of the new state.
// accept must obey group.IsDryRun.
func Upload(accept func(context.Context, io.Reader) error, action Action, restart func()) Handler {
	serve := func(c *call) error {
		by, err := c.identify()
		if err == nil {
			err = accept(c.actionContext(c.req.Context(), by), c.req.Body)
		}
		if err != nil {
			return err
		}
		if c.dryRun {
			return c.respondToDryRun(action, None{})
		}
		c.journal.recordAfterRestart(c.entry(by, action))
		c.w.WriteHeader(http.StatusNoContent)
		_ = http.NewResponseController(c.w).Flush()
		restart()
		return nil
	}
	return Handler{body: content{mediaType: archiveType}, serve: serve, changes: true,
		describe: func(any) Action { return action }}
}

// Raw returns a handler that changes nothing, and writes its own response. It reports errors with http.Error.
func Raw(mediaType string, h http.Handler) Handler {
	return Handler{answer: content{mediaType: mediaType}, serve: func(c *call) error {
		return c.inTurn(func(context.Context) error { h.ServeHTTP(c.w, c.req); return nil })
	}}
}

// Answering returns a Raw handler with the type of its JSON, that of example.
func (h Handler) Answering(example any) Handler {
	h.answer = content{jsonType, reflect.TypeOf(example)}
	return h
}
