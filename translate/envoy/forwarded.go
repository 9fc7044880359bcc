package envoy

import (
	"fmt"
	"regexp"
	"strings"
	"sync"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	customv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/original_ip_detection/custom_header/v3"
	xffv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/original_ip_detection/xff/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/oneform"
)

// If Envoy finds no client in X-Forwarded-For, it uses the load balancer's address. Envoy parses only plain addresses,
// gives up on more than 20 entries if it trusts ranges, and does not match IPv4-mapped IPv6 addresses against IPv4
// ranges. So this file normalizes the relevant entries before Envoy reads them, and substitutes oneform.UnknownClient
// where that is impossible. Envoy's CEL cannot concatenate strings, and replaces only one entry at a time, with a
// regular expression of at most 100 instructions.

const forwardedFor = "x-forwarded-for"

// maxNormalizedHop is the furthest entry from the end of the header that a regular expression of 100 instructions can
// reach.
const maxNormalizedHop = 10

// These are parts of regular expressions for X-Forwarded-For.
const (
	anyEntry     = `(?:,[ -+\--~]*)`
	plainAddress = ` *(?:\d+\.\d+\.\d+\.\d+|\w*:\w*:[:\w]*) *`
	anyAddress   = ` *\[?(?:::(?i:ffff):)?(\d+\.[.\d]+|\w*:\w*:[.-:a-fA-F]*)\]?(?::\d+)? *`
	// unbracketedIPv6 matches an IPv6 address with a port but without brackets, as far as that can be recognized.
	unbracketedIPv6 = ` *[0-:A-Fa-f]*(?::\d{5}|(?::[0-f]*){7}:\d+) *`
	// tooManyEntries matches a header with more entries than lastEntries keeps. lastEntries leaves room for
	// UnknownClient.
	tooManyEntries = `(?:,\C*){19}`
	lastEntries    = `(` + anyEntry + `{0,16})$`
)

// hopsToNormalize returns the positions of the entries to rewrite, counted from the end. hops is 0 if Envoy trusts
// ranges instead of a number of hops.
func hopsToNormalize(hops uint32) []uint32 {
	switch {
	case hops == 0:
		return []uint32{1, 2, 3}
	case hops > maxNormalizedHop:
		return nil
	}
	return []uint32{hops}
}

// normalizePattern returns a regular expression that matches every header value. Joining its four groups yields the
// header with the entry at hop reduced to a plain address.
func normalizePattern(hop uint32) string {
	return fmt.Sprintf(`^(\C*,)?%s(%s{%d})$|^(\C*)$`, anyAddress, anyEntry, hop-1)
}

// addressAtHop returns a regular expression that matches if the entry at hop, counted from the end, matches the pattern
// address.
func addressAtHop(address string, hop uint32) string {
	return fmt.Sprintf(`(?:^|,)%s%s{%d}$`, address, anyEntry, hop-1)
}

// unknownClientEntries returns the entries to append so that an Envoy that trusts this many hops finds UnknownClient.
func unknownClientEntries(hops uint32) string {
	return strings.Repeat(","+oneform.UnknownClient.String(), int(hops))
}

// respellForwarded returns the mutations that normalize X-Forwarded-For. Envoy compiles the regular expressions of
// re.extract on every use, so ordinary header values skip them. RespellForwarded does the same in Go.
func respellForwarded(hops uint32) []*mutationv3.HeaderMutation {
	const header = `request.headers['` + forwardedFor + `']`
	respell := func(text string) string {
		for _, hop := range hopsToNormalize(hops) {
			text = fmt.Sprintf(`re.extract(%s, r'%s', r'\1\2\3\4')`, text, normalizePattern(hop))
		}
		return text
	}
	switch {
	case hops > maxNormalizedHop:
		return nil
	case hops > 0:
		unknown := fmt.Sprintf(`re.extract(%s, r'^(\C*)$', r'\1%s')`, header, unknownClientEntries(hops))
		return []*mutationv3.HeaderMutation{overwriteHeader(forwardedFor, fmt.Sprintf(
			`%%CEL(%[1]s.matches(r'%[6]s') ? %[5]s : %[1]s.matches(r'%[2]s') || %[1]s == '' ? %[1]s : `+
				`%[1]s.matches(r'%[3]s') ? %[4]s : %[5]s)%%`,
			header, addressAtHop(plainAddress, hops), addressAtHop(anyAddress, hops), respell(header), unknown,
			addressAtHop(unbracketedIPv6, hops)))}
	}
	cut := fmt.Sprintf(`re.extract(%s, r'%s', r'%s\1')`, header, lastEntries, oneform.UnknownClient)
	return []*mutationv3.HeaderMutation{
		overwriteHeader(forwardedFor, fmt.Sprintf(`%%CEL(!%[1]s.matches(r'%[2]s|%[3]s') ? %[1]s : %[4]s)%%`, header,
			tooManyEntries, nonPlainEntry,
			respell(fmt.Sprintf(`(%s.matches(r'%s') ? %s : %[1]s)`, header, tooManyEntries, cut)))),
		addIfAbsent(&corev3.HeaderValue{Key: fallbackHeader, Value: "%REQ(" + forwardedFor + "):1%"}),
		overwriteHeader(fallbackHeader, oneform.UnknownClient.String()),
	}
}

// nonPlainEntry matches an entry that is in brackets, has a port, or is mapped to IPv6.
const nonPlainEntry = `\[|\.\d+:|:\d+\.`

// overwriteHeader returns a mutation that replaces the value of a header, if the request has that header.
func overwriteHeader(name, value string) *mutationv3.HeaderMutation {
	return appendChange(&corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS})
}

// fallbackHeader holds UnknownClient if a request has X-Forwarded-For. Without X-Forwarded-For, the peer itself is the
// client. This header is used because Envoy looks it up without a search, and removes it as soon as it has determined
// the address.
const fallbackHeader = "x-envoy-ip-tags"

// detectByRanges returns the extensions that find the client behind trusted ranges.
func detectByRanges(trusted []*corev3.CidrRange) []*corev3.TypedExtensionConfig {
	return []*corev3.TypedExtensionConfig{
		{Name: "envoy.http.original_ip_detection.xff", TypedConfig: mustAny(&xffv3.XffConfig{
			XffTrustedCidrs: &xffv3.XffTrustedCidrs{Cidrs: trusted}, SkipXffAppend: wrapperspb.Bool(false)})},
		{Name: "envoy.http.original_ip_detection.custom_header",
			TypedConfig: mustAny(&customv3.CustomHeaderConfig{HeaderName: fallbackHeader})},
	}
}

// RespellForwarded returns X-Forwarded-For as Envoy normalizes it. hops is the number of trusted hops, or 0 if Envoy
// trusts ranges.
func RespellForwarded(header string, hops uint32) string {
	switch {
	case hops > maxNormalizedHop:
		return header
	case hops > 0 && goRegexp(addressAtHop(unbracketedIPv6, hops)).MatchString(header):
		return header + unknownClientEntries(hops)
	case hops > 0 && (header == "" || goRegexp(addressAtHop(plainAddress, hops)).MatchString(header)):
		return header
	case hops > 0 && !goRegexp(addressAtHop(anyAddress, hops)).MatchString(header):
		return header + unknownClientEntries(hops)
	case hops == 0 && goRegexp(tooManyEntries).MatchString(header):
		header = oneform.UnknownClient.String() + goRegexp(lastEntries).FindString(header)
	case hops == 0 && !goRegexp(nonPlainEntry).MatchString(header):
		return header
	}
	for _, hop := range hopsToNormalize(hops) {
		header = strings.Join(goRegexp(normalizePattern(hop)).FindStringSubmatch(header)[1:], "")
	}
	return header
}

var goRegexpCache sync.Map // maps the few patterns of this file to their *regexp.Regexp

// goRegexp compiles a pattern for RespellForwarded, and caches it because a replay calls that function for each
// request. It replaces \C, which Go does not support.
func goRegexp(expr string) *regexp.Regexp {
	compiled, ok := goRegexpCache.Load(expr)
	if !ok {
		compiled, _ = goRegexpCache.LoadOrStore(expr, regexp.MustCompile(strings.ReplaceAll(expr, `\C`, `(?s:.)`)))
	}
	return compiled.(*regexp.Regexp)
}
