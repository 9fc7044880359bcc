package record

import "slices"

// ConditionHeadersEffective is the condition of a route or a listener that is served, but that reads a header which
// never arrives, or changes one in vain. It is present only while it is False.
const ConditionHeadersEffective = "fleetgate.io/HeadersEffective"

// ConditionSettingsLimited is the condition of a route or an AccessPolicy that is served as configured, but on which
// one setting keeps another from doing its job. It is a notice, no problem, and is present only while it is True.
const ConditionSettingsLimited = "fleetgate.io/SettingsLimited"

// ConditionUnverifiedTLS is the condition of a route whose backend's certificate is not checked, and of the
// TrafficPolicy that asks for that. It is a notice, and is present only while it is True.
const ConditionUnverifiedTLS = "fleetgate.io/UnverifiedTLS"

// Limited returns what ConditionSettingsLimited says about a rule.
func Limited(rule int, message string) Problem {
	return Problem{Condition: ConditionSettingsLimited, Reason: "IncompatibleSettings", Message: message, Rule: rule}
}

// WithoutNotices returns the problems that are faults.
func WithoutNotices(all []Problem) []Problem {
	return slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.Condition == ConditionSettingsLimited })
}

// NotForImport returns the notice for a setting that a ServiceImport does not take: see Key.Takes.
func NotForImport(rule int, field string, policy Object) Problem {
	p := Limited(rule, field+" of TrafficPolicy "+policy.Name+" has no effect on a ServiceImport: "+
		"name a Service in backendRefs, or let the policy target only Services")
	p.Field, p.Cause = field, policy.AsCause()
	return p
}
