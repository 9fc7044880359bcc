// SPDX-License-Identifier: Apache-2.0

package changes

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// Releases word messages and settings differently, and a stored record keeps its original wording. So a tree stores
// each such text together with the facts that it describes. Different words for the same facts do not count as a
// difference.

// worded is a tree leaf that holds a human-readable text and the facts that the text describes.
type worded struct {
	text  string
	facts string
	// details holds the facts that only some format levels store, and is empty if they are unknown. They are compared
	// only if both leaves have them.
	details string
}

// MarshalJSON encodes only the facts, because the other fields may differ between equivalent leaves.
func (w worded) MarshalJSON() ([]byte, error) { return json.Marshal(w.facts) }

// same reports whether two leaves are equivalent.
func same(a, b any) bool {
	x, isWordedA := a.(worded)
	y, isWordedB := b.(worded)
	if !isWordedA || !isWordedB {
		return a == b
	}
	return x.text == y.text || x.facts == y.facts && (x.details == y.details || x.details == "" || y.details == "")
}

// unmatched returns the texts of the leaves that only one of two lists has. A reworded leaf matches only one leaf of
// the other list, because several problems of a rule can have the same facts.
func unmatched(a, b []any) (gone, come []string) {
	without := func(list, others []any) []any {
		return slices.DeleteFunc(slices.Clone(list), func(x any) bool {
			return slices.ContainsFunc(others, func(y any) bool { return x == y || isWorded(x) && text(x) == text(y) })
		})
	}
	rest := without(b, a)
	for _, x := range without(a, b) {
		if at := slices.IndexFunc(rest, func(y any) bool { return same(x, y) }); at >= 0 {
			rest = slices.Delete(rest, at, at+1)
		} else if !slices.Contains(gone, text(x)) {
			gone = append(gone, text(x))
		}
	}
	for _, y := range rest {
		if !slices.Contains(come, text(y)) {
			come = append(come, text(y))
		}
	}
	return gone, come
}

func isWorded(v any) bool {
	_, is := v.(worded)
	return is
}

func problemLeaf(p record.Problem) worded {
	out := worded{text: p.Message, facts: fmt.Sprintf("%s %s %d", p.Condition, p.Reason, p.Rule)}
	if p.Code != "" || p.Field != "" {
		out.details = fmt.Sprintf("%s %v %s", p.Code, p.Cause, p.Field)
	}
	return out
}

func problemLeaves(problems []record.Problem) (out []any) {
	for _, p := range problems {
		out = append(out, problemLeaf(p))
	}
	return out
}

// asProblemLeaf converts a subtree to a leaf, if the subtree is a record.Problem.
func asProblemLeaf(v any) (leaf worded, found bool) {
	var p record.Problem
	fields, _ := v.(map[string]any)
	if fields["reason"] == nil || fields["message"] == nil || json.Unmarshal([]byte(text(v)), &p) != nil {
		return leaf, false
	}
	return problemLeaf(p), true
}

// markWords replaces the human-readable texts in the tree of a record with worded leaves. A problem in a list becomes a
// single leaf.
func markWords(v any) {
	switch v := v.(type) {
	case []any:
		for i, item := range v {
			if leaf, found := asProblemLeaf(item); found {
				v[i] = leaf
			}
			markWords(v[i])
		}
	case map[string]any:
		if leaf, found := asProblemLeaf(v); found {
			v["message"] = leaf
			delete(v, "code") // These fields appear when an upgrade is finished.
			delete(v, "cause")
			delete(v, "field")
		}
		// Only the record of a global policy has this field.
		if guard, isPolicy := v["Guard"].(map[string]any); isPolicy {
			markPolicyTexts(v, text(guard["Digest"]))
		}
		for _, below := range v {
			markWords(below)
		}
	}
}

// markPolicyTexts replaces the texts in the tree of an AccessPolicy with worded leaves. Their facts are the digest of
// the checks that the texts describe.
func markPolicyTexts(v any, digest string) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			markPolicyTexts(item, digest)
		}
	case map[string]any:
		for name, below := range v {
			if words, isText := below.(string); isText && (name == "Value" || name == "Text" || name == "Idle") {
				v[name] = worded{text: words, facts: digest}
			}
			markPolicyTexts(below, digest)
		}
	}
}
