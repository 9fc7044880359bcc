package envoy

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	customv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/original_ip_detection/custom_header/v3"
	xffv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/original_ip_detection/xff/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/oneform"
	"github.com/fleetgate/fleetgate/translate/internal/re2"
	"github.com/fleetgate/fleetgate/translate/internal/spelling"
)

// If Envoy cannot find the client's address in X-Forwarded-For, it uses the load balancer's address instead. That
// happens easily. Envoy parses only plain addresses, and does not match IPv4-mapped IPv6 addresses against IPv4 ranges.
// If it is configured with trusted ranges, it also gives up on a header with more than 20 entries.
//
// So this file normalizes the relevant entries before Envoy reads them, and substitutes oneform.UnknownClientAddress
// where that is impossible. The expressions are convoluted because Envoy's CEL cannot concatenate strings, and replaces
// only one entry at a time, with a regular expression of at most 100 instructions.

const forwardedForHeader = "x-forwarded-for"

// maxNormalizedHop is the highest position of an X-Forwarded-For entry, counted from the end, that can be normalized. A
// higher position would need a regular expression beyond Envoy's limit of 100 instructions.
const maxNormalizedHop = 10

// These are parts of regular expressions for X-Forwarded-For.
const (
	anyEntryPattern     = `(?:,[ -+\--~]*)`
	plainAddressPattern = ` *(?:\d+\.\d+\.\d+\.\d+|\w*:\w*:[:\w]*) *`
	anyAddressPattern   = ` *\[?(?:::(?i:ffff):)?(\d+\.[.\d]+|\w*:\w*:[.-:a-fA-F]*)\]?(?::\d+)? *`
	// unbracketedIPv6Pattern matches an IPv6 address with a port but without brackets, as far as that can be recognized.
	unbracketedIPv6Pattern = ` *[0-:A-Fa-f]*(?::\d{5}|(?::[0-f]*){7}:\d+) *`
	// tooManyEntriesPattern matches a header that must be shortened to stay within Envoy's limit of 20 entries.
	// lastEntriesPattern captures the 16 entries that are kept, which leaves room to prepend UnknownClientAddress.
	tooManyEntriesPattern = `(?:,\C*){19}`
	lastEntriesPattern    = `(` + anyEntryPattern + `{0,16})$`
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
	return fmt.Sprintf(`^(\C*,)?%s(%s{%d})$|^(\C*)$`, anyAddressPattern, anyEntryPattern, hop-1)
}

// addressAtHopPattern returns a regular expression for X-Forwarded-For headers whose entry at position hop, counted
// from the end, matches the given address pattern.
func addressAtHopPattern(address string, hop uint32) string {
	return fmt.Sprintf(`(?:^|,)%s%s{%d}$`, address, anyEntryPattern, hop-1)
}

// unknownClientEntries returns the entries to append so that an Envoy that trusts this many hops finds
// UnknownClientAddress.
func unknownClientEntries(hops uint32) string {
	return strings.Repeat(","+oneform.UnknownClientAddress.String(), int(hops))
}

// respellForwarded returns the header mutations that normalize X-Forwarded-For. Envoy compiles the regular expression
// of re.extract on every call, so the mutations call it only for values that need rewriting. For the others they yield
// nothing, and Envoy keeps the header. RespellForwarded does the same in Go.
func respellForwarded(hops uint32) []*mutationv3.HeaderMutation {
	const header = `request.headers['` + forwardedForHeader + `']`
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
		return []*mutationv3.HeaderMutation{overwriteHeader(forwardedForHeader, fmt.Sprintf(
			`%%CEL(%[1]s.matches(r'%[6]s') ? %[5]s : %[1]s.matches(r'%[2]s') || %[1]s == '' ? '' : `+
				`%[1]s.matches(r'%[3]s') ? %[4]s : %[5]s)%%`,
			header, addressAtHopPattern(plainAddressPattern, hops), addressAtHopPattern(anyAddressPattern, hops),
			respell(header), unknown,
			addressAtHopPattern(unbracketedIPv6Pattern, hops)))}
	}
	cut := fmt.Sprintf(`re.extract(%s, r'%s', r'%s\1')`, header, lastEntriesPattern, oneform.UnknownClientAddress)
	return []*mutationv3.HeaderMutation{
		overwriteHeader(forwardedForHeader, fmt.Sprintf(`%%CEL(!%[1]s.matches(r'%[2]s|%[3]s') ? '' : %[4]s)%%`, header,
			tooManyEntriesPattern, nonPlainEntryPattern,
			respell(fmt.Sprintf(`(%s.matches(r'%s') ? %s : %[1]s)`, header, tooManyEntriesPattern, cut)))),
		addIfAbsent(&corev3.HeaderValue{Key: fallbackAddressHeader, Value: "%REQ(" + forwardedForHeader + "):1%"}),
		overwriteHeader(fallbackAddressHeader, oneform.UnknownClientAddress.String()),
	}
}

// readOrigin returns the early header mutations that leave only what Envoy and backends may believe about a client.
//
// An AddressHeader is turned into X-Forwarded-For, so that all readers of the client's address agree. Envoy's own
// extension for such a header would believe any peer, and leave the client's X-Forwarded-For for the backend. The
// address waits in fallbackAddressHeader, because screenOrigin may remove the header, and copies X-Forwarded-For.
func (e Edge) readOrigin() []*mutationv3.HeaderMutation {
	switch {
	case e.AddressHeader == "" && e.trustsPeer():
		return append(e.screenOrigin(), respellForwarded(e.TrustedHops)...)
	case e.AddressHeader == "":
		return e.screenOrigin()
	case !e.trustsPeer():
		return append(append(e.screenOrigin(), e.removeAddressSpellings()...), removeMatching(e.AddressHeader))
	}
	set := func(name, value string) []*mutationv3.HeaderMutation {
		return []*mutationv3.HeaderMutation{appendChange(&corev3.HeaderValueOption{
			Header:       &corev3.HeaderValue{Key: name, Value: value},
			AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD})}
	}
	address := fmt.Sprintf(`%%CEL('%[1]s' in request.headers && %[2]s.matches(r'^%[3]s$') && `+
		`!%[2]s.matches(r'^%[4]s$') ? %[2]s : '%[5]s')%%`, e.AddressHeader, "request.headers['"+e.AddressHeader+"']",
		anyAddressPattern, unbracketedIPv6Pattern, oneform.UnknownClientAddress)
	return slices.Concat(set(fallbackAddressHeader, address), e.screenOrigin(), e.removeAddressSpellings(),
		set(forwardedForHeader, "%REQ("+fallbackAddressHeader+")%"), respellForwarded(0),
		[]*mutationv3.HeaderMutation{overwriteHeader(e.AddressHeader, "%REQ("+forwardedForHeader+")%")})
}

// removeAddressSpellings returns mutations that remove the headers that many applications mistake for the
// AddressHeader. Trusted proxies pass them on from their clients.
func (e Edge) removeAddressSpellings() []*mutationv3.HeaderMutation {
	if !strings.Contains(e.AddressHeader, "-") {
		return nil
	}
	return []*mutationv3.HeaderMutation{removeMatching(spelling.Others(e.AddressHeader, spelling.NoDash))}
}

// AddressIn returns the client's address as Envoy reads it from the value of an Edge.AddressHeader.
func AddressIn(value string) string {
	if !cachedRegexp("^"+anyAddressPattern+"$").MatchString(value) ||
		cachedRegexp("^"+unbracketedIPv6Pattern+"$").MatchString(value) {
		return oneform.UnknownClientAddress.String()
	}
	return RespellForwarded(value, 0)
}

// nonPlainEntryPattern matches an entry that is in brackets, has a port, or is mapped to IPv6.
const nonPlainEntryPattern = `\[|\.\d+:|:\d+\.`

// overwriteHeader returns a mutation that replaces the value of a header, if the request has that header.
func overwriteHeader(name, value string) *mutationv3.HeaderMutation {
	return appendChange(&corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS})
}

// fallbackAddressHeader is the header from which Envoy takes the client's address if it finds none in X-Forwarded-For.
// The header is set to UnknownClientAddress, but only if the request has X-Forwarded-For: otherwise the peer itself is
// the client. The unrelated header x-envoy-ip-tags is used because Envoy looks it up without a search, and removes it
// as soon as the client's address is determined.
const fallbackAddressHeader = "x-envoy-ip-tags"

// detectByRanges returns the original IP detection extensions that find the client's address behind proxies in the
// trusted ranges.
func detectByRanges(trusted []*corev3.CidrRange) []*corev3.TypedExtensionConfig {
	return []*corev3.TypedExtensionConfig{
		{Name: "envoy.http.original_ip_detection.xff", TypedConfig: mustAny(&xffv3.XffConfig{
			XffTrustedCidrs: &xffv3.XffTrustedCidrs{Cidrs: trusted}, SkipXffAppend: wrapperspb.Bool(false)})},
		{Name: "envoy.http.original_ip_detection.custom_header",
			TypedConfig: mustAny(&customv3.CustomHeaderConfig{HeaderName: fallbackAddressHeader})},
	}
}

// RespellForwarded returns X-Forwarded-For as Envoy normalizes it. hops is the number of trusted hops, or 0 if Envoy
// trusts ranges.
func RespellForwarded(header string, hops uint32) string {
	switch {
	case hops > maxNormalizedHop:
		return header
	case hops > 0 && cachedRegexp(addressAtHopPattern(unbracketedIPv6Pattern, hops)).MatchString(header):
		return header + unknownClientEntries(hops)
	case hops > 0 && (header == "" || cachedRegexp(addressAtHopPattern(plainAddressPattern, hops)).MatchString(header)):
		return header
	case hops > 0 && !cachedRegexp(addressAtHopPattern(anyAddressPattern, hops)).MatchString(header):
		return header + unknownClientEntries(hops)
	case hops == 0 && cachedRegexp(tooManyEntriesPattern).MatchString(header):
		header = oneform.UnknownClientAddress.String() + cachedRegexp(lastEntriesPattern).FindString(header)
	case hops == 0 && !cachedRegexp(nonPlainEntryPattern).MatchString(header):
		return header
	}
	for _, hop := range hopsToNormalize(hops) {
		header = strings.Join(cachedRegexp(normalizePattern(hop)).FindStringSubmatch(header)[1:], "")
	}
	return header
}

var goRegexpCache sync.Map // maps the few patterns of this file to their *regexp.Regexp

// cachedRegexp compiles a pattern for RespellForwarded. It caches the result, because replaying requests calls
// RespellForwarded for each of them.
func cachedRegexp(expr string) *regexp.Regexp {
	compiled, ok := goRegexpCache.Load(expr)
	if !ok {
		compiled, _ = goRegexpCache.LoadOrStore(expr, regexp.MustCompile(re2.ForGo(expr)))
	}
	return compiled.(*regexp.Regexp)
}
