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
	// acceptRangesFormat is the Envoy format string for the Accept-Ranges header. It expands to "none" if Envoy has
	// compressed the response, because byte ranges refer to the uncompressed body. Otherwise it expands to "", which
	// leaves the header unchanged.
	acceptRangesFormat = "%CEL('content-encoding' in response.headers && " +
		"response.headers['content-type'].startsWith('|') ? 'none' : '')%"
)

// summaryMatchers returns the Content-Type matchers that select the responses to compress, for use while Content-Type
// holds the summary from responseSummaryFormat. If the compression algorithm cannot stream, only responses with a
// Content-Length match.
func summaryMatchers(canStream bool) []*matcherv3.StringMatcher {
	length := `\d`
	if canStream {
		length += "?"
	}
	anyOf := func(texts []string) string {
		return strings.ReplaceAll(regexp.QuoteMeta(strings.Join(texts, " ")), " ", "|")
	}
	return []*matcherv3.StringMatcher{{MatchPattern: &matcherv3.StringMatcher_SafeRegex{
		SafeRegex: &matcherv3.RegexMatcher{Regex: `(?i)\|` + length + `\|(?:` + anyOf(compressibleTypes) + "|.*(?:" +
			anyOf(compressibleSuffixes) + "))"}}}}
}

// withSummaryFilters returns the compressor filters between two header mutation filters. Responses pass through filters
// in reverse order. So the last filter replaces Content-Type with a summary of the response (responseSummaryFormat),
// and the first filter restores Content-Type. A response without Content-Type ends up without one, because Envoy does
// not write empty headers.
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
