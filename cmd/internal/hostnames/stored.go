// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"encoding/json"
	"slices"
)

// maxStoredBytes is the size above which EncodeChecks has only one match for each port.
const maxStoredBytes = 4096

type storedAnswer struct {
	Port       int32    `json:"port"`
	TLS        bool     `json:"tls,omitempty"`
	GRPC       bool     `json:"grpc,omitempty"`
	Kind       PathKind `json:"kind"`
	Path       string   `json:"path,omitempty"`
	Conditions uint64   `json:"conditions,omitempty"`
	Checks     Checks   `json:"checks"`
}

// EncodeChecks returns the matches of an offer and their checks as text. It returns "" if the offer is nil or has no
// check. Unprotected matches are included, because they are exceptions to broader matches.
func (o *Offer) EncodeChecks() string {
	if o == nil || !slices.ContainsFunc(o.answers, func(a Answer) bool { return a.Checks.compared() != 0 }) {
		return ""
	}
	if text := encodeAnswers(o.answers); len(text) <= maxStoredBytes {
		return text
	}
	var roots []Answer
	for _, a := range o.answers {
		root := Match{Port: a.Port, TLS: a.TLS, Kind: Prefix, Path: "/"}
		if a.Kind == Stream {
			root = a.Match
		}
		if len(roots) == 0 || roots[len(roots)-1].Match != root {
			roots = append(roots, Answer{Match: root})
		}
		roots[len(roots)-1].Checks |= a.Checks
	}
	return encodeAnswers(roots)
}

func encodeAnswers(answers []Answer) string {
	stored := make([]storedAnswer, len(answers))
	for i, a := range answers {
		stored[i] = storedAnswer{a.Port, a.TLS, a.GRPC, a.Kind, a.Path, a.Conditions, a.Checks}
	}
	text, _ := json.Marshal(stored) // It has only numbers and strings.
	return string(text)
}

// DecodeChecks returns an offer with the matches and checks that EncodeChecks has written, or nil for any other text.
func DecodeChecks(text string) *Offer {
	var stored []storedAnswer
	if json.Unmarshal([]byte(text), &stored) != nil || len(stored) == 0 {
		return nil
	}
	answers := make([]Answer, len(stored))
	for i, s := range stored {
		answers[i] = Answer{Match: Match{s.Port, s.TLS, s.GRPC, s.Kind, s.Path, s.Conditions}, Checks: s.Checks}
	}
	return new(Offer).with(answers)
}
