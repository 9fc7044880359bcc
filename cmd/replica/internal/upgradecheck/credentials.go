package upgradecheck

import (
	"encoding/json"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// hasUnusableCredential reports whether an AccessPolicy with passwords or API keys fails closed because of a Secret. At
// older format levels, records do not say whether one entry or the whole Secret is unusable, so it reports both cases.
func hasUnusableCredential(_ recordSource, _ record.Key, value any) bool {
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
