package envoy

import (
	"fmt"
	"regexp"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
)

// Envoy reads only plain addresses in X-Forwarded-For. For one with a port or in brackets it takes the balancer's
// address, and an IPv4 address that is mapped to IPv6 matches no range of IPv4. So the entries that count are rewritten
// before Envoy reads them. CEL can replace only one entry at a time, with an expression of at most 100 instructions.

// maxRespelledHop is the furthest entry from the end that such an expression can count to.
const maxRespelledHop = 10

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
// in one entry. anyByte matches one byte.
func forwardedParts(hop uint32, anyByte string) string {
	const entry = ` *\[?(?:::(?i:ffff):)?(\d+\.[.\d]+|\w*:\w*:[.-:a-fA-F]*)\]?(?::\d+)? *`
	return fmt.Sprintf(`^(%[1]s*,)?%[2]s((?:,[ -+\--~]*){%[3]d})$|^(%[1]s*)$`, anyByte, entry, hop-1)
}

// respellForwarded returns the mutation that rewrites the header. Envoy compiles the expressions at each use, so the
// usual headers skip them.
func respellForwarded(hops uint32) *mutationv3.HeaderMutation {
	const header = `request.headers['x-forwarded-for']`
	plain := header
	for _, hop := range respelledHops(hops) {
		plain = fmt.Sprintf(`re.extract(%s, r'%s', r'\1\2\3\4')`, plain, forwardedParts(hop, `\C`))
	}
	value := fmt.Sprintf(`%%CEL(%[1]s.contains('[') || %[1]s.contains(':') && %[1]s.contains('.') ? %[2]s : %[1]s)%%`,
		header, plain)
	return appendChange(&corev3.HeaderValueOption{Header: &corev3.HeaderValue{Key: "x-forwarded-for", Value: value},
		AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS})
}

// RespellForwarded returns what an Envoy that trusts some hops, or else ranges, makes of X-Forwarded-For.
func RespellForwarded(header string, hops uint32) string {
	if !strings.Contains(header, "[") && (!strings.Contains(header, ":") || !strings.Contains(header, ".")) {
		return header
	}
	for _, hop := range respelledHops(hops) {
		header = strings.Join(regexp.MustCompile(forwardedParts(hop, `(?s:.)`)).FindStringSubmatch(header)[1:], "")
	}
	return header
}
