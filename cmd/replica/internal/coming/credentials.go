package coming

import (
	"encoding/json"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// hasUnusableCredential reports whether an AccessPolicy with passwords or API keys is closed because of a Secret. The
// records of these levels do not tell whether the cause is one entry or the whole Secret, so it names both.
func hasUnusableCredential(_ stored, _ record.Key, value any) bool {
	p, ok := value.(*record.Policy)
	unusable := func(q record.Problem) bool { return q.Reason == "InvalidDataRef" }
	if !ok || p.Object.Kind != record.AccessPolicy || !slices.ContainsFunc(p.Problems, unusable) {
		return false
	}
	var spec struct{ Authentication struct{ Basic, APIKey any } }
	if json.Unmarshal(p.Spec, &spec) != nil { // The record does not keep its spec.
		return true
	}
	return spec.Authentication.Basic != nil || spec.Authentication.APIKey != nil
}
