// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"slices"
)

// retryOn holds the field of that name as it is written, because defaults apply only after policies are merged.
type retryOn struct{ triggers, statuses []string }

func readRetryOn(f field) retryOn {
	return retryOn{f.at("triggers").takeTexts(), f.at("httpStatusCodes").takeTexts()}
}

// inherit returns a copy whose missing lists come from the Gateway's policy.
func (on retryOn) inherit(from retryOn) retryOn {
	if on.triggers == nil {
		on.triggers = from.triggers
	}
	if on.statuses == nil {
		on.statuses = from.statuses
	}
	return on
}

func (on retryOn) usesStatuses() bool {
	return len(on.triggers) == 0 || slices.Contains(on.triggers, "retriable-status-codes")
}

// setCodes replaces the codes in the retry field of a rule.
func (on retryOn) setCodes(retry Map) {
	var codes []int
	if on.triggers == nil && on.statuses == nil {
		codes = []int{503}
	}
	for _, code := range on.statuses {
		if on.usesStatuses() && atoi(code) >= 400 {
			codes = append(codes, atoi(code))
		}
	}
	for _, trigger := range on.triggers {
		codes = append(codes, map[string][]int{"5xx": {500, 501, 502, 503, 504}, "gateway-error": {502, 503, 504},
			"retriable-4xx": {409}}[trigger]...)
	}
	slices.Sort(codes)
	delete(retry, "codes")
	if codes != nil && retry["attempts"] != 0 {
		retry["codes"] = slices.Compact(codes)
	}
}

func convertRetry(f field, on retryOn) Map {
	if !f.isSet() {
		return nil
	}
	if f.at("numRetries").takeText() == "0" {
		for _, name := range []string{"timeout", "backOff.baseInterval", "backOff.maxInterval"} {
			f.at("perRetry." + name).takeValue()
		}
		return Map{"attempts": 0}
	}
	if on.usesStatuses() && slices.ContainsFunc(on.statuses, func(code string) bool { return atoi(code) < 400 }) {
		f.at("retryOn.httpStatusCodes").markLost("only statuses from 400 on are retried")
	}
	out := deleteEmptyValues(Map{"attempts": cmp.Or(f.at("numRetries").takeValue(), 2),
		"backoff": f.at("perRetry.backOff.baseInterval").takeText()})
	on.setCodes(out)
	f.at("retryOn.triggers").markDifferent("they become codes. Without perRetry.timeout, a reset is retried only " +
		"for GET, HEAD and OPTIONS")
	f.at("perRetry.backOff.maxInterval").markDifferent("the longest pause is ten times the first")
	f.markDifferent("each rule gets the field retry, which retries its codes, failed connections and the " +
		"gRPC status UNAVAILABLE. Its default backoff is 1ms. Before Gateway API v1.7, only the experimental CRDs " +
		"have that field")
	return out
}
