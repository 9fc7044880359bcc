// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// accessLog returns the access log of an EnvoyFleet, nil for the default. It is the first sink that can be converted.
func (c *converter) accessLog(f field) (out Map) {
	if f.at("disable").take() == true {
		f.take()
		return Map{"type": "Off"}
	}
	const remedy = "a fleet has one access log of requests, on standard output or for an OTLP collector without TLS"
	for _, setting := range f.at("settings").items() {
		if out != nil || !slices.Contains([]string{"", "Route"}, setting.at("type").peek()) {
			setting.lose(remedy)
			continue
		}
		sinks := setting.at("sinks").items()
		if sinks == nil {
			out = Map{"type": "JSON"}
		}
		for _, sink := range sinks {
			if out == nil {
				out = c.logSink(sink, setting.at("format.type").peek())
				if out != nil {
					continue
				}
			}
			sink.lose(remedy)
		}
		if out == nil {
			setting.at("format").needless("its log is not converted")
			continue
		}
		setting.at("type").different("requests that no route matches are logged too")
		setting.at("matches").lose("all requests are logged. Filter them where the logs are collected")
		out = merged(out, logFormat(setting.at("format"), out["type"] == "Text"))
	}
	return out
}

// logSink returns the type of a log and its collector, nil if a fleet cannot log there.
func (c *converter) logSink(sink field, format string) Map {
	if path := sink.at("file.path"); path.peek() == "/dev/stdout" || path.peek() == "/dev/stderr" {
		sink.take()
		if path.peek() == "/dev/stderr" {
			sink.different("the log goes to standard output")
		}
		return Map{"type": cmp.Or(format, "JSON")}
	}
	if !sink.at("openTelemetry").isSet() {
		return nil
	}
	b := c.collector(sink.at("openTelemetry"))
	if b == nil || b.secure || c.validationOf(b.ref) != nil {
		return nil
	}
	sink.at("type").take()
	host := cmp.Or(b.hostname, b.name+"."+b.namespace+".svc.cluster.local")
	return Map{"type": "OTLP",
		"collector": net.JoinHostPort(host, cmp.Or(text(b.port), text(valueAt(b.external, "port", "number"))))}
}

// logFormat returns the format of a log of text, or the fields of another one.
func logFormat(f field, isText bool) Map {
	f.at("type").take()
	if isText {
		f.at("json").needless("the log is text")
		return compact(Map{"format": withKnownOperators(f.at("text"))})
	}
	f.at("text").lose("only a log on standard output can be text. Write its values as json")
	fields := Map{}
	for name, value := range f.at("json").entries() {
		if format := withKnownOperators(value); format != missing || value.peek() == missing {
			fields[name] = format
		}
	}
	return compact(Map{"fields": orNil(fields)})
}

// missing is what Envoy logs for a value that it does not have.
const missing = "-"

// operator matches one of Envoy's command operators, or the escape of a percent sign.
var operator = regexp.MustCompile(`%%|%[A-Z0-9_]+(?:\(.*?\))?(?::[0-9]+)?%`)

// withKnownOperators returns the format in a field, without the operators that Fleetgate refuses.
func withKnownOperators(f field) string {
	return operator.ReplaceAllStringFunc(f.text(), func(op string) string {
		switch {
		case strings.Contains(op, "envoy-gateway"): // its metadata of routes
			f.different(op + " becomes %ROUTE_NAME%, which has the kind, the namespace and the name of the route")
			return "%ROUTE_NAME%"
		case (envoy.AccessLog{Format: op}).Check() != nil:
			f.lose("Fleetgate refuses " + op + ", so the log lacks this value. Choose another of Envoy's operators")
			return missing
		case strings.Contains(op, "METADATA(") || strings.Contains(op, "FILTER_STATE("):
			f.different(op + " is empty unless a filter of Fleetgate's sets the same key")
		case op == "%ROUTE_NAME%" || strings.HasPrefix(op, "%UPSTREAM_CLUSTER"):
			f.different("routes and Envoy clusters have other names")
		}
		return op
	})
}
