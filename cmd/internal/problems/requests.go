package problems

import (
	"cmp"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
)

// answeredWith500 lists the reasons for which the proxies answer the requests of an HTTPRoute with 500.
var answeredWith500 = []string{"BackendNotFound", "RefNotPermitted", "InvalidKind", "InvalidFilter"}

// statuses has the answers to the requests of an HTTPRoute for the failures that do not lead to 500.
var statuses = map[string]string{"NoEndpoints": "503", "CredentialsRemoved": "401"}

// Requests returns the value of api.Parent.Requests for a route of a kind. listener is the failure of a listener of the
// parent, and backend one that comes after the listeners; either may be nil. They are considered in the order in which
// a request meets them.
func Requests(kind string, conditions []api.Condition, listener, backend *api.Finding) string {
	accepted, programmed := api.FindCondition(conditions, "Accepted"),
		api.FindCondition(conditions, api.ConditionProgrammed)
	answer := func(status, reason string) string {
		if kind != "HTTPRoute" {
			status = "Failed"
		}
		return status + ":" + reason
	}
	bad := slices.IndexFunc(conditions, func(c api.Condition) bool {
		return c.Bad() && c.Severity() == api.SeverityError && c.Reason != "Rejected"
	})
	switch {
	case accepted.Status == "False":
		return "NotRouted:" + accepted.Reason
	case programmed.Reason == "Overruled":
		return "NotRouted:Overruled"
	case listener != nil:
		return "Failed:" + listener.Reason
	case bad >= 0 && (slices.Contains(answeredWith500, conditions[bad].Reason) ||
		rootcause.IsClosed(conditions[bad].Reason)):
		return answer("500", conditions[bad].Reason)
	case bad >= 0:
		return "Failed:" + conditions[bad].Reason
	case backend != nil && backend.Code == codeFilterServerEmpty:
		return answer("403", backend.Reason)
	case backend != nil:
		return answer(cmp.Or(statuses[backend.Reason], "500"), backend.Reason)
	case programmed.Status == "False":
		return programmed.Reason
	case programmed.Status != "True":
		return "Unknown"
	}
	return "Served"
}
