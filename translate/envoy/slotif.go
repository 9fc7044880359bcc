package envoy

import (
	"errors"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	inputsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/common_inputs/network/v3"
	metadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/matching/input_matchers/metadata/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// InSlotIf is like InSlot, but runs the filters only if the dynamic metadata from earlier slots meets at least one of
// the conditions. Without conditions, it always runs the filters.
func InSlotIf(conditions []*matcherv3.MetadataMatcher, filters ...proto.Message) (*anypb.Any, error) {
	if len(conditions) == 0 {
		return InSlot(filters...)
	}
	var each []*predicate
	for _, c := range conditions {
		p, err := metadataPredicate(c)
		if err != nil {
			return nil, err
		}
		each = append(each, p)
	}
	return inSlotWhen(orPredicate(each...), filters...)
}

// inSlotWhen is like InSlot, but runs the filters only for the requests that meet a condition.
func inSlotWhen(when *predicate, filters ...proto.Message) (*anypb.Any, error) {
	run, err := execute(filters)
	if err != nil {
		return nil, err
	}
	return Any(&compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{
		MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: &xdsmatcherv3.Matcher_MatcherList{
			Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{Predicate: when, OnMatch: run}}}}}})
}

// InSlotUnless is like InSlot, but the slot does nothing for the requests that meet a condition.
func InSlotUnless(condition *matcherv3.MetadataMatcher, filters ...proto.Message) (*anypb.Any, error) {
	return InSlotEither(condition, nil, filters)
}

// InSlotEither is like InSlot, with some filters for the requests that meet a condition, and others for the rest.
func InSlotEither(condition *matcherv3.MetadataMatcher, then, otherwise []proto.Message) (*anypb.Any, error) {
	onMatch, badThen := execute(then)
	run, badOtherwise := execute(otherwise)
	when, badCondition := metadataPredicate(condition)
	if err := errors.Join(badThen, badOtherwise, badCondition); err != nil {
		return nil, err
	}
	return Any(&compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{OnNoMatch: run,
		MatcherType: &xdsmatcherv3.Matcher_MatcherList_{MatcherList: &xdsmatcherv3.Matcher_MatcherList{
			Matchers: []*xdsmatcherv3.Matcher_MatcherList_FieldMatcher{{Predicate: when, OnMatch: onMatch}}}}}})
}

func metadataPredicate(m *matcherv3.MetadataMatcher) (*predicate, error) {
	place := &inputsv3.DynamicMetadataInput{Filter: m.Filter}
	for _, segment := range m.Path {
		place.Path = append(place.Path, &inputsv3.DynamicMetadataInput_PathSegment{
			Segment: &inputsv3.DynamicMetadataInput_PathSegment_Key{Key: segment.GetKey()}})
	}
	input, badInput := Any(place)
	value, badValue := Any(&metadatav3.Metadata{Value: m.Value})
	out := &predicate{MatchType: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_{
		SinglePredicate: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate{
			Input: &xdscorev3.TypedExtensionConfig{Name: "metadata", TypedConfig: input},
			Matcher: &xdsmatcherv3.Matcher_MatcherList_Predicate_SinglePredicate_CustomMatch{
				CustomMatch: &xdscorev3.TypedExtensionConfig{Name: "value", TypedConfig: value}},
		}}}
	if m.Invert {
		out = notPredicate(out)
	}
	return out, errors.Join(badInput, badValue)
}
