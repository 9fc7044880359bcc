package envoy

import (
	"bytes"
	"encoding/json"
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
)

// CheckReport is the name of the agent's checker that logs what a reporting policy would refuse. It gets a Report.
const CheckReport = "report"

// reportTimeout is how long a request waits for an agent that hangs.
const reportTimeout = 250 * time.Millisecond

// Report says where the agent finds the check that a request has failed.
type Report struct {
	Policy string `json:"policy"` // NAMESPACE/NAME
	// Namespace and Key lead to a text in dynamic metadata: a number, a space, and the name of the check.
	Namespace string `json:"namespace"`
	Key       string `json:"key"`
}

// LogRefusal returns a filter that tells the agent about a request. It pauses the request, and always lets it pass.
// The access log would not do, because its format is a part of the listener.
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

// reportAction names the action of a slot whose filters refuse no request.
const reportAction = "only-reports"

// ReportInSlot is InSlot for filters that refuse no request. RemoveReports recognizes the result.
func ReportInSlot(filters ...proto.Message) (*anypb.Any, error) {
	always, err := execute(filters)
	if err != nil {
		return nil, err
	}
	always.GetAction().Name = reportAction
	return Any(&compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{OnNoMatch: always}})
}

// RemoveReports takes what ReportInSlot has made out of the slots of a route, and moves the other stages up.
func RemoveReports(r *routev3.Route) {
	next := 0
	for i := range RouteSlots + 1 {
		stage := r.TypedPerFilterConfig[RouteSlot(i)]
		delete(r.TypedPerFilterConfig, RouteSlot(i))
		if stage != nil && !onlyReports(stage) {
			r.TypedPerFilterConfig[RouteSlot(next)] = stage
			next++
		}
	}
}

func onlyReports(stage *anypb.Any) bool {
	var slot compositev3.CompositePerRoute
	return bytes.Contains(stage.Value, []byte(reportAction)) && // most stages need not be unmarshalled
		stage.UnmarshalTo(&slot) == nil && slot.Matcher.GetOnNoMatch().GetAction().GetName() == reportAction
}
