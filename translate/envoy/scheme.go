// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"
)

// schemeConfig makes X-Forwarded-Proto either http or https. A trusted proxy may pass on its client's text there, as
// nginx does by default. Authorization servers get a URL that begins with that text, so "https://public.example/?"
// would make them judge another host. Values that proxies really send, such as "wss" or "https, http", keep their
// meaning. Any other value becomes the scheme of the connection.
//
// Hosts without such a server leave the filter off, because it adds 2 % to a request. It would not protect their
// backends: the same proxy passes on X-Forwarded-Host.
var schemeConfig = mustAny(&compositev3.Composite{
	Matcher: firstOf(nil, &fieldMatcher{
		Predicate: notPredicate(requestHeaderMatches(schemeHeader, exactMatchers("https", "http")...)),
		OnMatch: &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Matcher{Matcher: firstOf(
			setScheme("http"), &fieldMatcher{OnMatch: setScheme("https"), Predicate: orPredicate(
				requestHeaderMatches(schemeHeader, fullRegexMatcher(secureScheme)),
				andPredicate(requestHeaderMatches(":scheme", exactMatchers("https")...),
					notPredicate(requestHeaderMatches(schemeHeader, fullRegexMatcher(plainScheme)))))})}},
	})})

const schemeHeader = "x-forwarded-proto"

// These match the values of schemeHeader that mean https and http. In a list, the first proxy's entry comes first.
const secureScheme, plainScheme = `(?i:https|wss)(?:[ ,][ -~]*)?`, `(?i:http|ws)(?:[ ,][ -~]*)?`

type fieldMatcher = xdsmatcherv3.Matcher_MatcherList_FieldMatcher

// firstOf returns the matcher that takes the first case whose predicate holds. otherwise may be nil.
func firstOf(otherwise *xdsmatcherv3.Matcher_OnMatch, cases ...*fieldMatcher) *xdsmatcherv3.Matcher {
	return &xdsmatcherv3.Matcher{OnNoMatch: otherwise,
		MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: &xdsmatcherv3.Matcher_MatcherList{Matchers: cases}}}
}

func setScheme(scheme string) *xdsmatcherv3.Matcher_OnMatch {
	mutations := &headermutationv3.Mutations{
		RequestMutations: []*mutationv3.HeaderMutation{overwriteHeader(schemeHeader, scheme)}}
	run, _ := execute([]proto.Message{&headermutationv3.HeaderMutation{Mutations: mutations}}) // It is a constant.
	return run
}
