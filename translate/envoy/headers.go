package envoy

import (
	"errors"
	"regexp"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
)

// Headers that only Envoy may write. Proxies send the requests of many clients over shared connections. With a wrong
// length, a backend would therefore parse a part of one client's body as the request of another (request smuggling).
// Underscores count as dashes, because CGI, WSGI and PHP map both to the same variable.
const (
	// framing headers delimit messages, or concern a single connection (RFC 9110, sections 7.6.1, 7.8 and 10.1; RFC
	// 9112, section 6).
	framing = `content[-_]length|transfer[-_]encoding|connection|proxy[-_]connection|keep[-_]alive|te|trailer|upgrade|http2[-_]settings|expect`
	// steering headers control Envoy itself: retries, timeouts, the path in its logs.
	steering = `x[-_]envoy([-_].*)?`
	// identity headers describe the client, and backends trust them because Envoy wrote them. (x-forwarded-proto, -host
	// and -prefix describe the URL, which the route's author may set.)
	identity = `x[-_.]forwarded[-_.](for|client[-_.]cert)`
)

var isFraming, isSteering, isIdentity = fullMatch(framing), fullMatch(steering), fullMatch(identity)

func fullMatch(expr string) *regexp.Regexp { return regexp.MustCompile("^(?i:" + expr + ")$") }

// CheckHeader returns an error if only Envoy may set, add, copy or remove the named header. The error says what to do
// instead.
func CheckHeader(name string) error {
	switch {
	case name == "" || strings.HasPrefix(name, ":") || strings.EqualFold(name, "host"):
		return errors.New("it is not an ordinary header: remove it here, and use URLRewrite to change host or path")
	case isFraming.MatchString(name):
		return errors.New("it controls message framing or connections, which is up to the proxy: remove it here")
	case isSteering.MatchString(name):
		return errors.New("it controls the proxy: remove it here, and use the route's timeouts, retry or filters")
	case isIdentity.MatchString(name):
		return errors.New(
			"it identifies the client, which only the proxy knows: remove it here, and use a header with another name")
	}
	return nil
}

// Direction says whether a header belongs to a request or to a response.
type Direction int

// The directions.
const (
	Request Direction = iota
	Response
)

// isDuration matches the header in which Envoy tells clients how long the backend took.
var isDuration = fullMatch(`x-envoy-upstream-service-time`)

// MayWrite reports whether a route may set or add a header although CheckHeader refuses it. The other x-envoy headers
// of a response would control an Envoy in front of this one.
func (d Direction) MayWrite(name string) bool {
	return d == Response && (isIdentity.MatchString(name) || isDuration.MatchString(name))
}

// MayRemove reports whether a route may remove a header although CheckHeader refuses it. The absence of an x-envoy
// header controls nothing.
func (d Direction) MayRemove(name string) bool {
	return isSteering.MatchString(name) || d.MayWrite(name)
}

// writtenLast matches the headers that Envoy writes after the changes of a route, if they are missing.
var writtenLast = map[Direction]*regexp.Regexp{
	Request:  fullMatch(`x-envoy-original-(path|host)`),
	Response: fullMatch(`date`),
}

// Keeps reports whether a header is sent even if a route removes it.
func (d Direction) Keeps(name string) bool { return writtenLast[d].MatchString(name) }

// mutationRules ignores changes that an authorization server, which may belong to a tenant, makes to reserved headers
// and to those that match also.
func mutationRules(also ...string) *mutationv3.HeaderMutationRules {
	reserved := append([]string{framing, steering, identity}, also...)
	return &mutationv3.HeaderMutationRules{DisallowExpression: regex("(?i)(" + strings.Join(reserved, "|") + ")")}
}
