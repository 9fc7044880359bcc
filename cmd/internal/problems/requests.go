package problems

import (
	"cmp"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
)

// reasonsFor500 lists the condition reasons for which proxies answer an HTTPRoute's requests with 500.
var reasonsFor500 = []string{"BackendNotFound", "RefNotPermitted", "InvalidKind", "InvalidFilter"}

// statusByReason maps a failure's reason to the HTTP status that an HTTPRoute's requests get, if that is not 500.
var statusByReason = map[string]string{"NoEndpoints": "503", "CredentialsRemoved": "401",
	ReasonDeniedGlobally: "403", "FirewallUnreachable": "503", ReasonBackendFailing: "Failed", "ProviderFailing": "Failed"}

// RequestOutcome summarizes what happens to a route's requests at one parent, such as "Served" or "503:NoEndpoints",
// for api.Parent.Requests. kind is the route's kind. The argument listener is a failure of the parent's listener, and
// backend is a failure of the route's rules or backends. Both may be nil. The failure that a request would meet first
// determines the result.
func RequestOutcome(kind string, conditions []api.Condition, listener, backend *api.Finding) string {
	accepted, programmed := api.FindCondition(conditions, "Accepted"),
		api.FindCondition(conditions, api.ConditionProgrammed)
	dropped := api.FindCondition(conditions, "PartiallyInvalid")
	answer := func(status, reason string) string {
		if kind != "HTTPRoute" {
			status = "Failed"
		}
		return status + ":" + reason
	}
	switch {
	case accepted.Status == "False":
		return "NotRouted:" + accepted.Reason
	case programmed.Reason == "Overruled":
		return "NotRouted:Overruled"
	case listener != nil:
		return "Failed:" + listener.Reason
	case backend != nil && IsInConditions(backend) && !slices.Contains(reasonsFor500, backend.Reason) &&
		!rootcause.IsFailClosed(backend.Reason):
		return "Failed:" + backend.Reason
	case backend != nil && backend.Code == codeExternalAuthNoEndpoints:
		return answer("403", backend.Reason)
	case backend != nil:
		return answer(cmp.Or(statusByReason[backend.Reason], "500"), backend.Reason)
	case dropped.Status == "True": // Such a rule has no match that could be judged.
		return "Failed:" + dropped.Reason
	case programmed.Status == "False":
		return programmed.Reason
	case programmed.Status != "True":
		return "Unknown"
	}
	return "Served"
}
