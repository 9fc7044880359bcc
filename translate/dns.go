// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"fmt"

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
	p := record.Problem{Condition: record.ConditionDNS, Rule: -1}
	switch {
	case value != "true":
		p.Reason = "InvalidAnnotation"
		p.Message = fmt.Sprintf(`the Gateway's annotation %s is %.40q, so no DNS record is added: set it to "true" or `+
			`"false"`, annotationDNS, value)
	case !out.DNS:
		p.Reason = "UpgradeNotFinished"
		p.Message = "the annotation " + annotationDNS + " has no effect yet: run fleetgate upgrade finish"
	default:
		return
	}
	out.Problems = append(out.Problems, p)
}
