package upgradecheck

import (
	"encoding/json"
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// hasUnusableCredential reports whether an AccessPolicy with passwords or API keys fails closed because of a Secret. It
// returns true whether one entry or the whole Secret is unusable, because records of older format levels do not
// distinguish the two cases.
func hasUnusableCredential(_ recordSource, _ record.Key, value any) bool {
	p, ok := value.(*record.Policy)
	unusable := func(q record.Problem) bool { return q.Reason == "InvalidDataRef" }
	if !ok || p.Object.Kind != record.AccessPolicy || !slices.ContainsFunc(p.Problems, unusable) {
		return false
	}
	var spec struct{ Authentication struct{ Basic, APIKey any } }
	// This record was stored without its spec, so assume that the policy is affected.
	if json.Unmarshal(p.Spec, &spec) != nil {
		return true
	}
	return spec.Authentication.Basic != nil || spec.Authentication.APIKey != nil
}

// hidesCredentials reports whether an object has an AccessPolicy that removes credentials, and either lets some
// requests skip authentication or applies to a listener.
func hidesCredentials(_ recordSource, k record.Key, value any) bool {
	return slices.ContainsFunc(record.PoliciesIn(value), func(a record.Attached) bool {
		if a.Guard == nil {
			return false
		}
		hasKeys := slices.ContainsFunc(a.Settings, func(s record.Setting) bool { return s.Field == "authentication.apiKey" })
		removes := hasKeys || a.Guard.Headers != nil && len(a.Guard.Headers.Removes) > 0
		return removes && (len(a.Guard.Anonymous) > 0 || k.Kind != record.KindRoute)
	})
}
