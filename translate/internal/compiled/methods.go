// SPDX-License-Identifier: Apache-2.0

package compiled

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
)

// Methods are the methods on which an HTTPRoute can match.
var Methods = []string{"GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"}

// MethodSet has a bit for each element of Methods.
type MethodSet uint16

// methodMatchers maps the marshalled HeaderMatcher of each method to its MethodSet.
var methodMatchers = func() map[string]MethodSet {
	out := map[string]MethodSet{}
	for i, name := range Methods {
		exact := &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: name}}
		b, _ := proto.Marshal(&routev3.HeaderMatcher{Name: ":method", // This cannot fail for a constant.
			HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: exact}})
		out[string(b)] = 1 << i
	}
	return out
}()

// Methods returns the methods that the route's conditions, retries or checks accept only in upper case. It compares the
// raw fields of all nested messages with the matchers, because decoding the checks would double the cost of such a
// route.
func (m *Match) Methods() (out MethodSet) {
	for number, f := range fields(m.Bytes) {
		if number != routeResponse && number != routeName {
			out |= methodsIn(content(f))
		}
	}
	return out
}

func methodsIn(message []byte) MethodSet {
	out := methodMatchers[string(message)]
	for _, f := range fields(message) {
		out |= methodsIn(content(f))
	}
	return out
}
