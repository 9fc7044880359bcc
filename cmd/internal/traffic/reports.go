// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"regexp"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// reportModeStatPattern matches the statistics of AccessPolicies in Report mode.
var reportModeStatPattern = regexp.MustCompile(
	`^(?:http\.[^.]*|filter_chain)\.rbac\.` + regexp.QuoteMeta(resource.ReportPrefix) +
		`([^/]+)/(.+)\.shadow_(allowed|denied)$`)

var reportModeRequestsDesc = newDesc("policy_reported_requests_total",
	"Requests that an AccessPolicy in the mode Report "+
		"would have allowed or denied.", []string{"policy_namespace", "policy", "verdict"})

// reportModeVerdict identifies the requests for which one AccessPolicy in Report mode had the same result, allowed or
// denied.
type reportModeVerdict struct{ namespace, policy, result string }
