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
	// OneAtATime makes the endpoint handle one request at a time, because each request can be expensive.
	OneAtATime   bool
	MaxBodyBytes int64 // size limit of a JSON body in bytes; 0 means 1 MiB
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
	Inspect Permission = "fleetgate-inspect"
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

// Handler handles the requests of an endpoint. Constructors such as Get, Query and Mutation derive the request and
// response types from the signature of the function that they are given.
type Handler struct {
	serve          func(*endpointCall) error
	body, response bodyFormat
	mutates        bool
	paged          bool
	describeAction func(body any) Action // nil if the handler records no action
}

// bodyFormat describes the body of a request or response. The zero value means that there is no body.
type bodyFormat struct {
	mediaType string
	goType    reflect.Type // nil if the body is not JSON
}

const jsonMediaType = "application/json"

// None is the response type of an endpoint that returns 204 No Content.
type None struct{}

func jsonBodyFormat[T any]() bodyFormat {
	if t := reflect.TypeFor[T](); t != reflect.TypeFor[None]() {
		return bodyFormat{jsonMediaType, t}
	}
	return bodyFormat{}
}

// RequestBodyType returns the type of the request body, or nil if the endpoint takes no JSON body.
func (h Handler) RequestBodyType() reflect.Type { return h.body.goType }

// Changes reports whether the handler carries out an operator's action.
func (h Handler) Changes() bool { return h.mutates }

// Action returns the action that the history records for a request body. body must have the type that Body returns.
func (h Handler) Action(body any) Action {
	if h.describeAction == nil {
		return Action{}
	}
	return h.describeAction(body)
}

// Get returns the handler of a GET request without query parameters.
func Get[A any](read func(context.Context) (A, error)) Handler {
	return Query(func(string) (None, error) { return None{}, nil },
		func(ctx context.Context, _ None) (A, error) { return read(ctx) })
}

// Query returns the handler of a GET request with query parameters. The function parse receives the raw query string.
// If it fails, the client gets the error with status 400.
func Query[Q, A any](parse func(string) (Q, error), read func(context.Context, Q) (A, error)) Handler {
	return Handler{response: jsonBodyFormat[A](), serve: func(c *endpointCall) error {
		q, err := parse(c.req.URL.RawQuery)
		if err != nil {
			return Errorf(http.StatusBadRequest, "%w", err)
		}
		return respondWith(c, func(ctx context.Context) (A, error) { return read(ctx, q) })
	}}
}

// Paged is like Query, but the function read returns one page of a list, and a token for the next page. If the token is
// not empty, the Link header (RFC 8288) holds the URL of the next page, with the token in the parameter "continue".
func Paged[Q, T any](parse func(string) (Q, error), read func(context.Context, Q) ([]T, string, error)) Handler {
	return Handler{response: jsonBodyFormat[[]T](), paged: true, serve: func(c *endpointCall) error {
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
	return Handler{body: jsonBodyFormat[Q](), response: jsonBodyFormat[A](), serve: func(c *endpointCall) error {
		var q Q
		if err := c.decodeBody(&q); err != nil {
			return err
		}
		return respondWith(c, func(ctx context.Context) (A, error) { return read(ctx, q) })
	}}
}

// Mutation returns the handler of a POST that changes state. If the function apply succeeds, the Action that the
// function describe returns is recorded in the history.
//
// The context passed to apply is not cancelled when the client disconnects, so that no action is carried out without
// being recorded. apply must therefore set its own timeout. If group.IsDryRun(ctx) is true, apply must return before it
// changes anything.
func Mutation[Q, A any](apply func(context.Context, Q) (A, error), describe func(Q) Action) Handler {
	serve := func(c *endpointCall) error {
		by, err := c.identifyUser()
		if err != nil {
			return err
		}
		var q Q
		if err := c.decodeBody(&q); err != nil {
			return err
		}
		var answer A
		err = c.runSeriallyIfNeeded(func(ctx context.Context) (err error) {
			if answer, err = apply(c.actionContext(context.WithoutCancel(ctx), by), q); err == nil && !c.dryRun {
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
	return Handler{body: jsonBodyFormat[Q](), response: jsonBodyFormat[A](), serve: serve, mutates: true,
		describeAction: func(q any) Action { return describe(q.(Q)) }}
}

// Archive is a downloadable archive that occupies temporary space until it is closed.
type Archive interface {
	Archive(io.Writer) error
	io.Closer
}

const (
	archiveMediaType = "application/x-tar"
	downloadTimeout  = 30 * time.Minute
)

// Download returns the handler of a POST that answers with an archive. The action is recorded before anything is sent.
func Download[Q any, A Archive](open func(context.Context, Q) (A, error), describe func(Q) Action) Handler {
	serve := func(c *endpointCall) error {
		var q Q
		if err := c.decodeBody(&q); err != nil {
			return err
		}
		by, err := c.identifyUser()
		if err != nil {
			return err
		}
		return c.runSeriallyIfNeeded(func(ctx context.Context) error {
			archive, err := open(ctx, q)
			if err != nil {
				return err
			}
			defer func() { _ = archive.Close() }()
			if c.dryRun {
				return c.respondToDryRun(describe(q), None{})
			}
			c.journal.record(ctx, c.actionCommand(by, describe(q)))
			_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(downloadTimeout))
			c.w.Header().Set("Content-Type", archiveMediaType)
			// Only log a failure, because the HTTP status is already sent. The client will notice that the archive is
			// truncated.
			if err := archive.Archive(c.w); err != nil {
				c.log.Warn("an archive was not sent completely", "to", c.req.RemoteAddr, "err", err)
			}
			return nil
		})
	}
	return Handler{body: jsonBodyFormat[Q](), response: bodyFormat{mediaType: archiveMediaType}, serve: serve,
		mutates:        true,
		describeAction: func(q any) Action { return describe(q.(Q)) }}
}

// Upload returns the handler of a POST whose body is an archive that replaces the replica's state. If the function
// accept succeeds, the handler responds and calls restart. The action is recorded after the restart, in the history of
// the new state. accept must not change anything if group.IsDryRun is true.
func Upload(accept func(context.Context, io.Reader) error, action Action, restart func()) Handler {
	serve := func(c *endpointCall) error {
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
	return Handler{body: bodyFormat{mediaType: archiveMediaType}, serve: serve, mutates: true,
		describeAction: func(any) Action { return action }}
}

// Raw returns a read-only handler that lets h write the response itself. h must report errors with http.Error.
func Raw(mediaType string, h http.Handler) Handler {
	return Handler{response: bodyFormat{mediaType: mediaType}, serve: func(c *endpointCall) error {
		return c.runSeriallyIfNeeded(func(context.Context) error { h.ServeHTTP(c.w, c.req); return nil })
	}}
}

// WithResponseType declares that a Raw handler responds with JSON of the same type as example.
func (h Handler) WithResponseType(example any) Handler {
	h.response = bodyFormat{jsonMediaType, reflect.TypeOf(example)}
	return h
}
