package envoy

import (
	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// Case says which filters a slot runs for the requests that meet a condition. A Case without a condition applies to all
// requests.
type Case struct {
	Filters   []proto.Message // if empty, the slot does nothing
	condition *xdsmatcherv3.Matcher_MatcherList_Predicate
}

// IfGRPC returns a Case that makes a slot do nothing for gRPC and gRPC-Web requests.
func IfGRPC() Case {
	return Case{condition: requestHeaderMatches("content-type",
		&xdsmatcherv3.StringMatcher{MatchPattern: &xdsmatcherv3.StringMatcher_Prefix{Prefix: grpcContentTypePrefix}})}
}

// IfUpgrade returns a Case that makes a slot do nothing for HTTP upgrades. Testing the Upgrade header is enough,
// because the connection manager has removed it from all other requests.
func IfUpgrade() Case {
	return Case{condition: requestHeaderMatches("upgrade",
		exactIgnoreCaseMatchers(append([]string{websocket}, Upgrades...))...)}
}

// IfAccepts returns a Case that runs the filters for requests whose Accept-Encoding names the given encoding.
func IfAccepts(encoding string, filters ...proto.Message) Case {
	return Case{Filters: filters, condition: requestHeaderMatches("accept-encoding", &xdsmatcherv3.StringMatcher{
		IgnoreCase: true, MatchPattern: &xdsmatcherv3.StringMatcher_Contains{Contains: encoding}})}
}

// InSlotByCase is like InSlot, but runs the filters of the first case that applies. At least one case must have a
// condition.
func InSlotByCase(cases ...Case) (*anypb.Any, error) {
	list := &xdsmatcherv3.Matcher_MatcherList{}
	matcher := &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: list}}
	for _, c := range cases {
		switch action, err := execute(c.Filters); {
		case err != nil:
			return nil, err
		case c.condition == nil:
			matcher.OnNoMatch = action
		default:
			list.Matchers = append(list.Matchers,
				&xdsmatcherv3.Matcher_MatcherList_FieldMatcher{Predicate: c.condition, OnMatch: action})
		}
	}
	return Any(&compositev3.CompositePerRoute{Matcher: matcher})
}

// OnStatus is an action for responses whose status is one of Codes.
type OnStatus struct {
	Codes  []string
	Action proto.Message
}

// ByStatus returns the matcher that selects an action by the status of a response.
func ByStatus(all []OnStatus) (*xdsmatcherv3.Matcher, error) {
	list := &xdsmatcherv3.Matcher_MatcherList{}
	for _, s := range all {
		action, err := Any(s.Action)
		if err != nil {
			return nil, err
		}
		list.Matchers = append(list.Matchers, &xdsmatcherv3.Matcher_MatcherList_FieldMatcher{
			Predicate: inputMatches(&matcherv3.HttpResponseStatusCodeMatchInput{}, exactIgnoreCaseMatchers(s.Codes)),
			OnMatch: &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{
				Action: &xdscorev3.TypedExtensionConfig{Name: "status", TypedConfig: action}}},
		})
	}
	return &xdsmatcherv3.Matcher{MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: list}}, nil
}

func exactIgnoreCaseMatchers(values []string) (out []*xdsmatcherv3.StringMatcher) {
	for _, v := range values {
		out = append(out, &xdsmatcherv3.StringMatcher{IgnoreCase: true,
			MatchPattern: &xdsmatcherv3.StringMatcher_Exact{Exact: v}})
	}
	return out
}

func requestHeaderMatches(name string,
	values ...*xdsmatcherv3.StringMatcher) *xdsmatcherv3.Matcher_MatcherList_Predicate {
	return inputMatches(&matcherv3.HttpRequestHeaderMatchInput{HeaderName: name}, values)
}

// inputMatches returns a predicate that is true if an input matches any of the values.
func inputMatches(input proto.Message,
	values []*xdsmatcherv3.StringMatcher) *xdsmatcherv3.Matcher_MatcherList_Predicate {
	var all []*xdsmatcherv3.Matcher_MatcherList_Predicate
	for _, v := range values {
		single := &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
			Input:   &xdscorev3.TypedExtensionConfig{Name: "input", TypedConfig: mustAny(input)},
			Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_ValueMatch{ValueMatch: v},
		}
		all = append(all, &xdsmatcherv3.Matcher_MatcherList_Predicate{
			MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{SinglePredicate: single}})
	}
	return orPredicate(all...)
}

func orPredicate(each ...*predicate) *predicate {
	if len(each) == 1 { // Envoy rejects an OR with only one operand.
		return each[0]
	}
	return &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_OrMatcher{
		OrMatcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_PredicateList{Predicate: each}}}
}
