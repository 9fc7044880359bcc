// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"regexp"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// alpnOption is the only key of a listener's tls.options. Envoy cannot know the protocol inside a stream, so the
// listener must name it for clients that require ALPN.
const alpnOption = "fleetgate.io/alpn"

// alpnList matches up to 16 names of protocols, separated by commas.
var alpnList = regexp.MustCompile(`^ *[!-+\--~]{1,60} *(?:, *[!-+\--~]{1,60} *){0,15}$`)

// compileTLSOptions reads the options of a listener that terminates TLS.
func compileTLSOptions(v *view, l *gatewayv1.Listener, out *record.Listener) {
	refuse := func(message string) { out.Problems = append(out.Problems, accepted("UnsupportedValue", message)) }
	switch list, ok := l.TLS.Options[alpnOption]; {
	case len(l.TLS.Options) == 0:
	case !v.c.cfg.Allows(format.EverydayTraffic):
		refuse("tls.options are not supported, so the listener is not served: remove them")
	case !ok || len(l.TLS.Options) > 1 || l.Protocol != gatewayv1.TLSProtocolType:
		refuse("the listener is not served, because tls.options supports only " + alpnOption +
			", and only for the protocol TLS: remove the others")
	case !alpnList.MatchString(string(list)):
		refuse("the listener is not served, because " + alpnOption + " in tls.options is not valid: list up to 16 " +
			"protocols of up to 60 characters, like h2,http/1.1")
	default:
		out.ALPN = strings.Split(strings.ReplaceAll(string(list), " ", ""), ",")
	}
}
