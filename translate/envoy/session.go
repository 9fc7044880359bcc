package envoy

import (
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	statefulv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/stateful_session/v3"
	cookiev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/stateful_session/cookie/v3"
	headerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/stateful_session/header/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/type/http/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/translate/internal/httpfilter"
)

// SessionFilter is the name of the filter that returns a client to its previous endpoint. Routes and weighted clusters
// configure it.
const SessionFilter = httpfilter.Session

// sessionSlot follows SessionFilter, and runs a second filter of that kind for the clients that have an OtherCookie.
// The endpoint of the second filter prevails. Each filter then sets its cookie, unless it names that endpoint already.
const sessionSlot = httpfilter.SessionSlot

// Session configures how a client identifies its previous endpoint: by a header or a cookie, whose value is the
// endpoint's address in base64. If the endpoint no longer exists, Envoy chooses another one, and tells the client.
type Session struct {
	Header string // "" = a cookie

	Cookie, Path string
	// MaxAge is in whole seconds; 0 = until the client ends its session. Envoy enforces it, because the cookie contains
	// the expiry time too.
	MaxAge time.Duration
	Secure bool // the client sends the cookie only over TLS
	// Lax makes a browser send the cookie also when it comes from another site, as it does after a login. Otherwise it
	// would get another endpoint then. The cookie grants no access, so it needs no protection from such requests.
	Lax bool

	// OtherCookie is a name under which a client may hold the same session, "" = none. Only a client that has this
	// cookie gets it again. If the client has both cookies, Cookie counts, unless PreferOther is set.
	OtherCookie string
	PreferOther bool
}

// Filters returns the configuration of the session's filters for a route or a weighted cluster, by their names.
func (s Session) Filters() (map[string]*anypb.Any, error) {
	own, err := StatefulSession(s)
	out := map[string]*anypb.Any{SessionFilter: own}
	if err != nil || s.OtherCookie == "" {
		return out, err
	}
	when := hasCookie(s.OtherCookie)
	if !s.PreferOther {
		when = andPredicate(when, notPredicate(hasCookie(s.Cookie)))
	}
	s.Cookie = s.OtherCookie
	other, err := sessionFilter(s)
	if err != nil {
		return nil, err
	}
	out[sessionSlot], err = inSlotWhen(when, other)
	return out, err
}

func hasCookie(name string) *predicate {
	return requestHeaderMatches("cookie",
		&xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Contains{Contains: name + "="}})
}

// StatefulSession returns the configuration of SessionFilter for a route or a weighted cluster.
func StatefulSession(s Session) (*anypb.Any, error) {
	filter, err := sessionFilter(s)
	if err != nil {
		return nil, err
	}
	return Any(&statefulv3.StatefulSessionPerRoute{
		Override: &statefulv3.StatefulSessionPerRoute_StatefulSession{StatefulSession: filter}})
}

// sessionFilter returns the filter that keeps a session. Envoy selects the kind of state by the extension's name, not
// by its type.
func sessionFilter(s Session) (*statefulv3.StatefulSession, error) {
	name, state := "envoy.http.stateful_session.header",
		proto.Message(&headerv3.HeaderBasedSessionState{Name: s.Header})
	if s.Header == "" {
		name, state = "envoy.http.stateful_session.cookie", &cookiev3.CookieBasedSessionState{Cookie: sessionCookie(s)}
	}
	packed, err := Any(state)
	return &statefulv3.StatefulSession{SessionState: &corev3.TypedExtensionConfig{Name: name, TypedConfig: packed}}, err
}

// sessionCookie returns a cookie with secure defaults, as GEP-1619 requires; Envoy itself adds HttpOnly.
func sessionCookie(s Session) *httpv3.Cookie {
	c := &httpv3.Cookie{Name: s.Cookie, Path: s.Path, Ttl: durationpb.New(s.MaxAge),
		Attributes: []*httpv3.CookieAttribute{{Name: "SameSite", Value: "Strict"}}}
	if s.Lax {
		c.Attributes[0].Value = "Lax"
	}
	if s.Secure {
		c.Attributes = append(c.Attributes, &httpv3.CookieAttribute{Name: "Secure"})
	}
	return c
}
