package feature

import (
	"regexp"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
)

// This file decides which responses are compressed.

// The content types that are worth compressing, by full name and by suffix. text/event-stream is excluded, because some
// clients would not see an event until their decoder has a full block.
var (
	compressibleTypes = strings.Fields("text/html text/plain text/css text/javascript text/csv text/markdown " +
		"application/javascript application/x-javascript application/wasm")
	compressibleSuffixes = []string{"/json", "+json", "/xml", "+xml"}
)

// compressibleMatchers match the content types that are worth compressing.
var compressibleMatchers = func() (out []*matcherv3.StringMatcher) {
	for _, name := range compressibleTypes {
		out = append(out, &matcherv3.StringMatcher{IgnoreCase: true,
			MatchPattern: &matcherv3.StringMatcher_Exact{Exact: name}})
	}
	for _, suffix := range compressibleSuffixes {
		out = append(out, &matcherv3.StringMatcher{IgnoreCase: true,
			MatchPattern: &matcherv3.StringMatcher_Suffix{Suffix: suffix}})
	}
	return out
}()

// Envoy's compressor filter can select responses only by Content-Type, and it also compresses responses that have none.
// To select by other headers too, we temporarily replace Content-Type with a summary of the form "KEEP|LENGTH|TYPE"
// while a response passes through the compressors. KEEP is non-empty if the body must stay unchanged, because it is
// already encoded or has a digest. LENGTH is the first digit of the Content-Length, if there is one. TYPE is the
// original Content-Type.
const (
	responseSummaryFormat = "%RESP(content-digest?repr-digest):1%%RESP(digest?content-md5):1%" +
		"%RESP(content-encoding):1%|" +
		"%RESP(content-length):1%|%RESP(content-type)%"
	savedContentTypeHeader = "x-envoy-fleetgate-content-type"
	// acceptRangesFormat sets Accept-Ranges to "none" in a response that a compressor has encoded, because ranges refer
	// to uncompressed bytes.
	acceptRangesFormat = "%CEL('content-encoding' in response.headers && " +
		"response.headers['content-type'].startsWith('|') ? 'none' : '')%"
)

// summaryMatchers returns matchers for the responses that an algorithm may compress. They apply to a Content-Type that
// has been replaced with responseSummaryFormat. If the algorithm cannot stream, they match only responses with a
// Content-Length.
func summaryMatchers(streams bool) []*matcherv3.StringMatcher {
	length := `\d`
	if streams {
		length += "?"
	}
	anyOf := func(texts []string) string {
		return strings.ReplaceAll(regexp.QuoteMeta(strings.Join(texts, " ")), " ", "|")
	}
	return []*matcherv3.StringMatcher{{MatchPattern: &matcherv3.StringMatcher_SafeRegex{
		SafeRegex: &matcherv3.RegexMatcher{Regex: `(?i)\|` + length + `\|(?:` + anyOf(compressibleTypes) + "|.*(?:" +
			anyOf(compressibleSuffixes) + "))"}}}}
}

// withSummaryFilters wraps compressors in two filters: one replaces a response's Content-Type with its summary, and the
// other restores the Content-Type. Responses pass through filters in reverse order, and Envoy never sets a header to an
// empty value.
func withSummaryFilters(compressors []proto.Message) []proto.Message {
	const always, ifPresent = corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
		corev3.HeaderValueOption_OVERWRITE_IF_EXISTS
	set := func(name, value string, when corev3.HeaderValueOption_HeaderAppendAction) *mutationv3.HeaderMutation {
		return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
			Header: &corev3.HeaderValue{Key: name, Value: value}, AppendAction: when}}}
	}
	remove := func(name string) *mutationv3.HeaderMutation {
		return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}}
	}
	filter := func(all ...*mutationv3.HeaderMutation) []proto.Message {
		return []proto.Message{
			&headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{ResponseMutations: all}}}
	}
	return slices.Concat(
		filter(set("accept-ranges", acceptRangesFormat, ifPresent), remove("content-type"),
			set("content-type", "%RESP("+savedContentTypeHeader+")%", always), remove(savedContentTypeHeader)),
		compressors,
		filter(set(savedContentTypeHeader, "%RESP(content-type)%", always),
			set("content-type", responseSummaryFormat, always)))
}
