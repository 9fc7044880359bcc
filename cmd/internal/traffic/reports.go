// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"regexp"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// reportStat matches the statistics of AccessPolicies in Report mode.
var reportStat = regexp.MustCompile(`^(?:http\.[^.]*|filter_chain)\.rbac\.` + regexp.QuoteMeta(resource.ReportPrefix) +
	`([^/]+)/(.+)\.shadow_(allowed|denied)$`)

var reportedRequests = newDesc("policy_reported_requests_total", "Requests that an AccessPolicy in the mode Report "+
	"would have allowed or denied.", []string{"policy_namespace", "policy", "verdict"})

// verdict identifies the requests for which one AccessPolicy in Report mode had the same result, allowed or denied.
type verdict struct{ namespace, policy, result string }
