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

// headersKeptByErrorPages lists the headers that an error page keeps from the response that it replaces. Some tell the
// client what to do next, and the CORS headers let a browser script read the status. Envoy drops all other headers.
// Set-Cookie cannot be preserved, because Envoy would join several cookies into one line: see envoy.SpareLogins.
var headersKeptByErrorPages = []string{"www-authenticate", "retry-after", "allow", "content-range", "cache-control",
	"vary",
	"strict-transport-security", "x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset",
	"access-control-allow-origin", "access-control-allow-credentials", "access-control-expose-headers"}

// compileErrorPages replaces the bodies of responses with the listed status codes, whether they come from a backend or
// from Envoy. Responses to gRPC calls stay unchanged, because gRPC clients depend on them.
func compileErrorPages(spec *v1alpha1.TrafficPolicySpec, objects ObjectResolver) (*Effect, error) {
	if spec.ErrorPages == nil {
		return nil, nil
	}
	if len(*spec.ErrorPages) == 0 {
		return offEffect(envoy.ErrorPagesSlot)
	}
	kept, spares := headersKeptByErrorPages, objects.Allows(format.SparingLogins)
	if spares {
		kept = append(slices.Clip(kept), "location")
	}
	save, restore := preserveHeaders(kept)
	pages, codes, err := readErrorPages(*spec.ErrorPages, restore, objects)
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
	config, err := envoy.InSlotByCase(idle(envoy.IfGRPC(), objects), envoy.Case{Filters: []proto.Message{
		// Responses pass through the filters in reverse order.
		&customv3.CustomResponse{CustomResponseMatcher: matcher}, save}})
	return &Effect{Value: strings.Join(codes, ", "), Filter: envoy.ErrorPagesSlot, Config: config,
		HasContent: true}, err
}

// readErrorPages returns the error pages and the status codes of all pages. It adds the given headers to each page.
func readErrorPages(in []v1alpha1.ErrorPage, headers []*corev3.HeaderValueOption,
	objects ObjectResolver) (out []envoy.OnStatus,
	codes []string, err error) {
	size := 0
	for i, page := range in {
		c, err := readContent(page.Content, "text/html; charset=utf-8", objects)
		if err != nil {
			return nil, nil, fmt.Errorf("page %d: %w", i, err)
		}
		size += len(c.body)
		if size > MaxContentSize {
			return nil, nil, fmt.Errorf("the pages have more than %d bytes together: shorten them", MaxContentSize)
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
			Body: c.dataSource(), ResponseHeadersToAdd: append(slices.Clip(headers), c.contentType),
			// Keep the original response code details, so that the access log still says why the request failed.
			ResponseCodeDetailsAction: &localv3.LocalResponsePolicy_PreserveResponseCodeDetails{
				PreserveResponseCodeDetails: true},
		}})
	}
	return out, codes, nil
}

// preserveHeaders returns a filter that saves the named response headers in dynamic metadata, and the header options
// that restore the saved values.
func preserveHeaders(names []string) (save *tometadatav3.Config, restore []*corev3.HeaderValueOption) {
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
