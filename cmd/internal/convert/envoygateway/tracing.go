// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// tracingConfig is the converted tracing configuration of an EnvoyProxy.
type tracingConfig struct {
	notes     *convert.Notes
	spec      Map // the tracing field of an XTelemetryPolicy, without its collector
	collector *backend
}

const otlpRemedy = "spans are sent with OTLP over gRPC only. Put an OpenTelemetry collector in front of yours"

// convertTracing converts an EnvoyProxy's tracing. It returns nil if tracing is not set or cannot be converted.
func (c *converter) convertTracing(f field) *tracingConfig {
	if !f.isSet() {
		return nil
	}
	provider := f.at("provider")
	if cmp.Or(provider.at("type").takeText(), "OpenTelemetry") != "OpenTelemetry" {
		f.markLost(otlpRemedy)
		return nil
	}
	t := &tracingConfig{notes: f.notes, collector: c.resolveCollector(provider),
		spec: deleteEmptyValues(Map{"mode": "Enabled",
			"provider":    deleteEmptyValues(Map{"headers": provider.at("openTelemetry.headers").takeValue()}),
			"serviceName": provider.at("serviceName").takeText(), "samplingRate": convertSamplingRate(f),
			"attributes": convertSpanAttributes(f)})}
	if t.collector == nil {
		f.markLost("spans go to one Service or hostname. Name one, and convert again")
		return nil
	}
	if !f.validateOrMarkLost("XTelemetryPolicy", t.policySpec(placeholderBackendRef())) {
		return nil
	}
	f.markDifferent("it becomes an XTelemetryPolicy for each Gateway. " +
		"The request to the backend has no span of its own")
	return t
}

// policySpec returns the spec of an XTelemetryPolicy with the given collector and without targets.
func (t *tracingConfig) policySpec(collector Map) Map {
	return Map{"tracing": mergeMaps(t.spec, Map{"provider": Map{"backendRef": collector}})}
}

// resolveCollector returns the backend that receives spans or logs. It returns nil if f names no backend, several
// backends, or one that cannot be converted.
func (c *converter) resolveCollector(f field) *backend {
	switch all := backendRefFields(f); {
	case len(all) == 1:
		f.at("port").ignoreIfOneOf("4317")
		reference, _ := all[0].takeValue().(Map)
		return c.resolveBackendRef(reference, f.object.GetNamespace())
	case all == nil && f.at("host").isSet():
		b := backendForHostname(f.at("host"), cmp.Or(f.at("port").takeValue(), 4317), false, nil)
		if !strings.Contains(f.at("host").peekText(), ".") {
			f.at("host").markDifferent("it is resolved in the namespace of each Gateway, where its Envoys run")
		}
		return b
	}
	return nil
}

func convertSamplingRate(f field) any {
	// A sampler overrides the rate, and cannot be converted. Use the rate 0, because tracing all requests may be
	// costly.
	if f.at("provider.openTelemetry.sampler").isSet() {
		f.at("provider.openTelemetry.sampler").markLost(
			convert.SetSamplingRate.After("only the traces that callers begin are sampled"))
		f.at("samplingRate").markNoEffect("the sampler decides")
		f.at("samplingFraction").markNoEffect("the sampler decides")
		return Map{"numerator": 0}
	}
	if percent := f.at("samplingRate").takeValue(); percent != nil {
		return Map{"numerator": percent}
	}
	return f.at("samplingFraction").takeValue()
}

// headerOperatorPattern matches the command operator for a request header, and captures the header's name.
var headerOperatorPattern = regexp.MustCompile(`^%(?:REQ|REQUEST_HEADER)\(([-A-Za-z0-9]+)\)%$`)

// convertSpanAttributes converts span tags, from both customTags and tags.
func convertSpanAttributes(f field) (out []Map) {
	const remedy = "an attribute is a text, a header or an attributeKey. Add one to the XTelemetryPolicy"
	add := func(name, source, key, value string) {
		out = append(out, Map{"name": name, "sourceType": source, key: value})
	}
	for name, tag := range f.at("customTags").entries() {
		tag.at("type").takeValue()
		switch {
		case valueAt(f.value, "tags", name) != nil:
			tag.markNoEffect("tags has the same name")
		case tag.at("literal.value").peekText() != "":
			add(name, "Literal", "literalValue", tag.at("literal.value").takeText())
		case tag.at("requestHeader.name").peekText() != "":
			add(name, "Header", "headerName", tag.at("requestHeader.name").takeText())
			tag.at("requestHeader.defaultValue").markDifferent("the span of a request without the header lacks the tag")
		default:
			tag.markLost(remedy)
		}
	}
	for name, tag := range f.at("tags").entries() {
		if header := headerOperatorPattern.FindStringSubmatch(tag.takeText()); header != nil {
			add(name, "Header", "headerName", header[1])
		} else if tag.peekText() != "" && !strings.Contains(tag.peekText(), "%") {
			add(name, "Literal", "literalValue", tag.peekText())
		} else {
			tag.markLost(remedy)
		}
	}
	return out
}

// writeTracing adds the XTelemetryPolicy of a Gateway. service is the default service name of the Gateway's spans.
func (c *converter) writeTracing(t *tracingConfig, g *parent, service string) {
	const kind = "XTelemetryPolicy"
	namespace := g.GetNamespace()
	if !t.collector.isUsableIn(namespace) {
		t.notes.NotConverted("spec.telemetry.tracing", g.String()+" cannot read the authorities of the collector. "+
			"Copy them and its Backend into the Gateway's namespace, and add an XTelemetryPolicy there")
		return
	}
	spec := mergeMaps(Map{"targetRefs": []Map{convert.Target("Gateway", g.outputName, "")},
		"tracing": Map{"serviceName": service}},
		t.policySpec(c.ensureBackendRef(t.notes, experimentalGroup, kind, namespace, t.collector)))
	c.addOutputObject(t.notes, experimentalAPI, kind, namespace, g.outputName, spec)
}
