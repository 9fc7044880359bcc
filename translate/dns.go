// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// annotationDNS is the Gateway annotation that requests DNS records for the hostnames of the Gateway's routes.
const annotationDNS = "fleetgate.io/dns"

// dnsValue returns the value of annotationDNS, or its default.
func dnsValue(o metav1.Object) string {
	if value, ok := o.GetAnnotations()[annotationDNS]; ok {
		return value
	}
	return "false"
}

// compileDNS sets whether a Gateway's hostnames are published in DNS. An invalid annotation value counts as on, so that
// a typo does not delete the existing DNS records. It also adds a problem, which prevents new DNS records from being
// created.
func compileDNS(v *view, value string, out *record.Gateway) {
	if value == "false" {
		return
	}
	out.DNS = v.c.cfg.Allows(format.Draining) // DNS and draining were introduced at the same format level.
	out.Standby = value == "standby" && v.c.cfg.Allows(format.Failover)
	p := record.Problem{Condition: record.ConditionDNS, Rule: -1}
	switch {
	case value != "true" && value != "standby":
		p.Reason = "InvalidAnnotation"
		p.Message = fmt.Sprintf(`the Gateway's annotation %s is %.40q, so no DNS record is added: set it to "true", `+
			`"standby" or "false"`, annotationDNS, value)
	case !out.DNS, value == "standby" && !out.Standby:
		p.Reason = "UpgradeNotFinished"
		p.Message = "the annotation " + annotationDNS + " has no effect yet: run fleetgate upgrade finish"
	default:
		return
	}
	out.Problems = append(out.Problems, p)
}

// These are the annotations of a route.
const annotationProbe, annotationMayDiffer = annotationDNS + "-probe", annotationDNS + "-may-differ"

// probePath matches a valid probe path. A query is not allowed, because findings show the path.
var probePath = regexp.MustCompile(`^/[-A-Za-z0-9._~:@/]{0,255}$`)

// routeDNS returns what the annotations of a route say about DNS, or nil. An invalid one is ignored and reported.
func routeDNS(o metav1.Object) *record.RouteDNS {
	var out record.RouteDNS
	for _, key := range slices.Sorted(maps.Keys(o.GetAnnotations())) {
		switch value := strings.TrimSpace(o.GetAnnotations()[key]); {
		case key == annotationProbe && probePath.MatchString(value):
			out.Probe = value
		case key == annotationMayDiffer && (value == "true" || value == "false"):
			out.MayDiffer = value == "true"
		case strings.HasPrefix(key, annotationDNS+"-"):
			out.Invalid = fmt.Sprintf(`the route's annotation %.60s: %.60q is ignored: write %s with a path such as `+
				`/healthz, without a query, or %s: "true"`, key, value, annotationProbe, annotationMayDiffer)
		}
	}
	if out == (record.RouteDNS{}) {
		return nil
	}
	return &out
}
