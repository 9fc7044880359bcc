package feature

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	customv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/custom_response/v3"
	tometadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_to_metadata/v3"
	localv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/custom_response/local_response_policy/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
)

// keptHeaders are the headers that an error page takes over from the response that it replaces: those that tell a
// client what to do next, and those without which a script may not see the status. Envoy drops all others. Set-Cookie
// cannot be among them, because Envoy would join its lines: see envoy.SpareLogins.
var keptHeaders = []string{"www-authenticate", "retry-after", "allow", "content-range", "cache-control", "vary",
	"strict-transport-security", "x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset",
	"access-control-allow-origin", "access-control-allow-credentials", "access-control-expose-headers"}

// replaceErrors replaces the bodies of responses with some statuses, be they a backend's or Envoy's own. gRPC clients
// need theirs as they are.
func replaceErrors(spec *v1alpha1.TrafficPolicySpec, objects Objects) (*Effect, error) {
	if spec.ErrorPages == nil {
		return nil, nil
	}
	if len(*spec.ErrorPages) == 0 {
		return switchedOff(envoy.ErrorPagesSlot)
	}
	kept, spares := keptHeaders, objects.Allows(format.SparingLogins)
	if spares {
		kept = append(slices.Clip(kept), "location")
	}
	save, restore := keepHeaders(kept)
	pages, codes, err := readPages(*spec.ErrorPages, restore, objects)
	if err != nil {
		return nil, err
	}
	matcher, err := envoy.ByStatus(pages)
	if err != nil {
		return nil, err
	}
	if spares {
		matcher = envoy.SpareLogins(matcher)
	}
	config, err := envoy.InSlotByCase(envoy.IfGRPC(), envoy.Case{Filters: []proto.Message{
		&customv3.CustomResponse{CustomResponseMatcher: matcher}, save}}) // responses pass them in reverse order
	return &Effect{Value: strings.Join(codes, ", "), Filter: envoy.ErrorPagesSlot, Config: config,
		Bulky: true}, err
}

// readPages returns the pages, each with headers, and all their codes.
func readPages(in []v1alpha1.ErrorPage, headers []*corev3.HeaderValueOption, objects Objects) (out []envoy.OnStatus,
	codes []string, err error) {
	size := 0
	for i, page := range in {
		c, err := readContent(page.Content, "text/html; charset=utf-8", objects)
		if err != nil {
			return nil, nil, fmt.Errorf("page %d: %w", i, err)
		}
		size += len(c.body)
		if size > MaxContent {
			return nil, nil, fmt.Errorf("the pages have more than %d bytes together: shorten them", MaxContent)
		}
		first := len(codes)
		for _, code := range page.Codes {
			if code < 400 || code > 599 {
				return nil, nil, fmt.Errorf("page %d: code %d is no error: use one from 400 to 599", i, code)
			}
			text := strconv.Itoa(int(code))
			if slices.Contains(codes, text) {
				return nil, nil, fmt.Errorf("page %d: code %d is listed twice: remove one", i, code)
			}
			codes = append(codes, text)
		}
		out = append(out, envoy.OnStatus{Codes: codes[first:], Action: &localv3.LocalResponsePolicy{
			Body: c.source(), ResponseHeadersToAdd: append(slices.Clip(headers), c.contentType),
			// The access log still says why the request failed.
			ResponseCodeDetailsAction: &localv3.LocalResponsePolicy_PreserveResponseCodeDetails{
				PreserveResponseCodeDetails: true},
		}})
	}
	return out, codes, nil
}

// keepHeaders returns the filter that saves some headers as metadata, and the headers that restore those it found.
func keepHeaders(names []string) (save *tometadatav3.Config, restore []*corev3.HeaderValueOption) {
	const namespace = "fleetgate.page"
	save = &tometadatav3.Config{}
	for _, name := range names {
		save.ResponseRules = append(save.ResponseRules, &tometadatav3.Config_Rule{Header: name,
			OnHeaderPresent: &tometadatav3.Config_KeyValuePair{MetadataNamespace: namespace, Key: name}})
		restore = append(restore, &corev3.HeaderValueOption{
			Header:       &corev3.HeaderValue{Key: name, Value: "%DYNAMIC_METADATA(" + namespace + ":" + name + ")%"},
			AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD})
	}
	return save, restore
}
