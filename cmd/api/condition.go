package api

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ConditionProgrammed is the condition in Fleetgate's entries of a route's status.parents that says whether proxies
// have ACKed the route.
const ConditionProgrammed = "fleetgate.io/Programmed"

// Bad reports whether a condition shows a problem. For some types, such as Conflicted, that is the status True.
func (c Condition) Bad() bool {
	switch c.Type {
	case "Conflicted", "Conflict", "PartiallyInvalid":
		return c.Status == "True"
	case record.ConditionDNS:
		// The route is served while its records are on their way, and while its Gateway is left out of them. The
		// findings about hostnames say whether clients suffer.
		return c.Status == "False" && !slices.Contains([]string{"Pending", "Failing", "Differs", "Withdrawn"}, c.Reason)
	default:
		return c.Status != "True" && !slices.Contains(noticeTypes, c.Type)
	}
}

// harmless are the reasons of conditions with which requests are still answered as before.
var harmless = []string{RolledBack, "Pending", "Overruled", "Expired", assemble.ReasonNotServed}

// Severity returns the severity of the problem that a condition shows.
func (c Condition) Severity() string {
	return errorIf(!slices.Contains(harmless, c.Reason) && c.Type != record.ConditionHeadersEffective &&
		c.Type != record.ConditionDNS)
}

// Graded returns the condition with its severity for JSON: Error or Warning if it is bad, and otherwise Notice or None.
func (c Condition) Graded() Condition {
	switch {
	case c.Bad():
		c.Grade = c.Severity()
	case c.Notice():
		c.Grade = severityNotice
	default:
		c.Grade = severityNone
	}
	return c
}

// noticeTypes are the conditions that describe a choice of the object's author, with which the object is served.
var noticeTypes = []string{"OverlappingTLSConfig", "InsecureFrontendValidationMode", "fleetgate.io/SettingsLimited",
	record.ConditionUnverifiedTLS}

// Notice reports whether a condition is worth knowing, although it shows no problem.
func (c Condition) Notice() bool { return c.Status == "True" && slices.Contains(noticeTypes, c.Type) }

// FindCondition returns the condition of a type, with the status Unknown if there is none.
func FindCondition(list []Condition, typ string) Condition {
	for _, c := range list {
		if c.Type == typ {
			return c
		}
	}
	return Condition{Type: typ, Status: "Unknown"}
}

// FirstBad returns the first condition that shows a problem, nil if there is none.
func FirstBad(list []Condition) *Condition {
	for i := range list {
		if list[i].Bad() {
			return &list[i]
		}
	}
	return nil
}

// Cause is like FirstBad. If that condition only refers to ResolvedRefs, it returns a copy with the message, the code
// and the cause of ResolvedRefs added. A condition without a code may refer to ResolvedRefs too: below format level 10,
// or if the object has a further fault. Its copy gains only the message.
func Cause(list []Condition) *Condition {
	bad := FirstBad(list)
	if bad == nil {
		return nil
	}
	out, refs := *bad, FindCondition(list, "ResolvedRefs")
	switch {
	case refs.Status != "False":
	case out.Code == record.CodeUnresolvedRefs:
		out.Message, out.Code, out.Cause = out.Message+": "+refs.Message, refs.Code, refs.Cause
	case out.Code == "" && out.Type == "Accepted" && (out.Reason == "Invalid" || out.Reason == "NoValidCACertificate"):
		out.Message += "; " + refs.Message
	}
	return &out
}
