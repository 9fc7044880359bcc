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

const logSinkRemedy = "a fleet has one access log of requests, on standard output or for an OTLP collector without TLS"

// convertAccessLog returns the accessLog field of an EnvoyFleet, or nil if the default applies. An EnvoyFleet has only
// one access log, so the first convertible sink is used.
func (c *converter) convertAccessLog(f field) (out Map) {
	if f.at("disable").takeValue() == true {
		f.takeValue()
		return Map{"type": "Off"}
	}
	for _, setting := range f.at("settings").items() {
		if out != nil || !slices.Contains([]string{"", "Route"}, setting.at("type").peekText()) {
			setting.markLost(logSinkRemedy)
			continue
		}
		sinks := setting.at("sinks").items()
		if sinks == nil {
			out = Map{"type": "JSON"}
		}
		for _, sink := range sinks {
			if out == nil {
				out = c.convertLogSink(sink, setting.at("format.type").peekText())
				if out != nil {
					continue
				}
			}
			sink.markLost(logSinkRemedy)
		}
		if out == nil {
			setting.at("format").markNoEffect("its log is not converted")
			continue
		}
		setting.at("type").markDifferent("requests that no route matches are logged too")
		out = mergeMaps(out, convertLogFormat(setting.at("format"), scalarText(out["type"])))
	}
	return out
}

// convertLogSink returns the type and the collector of an access log, or nil if Fleetgate does not support the sink.
func (c *converter) convertLogSink(sink field, format string) Map {
	if path := sink.at("file.path"); path.peekText() == "/dev/stdout" || path.peekText() == "/dev/stderr" {
		sink.takeValue()
		if path.peekText() == "/dev/stderr" {
			sink.markDifferent("the log goes to standard output")
		}
		return Map{"type": cmp.Or(format, "JSON")}
	}
	if !sink.at("openTelemetry").isSet() {
		return nil
	}
	b := c.resolveCollector(sink.at("openTelemetry"))
	if b == nil || b.usesTLS || c.backendTLSValidationOf(b.objectRef) != nil {
		return nil
	}
	sink.at("type").takeValue()
	host := cmp.Or(b.hostname, b.name+"."+b.namespace+".svc.cluster.local")
	return Map{"type": "OTLP",
		"collector": net.JoinHostPort(host, cmp.Or(scalarText(b.port),
			scalarText(valueAt(b.xBackendSpec, "port", "number"))))}
}

// convertLogFormat returns the format string of a text log, or the fields of a structured log.
func convertLogFormat(f field, sinkType string) Map {
	f.at("type").takeValue()
	if sinkType == "Text" {
		f.at("json").markNoEffect("the log is text")
		return deleteEmptyValues(Map{"format": convertLogFormatString(f.at("text"))})
	}
	fields := Map{}
	if text := f.at("text"); sinkType == "OTLP" && text.isSet() && valueAt(f.value, "json", "message") == nil {
		fields["message"] = strings.TrimSuffix(convertLogFormatString(text), "\n")
		text.warn("the line is the attribute message of each record, and not its body. Let the collector move it")
	} else {
		text.markLost("this log has only fields. Write its values as json")
	}
	for name, value := range f.at("json").entries() {
		if format := convertLogFormatString(value); format != missingValuePlaceholder ||
			value.peekText() == missingValuePlaceholder {
			fields[name] = format
		}
	}
	return deleteEmptyValues(Map{"fields": deleteEmptyValuesOrNil(fields)})
}

// missingValuePlaceholder is the placeholder that Envoy logs for an unavailable value.
const missingValuePlaceholder = "-"

// commandOperatorPattern matches an Envoy command operator or an escaped percent sign.
var commandOperatorPattern = regexp.MustCompile(`%%|%[A-Z0-9_]+(?:\(.*?\))?(?::[0-9]+)?%`)

// convertLogFormatString returns the log format string in f, after replacing the command operators that Fleetgate
// rejects or that read Envoy Gateway's route metadata.
func convertLogFormatString(f field) string {
	return commandOperatorPattern.ReplaceAllStringFunc(f.takeText(), func(op string) string {
		switch {
		case strings.Contains(op, "envoy-gateway"): // Envoy Gateway's route metadata
			f.markDifferent(op + " becomes %ROUTE_NAME%, which has the kind, the namespace and the name of the route")
			return "%ROUTE_NAME%"
		case (envoy.AccessLog{Format: op}).Check() != nil:
			f.markLost("Fleetgate refuses " + op + ", so the log lacks this value. Choose another of Envoy's operators")
			return missingValuePlaceholder
		case strings.Contains(op, "METADATA(") || strings.Contains(op, "FILTER_STATE("):
			f.markDifferent(op + " is empty unless a filter of Fleetgate's sets the same key")
		case op == "%ROUTE_NAME%" || strings.HasPrefix(op, "%UPSTREAM_CLUSTER"):
			f.markDifferent("routes and Envoy clusters have other names")
		}
		return op
	})
}
