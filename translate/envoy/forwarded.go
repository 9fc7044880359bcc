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

// Where Envoy finds no client in X-Forwarded-For, it takes the balancer's address. It reads only plain addresses, gives
// up on more than 20 entries if it trusts ranges, and matches no range of IPv4 with an address that is mapped to IPv6.
// So the entries that count are rewritten before Envoy reads them, and oneform.UnknownClient stands in for the rest.
// Envoy's CEL cannot join texts, and replaces only one entry at a time, with an expression of at most 100 instructions.

const forwardedFor = "x-forwarded-for"

// maxRespelledHop is the furthest entry from the end that such an expression can count to.
const maxRespelledHop = 10

// Parts of expressions for X-Forwarded-For.
const (
	anyEntry     = `(?:,[ -+\--~]*)`
	plainAddress = ` *(?:\d+\.\d+\.\d+\.\d+|\w*:\w*:[:\w]*) *`
	anyAddress   = ` *\[?(?:::(?i:ffff):)?(\d+\.[.\d]+|\w*:\w*:[.-:a-fA-F]*)\]?(?::\d+)? *`
	// unbracketed is an address of IPv6 with a port, but without brackets, as far as that can be told.
	unbracketed = ` *[0-:A-Fa-f]*(?::\d{5}|(?::[0-f]*){7}:\d+) *`
	// tooLong finds more entries than lastEntries keeps, which leaves room for UnknownClient.
	tooLong     = `(?:,\C*){19}`
	lastEntries = `(` + anyEntry + `{0,16})$`
)

// respelledHops returns the entries to rewrite, counted from the end. With trusted ranges, hops is 0.
func respelledHops(hops uint32) []uint32 {
	switch {
	case hops == 0:
		return []uint32{1, 2, 3}
	case hops > maxRespelledHop:
		return nil
	}
	return []uint32{hops}
}

// forwardedParts returns an expression that matches every header. Its four groups are the header with the plain address
// in one entry.
func forwardedParts(hop uint32) string {
	return fmt.Sprintf(`^(\C*,)?%s(%s{%d})$|^(\C*)$`, anyAddress, anyEntry, hop-1)
}

// hasAt returns an expression that finds a kind of address in one entry, counted from the end.
func hasAt(address string, hop uint32) string {
	return fmt.Sprintf(`(?:^|,)%s%s{%d}$`, address, anyEntry, hop-1)
}

// unknownAfter returns the entries that make Envoy find UnknownClient, if it trusts some hops.
func unknownAfter(hops uint32) string {
	return strings.Repeat(","+oneform.UnknownClient.String(), int(hops))
}

// respellForwarded returns the mutations that rewrite the header. Envoy compiles the expressions of re.extract at each
// use, so the usual headers skip them. RespellForwarded does the same in Go.
func respellForwarded(hops uint32) []*mutationv3.HeaderMutation {
	const header = `request.headers['` + forwardedFor + `']`
	respell := func(text string) string {
		for _, hop := range respelledHops(hops) {
			text = fmt.Sprintf(`re.extract(%s, r'%s', r'\1\2\3\4')`, text, forwardedParts(hop))
		}
		return text
	}
	switch {
	case hops > maxRespelledHop:
		return nil
	case hops > 0:
		unknown := fmt.Sprintf(`re.extract(%s, r'^(\C*)$', r'\1%s')`, header, unknownAfter(hops))
		return []*mutationv3.HeaderMutation{overwrite(forwardedFor, fmt.Sprintf(
			`%%CEL(%[1]s.matches(r'%[6]s') ? %[5]s : %[1]s.matches(r'%[2]s') || %[1]s == '' ? %[1]s : `+
				`%[1]s.matches(r'%[3]s') ? %[4]s : %[5]s)%%`,
			header, hasAt(plainAddress, hops), hasAt(anyAddress, hops), respell(header), unknown,
			hasAt(unbracketed, hops)))}
	}
	cut := fmt.Sprintf(`re.extract(%s, r'%s', r'%s\1')`, header, lastEntries, oneform.UnknownClient)
	return []*mutationv3.HeaderMutation{
		overwrite(forwardedFor, fmt.Sprintf(`%%CEL(!%[1]s.matches(r'%[2]s|%[3]s') ? %[1]s : %[4]s)%%`, header, tooLong,
			misspelled, respell(fmt.Sprintf(`(%s.matches(r'%s') ? %s : %[1]s)`, header, tooLong, cut)))),
		addIfAbsent(&corev3.HeaderValue{Key: fallbackHeader, Value: "%REQ(" + forwardedFor + "):1%"}),
		overwrite(fallbackHeader, oneform.UnknownClient.String()),
	}
}

// misspelled finds an entry in brackets, with a port, or mapped to IPv6.
const misspelled = `\[|\.\d+:|:\d+\.`

// overwrite replaces the value of a header that a request has.
func overwrite(name, value string) *mutationv3.HeaderMutation {
	return appendChange(&corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: name, Value: value},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS})
}

// fallbackHeader holds UnknownClient if a request has X-Forwarded-For. Without that, the peer itself is the client.
// Envoy removes this header as soon as it has determined the address, and looks it up without a search.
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

// RespellForwarded returns what an Envoy that trusts some hops, or else ranges, makes of X-Forwarded-For.
func RespellForwarded(header string, hops uint32) string {
	switch {
	case hops > maxRespelledHop:
		return header
	case hops > 0 && inGo(hasAt(unbracketed, hops)).MatchString(header):
		return header + unknownAfter(hops)
	case hops > 0 && (header == "" || inGo(hasAt(plainAddress, hops)).MatchString(header)):
		return header
	case hops > 0 && !inGo(hasAt(anyAddress, hops)).MatchString(header):
		return header + unknownAfter(hops)
	case hops == 0 && inGo(tooLong).MatchString(header):
		header = oneform.UnknownClient.String() + inGo(lastEntries).FindString(header)
	case hops == 0 && !inGo(misspelled).MatchString(header):
		return header
	}
	for _, hop := range respelledHops(hops) {
		header = strings.Join(inGo(forwardedParts(hop)).FindStringSubmatch(header)[1:], "")
	}
	return header
}

var inGoCache sync.Map // *regexp.Regexp, by one of the few expressions of this file

// inGo compiles an expression for RespellForwarded, which a replay calls for each request. Go lacks \C.
func inGo(expr string) *regexp.Regexp {
	compiled, ok := inGoCache.Load(expr)
	if !ok {
		compiled, _ = inGoCache.LoadOrStore(expr, regexp.MustCompile(strings.ReplaceAll(expr, `\C`, `(?s:.)`)))
	}
	return compiled.(*regexp.Regexp)
}
