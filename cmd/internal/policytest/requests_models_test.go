// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// This file adds routing by model to the generator of requests.

// nameModel puts a model name into most requests that have a body and go to a site that routes by model.
func (m mischief) nameModel() {
	if m.site.byModel && m.method != "GET" && m.percent(90) {
		m.add("content-type", "application/json")
		m.body = fmt.Sprintf(`{"model": %q, "n": 1}`, oneOf(m.dice, "large", "small"))
	}
}

// nameAnotherModel claims a model in a header, or anywhere in the body.
func (m mischief) nameAnotherModel() {
	name := oneOf(m.dice, "large", "small")
	if m.body == "" || m.percent(30) {
		m.add(oneOf(m.dice, modelHeader, "x_gateway_model_name", "x-gateway-base-model-name"), name)
		return
	}
	pair := fmt.Sprintf(`"%s":"%s"`, oneOf(m.dice, "model", "model", "Model", `mod\u0065l`, "models"), name)
	pair = oneOf(m.dice, pair, pair, pair, pair, `"a":{`+pair+`}`, `"a":["\\",{`+pair+`}]`, fmt.Sprintf(`"a":%q`, `",`+pair))
	m.body = oneOf(m.dice, "{"+pair+","+m.body[1:], m.body[:len(m.body)-1]+","+pair+"}", m.body+"{"+pair+"}",
		strings.Replace(m.body, "large", `l\u0061rge`, 1))
}

// models returns each value that some parser may take for the model of a request.
func (m *message) models() (out []string) {
	for in := json.NewDecoder(strings.NewReader(m.body)); in.More(); in.Token() {
		in.Token()
		for in.More() {
			var value any
			key, err := in.Token()
			if err != nil || in.Decode(&value) != nil {
				return out
			}
			if strings.EqualFold(fmt.Sprint(key), "model") {
				out = append(out, fmt.Sprint(value))
			}
		}
	}
	return out
}

func (m *message) model() string { return append(m.models(), "")[0] }

func isModelHeader(f field) bool {
	return strings.HasSuffix(strings.ReplaceAll(f.name, "_", "-"), "model-name")
}

// otherModel returns why a backend may read a different model than the Gateway did, or "" if it cannot.
func (h *arrival) otherModel() string {
	if !h.site.byModel {
		return ""
	}
	all, want := h.got.models(), 2*min(len(h.got.model()), 1)
	headers := slices.DeleteFunc(slices.Clone(h.got.headers), func(f field) bool { return !isModelHeader(f) })
	for _, f := range headers {
		all = append(all, f.value)
	}
	if len(slices.Compact(all)) > 1 || len(headers) != want {
		return fmt.Sprintf("the body names the models %q, and the headers are %q", h.got.models(), headers)
	}
	return ""
}
