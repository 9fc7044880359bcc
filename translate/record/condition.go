package record

import "slices"

// ConditionHeadersEffective is a status condition of a route or listener that is served. It is False if the
// configuration reads a header that never arrives, or changes a header without effect. Otherwise the condition is
// absent.
const ConditionHeadersEffective = "fleetgate.io/HeadersEffective"

// ConditionSettingsLimited is set on a route or AccessPolicy that is served as configured, but where one setting limits
// the effect of another. It is a notice and not an error, and is present only while it is True.
const ConditionSettingsLimited = "fleetgate.io/SettingsLimited"

// ConditionUnverifiedTLS is set on a route whose backend's certificate is not verified, and on the TrafficPolicy that
// turns verification off. It is a notice, and is present only while it is True.
const ConditionUnverifiedTLS = "fleetgate.io/UnverifiedTLS"

// ReasonNamespaceNotListed is the reason of a default Gateway or an XBackend whose namespace is missing from the
// operator's list. Below format.ListedNamespaces, the problem is only a notice.
const ReasonNamespaceNotListed = "NamespaceNotListed"

// Limited returns a ConditionSettingsLimited notice for a rule.
func Limited(rule int, message string) Problem {
	return Problem{Condition: ConditionSettingsLimited, Reason: "IncompatibleSettings", Message: message, Rule: rule}
}

// WithoutNotices returns a copy of the problems without the ConditionSettingsLimited notices.
func WithoutNotices(all []Problem) []Problem {
	return slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.Condition == ConditionSettingsLimited })
}

// NotForImport returns the notice for a setting that does not apply to a ServiceImport: see Key.Takes.
func NotForImport(rule int, field string, policy Object) Problem {
	return notTaken(rule, field, policy, "a ServiceImport")
}

// NotTakenBy is like NotForImport, for a backend that may also be a pool.
func NotTakenBy(backend Key, rule int, field string, policy Object) Problem {
	if backend.IsPool() {
		return notTaken(rule, field, policy, "an InferencePool")
	}
	return NotForImport(rule, field, policy)
}

func notTaken(rule int, field string, policy Object, backend string) Problem {
	p := Limited(rule, field+" of TrafficPolicy "+policy.Name+" has no effect on "+backend+": "+
		"name a Service in backendRefs, or let the policy target only Services")
	p.Field, p.Cause = field, policy.AsCause()
	return p
}
