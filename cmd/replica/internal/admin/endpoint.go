// Package admin serves the admin port of a replica. A table of endpoints defines the API. The HTTP routes, the OpenAPI
// description and the manual's reference page are all generated from that table. Every endpoint that changes state must
// specify how the history records the change.
package admin

import (
	"context"
	"io"
	"net/http"
	"reflect"
	"strings"
	"time"
)

// Endpoint describes one endpoint of the admin API.
type Endpoint struct {
	Route          string // method and path, as a pattern of http.ServeMux
	Role           Permission
	Doc            string // in Markdown
	Parameters     Parameters
	RequiredFields []string // the body fields that must have a value
	Handler        Handler
	// Serial makes the endpoint handle one request at a time, because each request can be expensive.
	Serial  bool
	MaxBody int64 // size limit of a JSON body in bytes; 0 means 1 MiB
}

// Method returns the HTTP method of the endpoint.
func (e Endpoint) Method() string { method, _, _ := strings.Cut(e.Route, " "); return method }

// Path returns the path of the endpoint.
func (e Endpoint) Path() string { _, path, _ := strings.Cut(e.Route, " "); return path }

// Permission names the least privileged ClusterRole that allows a request. It is only documentation: the home cluster's
// RBAC makes the decision.
type Permission string

// The permissions that an endpoint can require.
const (
	Probe   Permission = "nothing"
	View    Permission = "fleetgate-view"
	Operate Permission = "fleetgate-operate"
)

// Parameters is a list of URL query parameters.
type Parameters []Parameter

// Parameter describes a URL query parameter.
type Parameter struct {
	Name, Doc string
	Type      Type
	Required  bool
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

// Handler handles the requests of an endpoint. Its constructors derive the request and response types from their
// arguments.
type Handler struct {
	serve          func(*call) error
	body, response content
	mutates        bool
	paged          bool
	describeAction func(body any) Action // nil if the handler records no action
}

// content describes the body of a request or response. The zero value means that there is no body.
type content struct {
	mediaType string
	goType    reflect.Type // nil if the body is not JSON
}

const jsonType = "application/json"

// None is the response type of an endpoint that returns 204 No Content.
type None struct{}

func jsonContent[T any]() content {
	if t := reflect.TypeFor[T](); t != reflect.TypeFor[None]() {
		return content{jsonType, t}
	}
	return content{}
}

// Body returns the type of the request body, or nil if the endpoint takes no JSON body.
func (h Handler) Body() reflect.Type { return h.body.goType }

// Changes reports whether the handler carries out an operator's action.
func (h Handler) Changes() bool { return h.mutates }

// Action returns the action that the history records for a request body. body must have the type that Body returns.
func (h Handler) Action(body any) Action {
	if h.describeAction == nil {
		return Action{}
	}
	return h.describeAction(body)
}

// Get returns the handler of a GET without parameters.
func Get[A any](read func(context.Context) (A, error)) Handler {
	return Query(func(string) (None, error) { return None{}, nil },
		func(ctx context.Context, _ None) (A, error) { return read(ctx) })
}

// Query returns the handler of a GET with parameters. parse receives the URL's query, and its errors are returned to
// the client with status 400.
func Query[Q, A any](parse func(string) (Q, error), read func(context.Context, Q) (A, error)) Handler {
	return Handler{response: jsonContent[A](), serve: func(c *call) error {
		q, err := parse(c.req.URL.RawQuery)
		if err != nil {
			return Errorf(http.StatusBadRequest, "%w", err)
		}
		return respondWith(c, func(ctx context.Context) (A, error) { return read(ctx, q) })
	}}
}

// Paged is like Query, but read returns one page of a list. If read also returns a token, the Link header holds the URL
// of the next page (RFC 8288), with the token in the parameter "continue".
func Paged[Q, T any](parse func(string) (Q, error), read func(context.Context, Q) ([]T, string, error)) Handler {
	return Handler{response: jsonContent[[]T](), paged: true, serve: func(c *call) error {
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

// ReadOnlyPost returns the handler of a POST that changes nothing.
func ReadOnlyPost[Q, A any](read func(context.Context, Q) (A, error)) Handler {
	return Handler{body: jsonContent[Q](), response: jsonContent[A](), serve: func(c *call) error {
		var q Q
		if err := c.decode(&q); err != nil {
			return err
		}
		return respondWith(c, func(ctx context.Context) (A, error) { return read(ctx, q) })
	}}
}

// Mutation returns the handler of a POST that changes state. If do succeeds, the action that describe returns is
// recorded in the history.
//
// do must set its own timeout. It keeps running if the client disconnects, so that no action is carried out without
// being recorded. If group.IsDryRun(ctx) is true, do must return before it changes anything.
func Mutation[Q, A any](do func(context.Context, Q) (A, error), describe func(Q) Action) Handler {
	serve := func(c *call) error {
		by, err := c.identifyUser()
		if err != nil {
			return err
		}
		var q Q
		if err := c.decode(&q); err != nil {
			return err
		}
		var answer A
		err = c.serialize(func(ctx context.Context) (err error) {
			if answer, err = do(c.actionContext(context.WithoutCancel(ctx), by), q); err == nil && !c.dryRun {
				c.journal.record(ctx, c.actionCommand(by, describe(q)))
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
	return Handler{body: jsonContent[Q](), response: jsonContent[A](), serve: serve, mutates: true,
		describeAction: func(q any) Action { return describe(q.(Q)) }}
}

// Archive is a downloadable archive that occupies temporary space until it is closed.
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
		by, err := c.identifyUser()
		if err != nil {
			return err
		}
		return c.serialize(func(ctx context.Context) error {
			archive, err := open(ctx, q)
			if err != nil {
				return err
			}
			defer func() { _ = archive.Close() }()
			if c.dryRun {
				return c.respondToDryRun(describe(q), None{})
			}
			c.journal.record(ctx, c.actionCommand(by, describe(q)))
			_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(transferTimeout))
			c.w.Header().Set("Content-Type", archiveType)
			if err := archive.Archive(c.w); err != nil { // The client notices that the archive is truncated.
				c.log.Warn("an archive was not sent completely", "to", c.req.RemoteAddr, "err", err)
			}
			return nil
		})
	}
	return Handler{body: jsonContent[Q](), response: content{mediaType: archiveType}, serve: serve, mutates: true,
		describeAction: func(q any) Action { return describe(q.(Q)) }}
}

// Upload returns the handler of a POST whose body is an archive that replaces the replica's state. If accept succeeds,
// the handler responds and calls restart. The action is recorded after the restart, in the history of the new state.
// accept must not change anything if group.IsDryRun is true.
func Upload(accept func(context.Context, io.Reader) error, action Action, restart func()) Handler {
	serve := func(c *call) error {
		by, err := c.identifyUser()
		if err == nil {
			err = accept(c.actionContext(c.req.Context(), by), c.req.Body)
		}
		if err != nil {
			return err
		}
		if c.dryRun {
			return c.respondToDryRun(action, None{})
		}
		c.journal.recordAfterRestart(c.actionCommand(by, action))
		c.w.WriteHeader(http.StatusNoContent)
		_ = http.NewResponseController(c.w).Flush()
		restart()
		return nil
	}
	return Handler{body: content{mediaType: archiveType}, serve: serve, mutates: true,
		describeAction: func(any) Action { return action }}
}

// Raw returns a read-only handler that lets h write the response itself. h must report errors with http.Error.
func Raw(mediaType string, h http.Handler) Handler {
	return Handler{response: content{mediaType: mediaType}, serve: func(c *call) error {
		return c.serialize(func(context.Context) error { h.ServeHTTP(c.w, c.req); return nil })
	}}
}

// WithResponseType declares that a Raw handler responds with JSON of the same type as example.
func (h Handler) WithResponseType(example any) Handler {
	h.response = content{jsonType, reflect.TypeOf(example)}
	return h
}
