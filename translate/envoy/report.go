package envoy

import (
	"encoding/json"
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
)

// CheckReport is the name of the agent's checker that logs the requests that a policy in Report mode would deny. Its
// settings are a Report.
const CheckReport = "report"

// reportTimeout is how long a request waits for the agent to log that a policy in Report mode would deny it. It matters
// only if the agent hangs.
const reportTimeout = 250 * time.Millisecond

// Report tells the agent where to find the name of the check that a request has failed.
type Report struct {
	Policy string `json:"policy"` // NAMESPACE/NAME
	// Namespace and Key locate a string in dynamic metadata. The string has a number, a space, and the name of the
	// check.
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
}

// LogRefusal returns a filter that tells the agent about a request that a policy would deny. The filter pauses the
// request, and always lets it pass. The access log cannot be used for this, because its format is part of the listener.
func LogRefusal(r Report) (*authzv3.ExtAuthz, error) {
	settings, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	ask, err := AskAgent(Question{Check: CheckReport, Settings: settings}, "x-request-id")
	if err != nil {
		return nil, err
	}
	ask.FailureModeAllow, ask.MetadataContextNamespaces = true, []string{r.Namespace}
	ask.GetGrpcService().Timeout = durationpb.New(reportTimeout)
	return ask, nil
}

// reportOnlyActionName is the matcher action name that marks a slot whose filters never deny a request.
const reportOnlyActionName = "only-reports"

// ReportInSlot is like InSlot, but for filters that never deny a request. RemoveReports recognizes the result.
func ReportInSlot(filters ...proto.Message) (*anypb.Any, error) {
	always, err := execute(filters)
	if err != nil {
		return nil, err
	}
	always.GetAction().Name = reportOnlyActionName
	return Any(&compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{OnNoMatch: always}})
}

// RemoveReports removes the results of ReportInSlot from the slots of a route, and moves the remaining slots forward.
func RemoveReports(r *routev3.Route) {
	next := 0
	for i := range RouteSlots + 1 {
		stage := r.TypedPerFilterConfig[RouteSlot(i)]
		delete(r.TypedPerFilterConfig, RouteSlot(i))
		if stage != nil && !isReportOnly(stage) {
			r.TypedPerFilterConfig[RouteSlot(next)] = stage
			next++
		}
	}
}

func isReportOnly(stage *anypb.Any) bool {
	matcher := compiled.As[compositev3.CompositePerRoute](stage).GetMatcher()
	return matcher.GetOnNoMatch().GetAction().GetName() == reportOnlyActionName
}
