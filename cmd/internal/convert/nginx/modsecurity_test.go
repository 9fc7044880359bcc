// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"fmt"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

func TestModSecurityBecomesAFirewall(t *testing.T) {
	const on, denies = "enable-modsecurity: 'true', ", convert.ReviewAnnotation
	snippet := func(text string) string { return fmt.Sprintf("modsecurity-snippet: %q", text) }
	with := func(data, annotation string) string {
		return plainIngress(annotationPrefix+annotation) + configMapText("edge", "nginx-configuration", data)
	}
	enforced := on + snippet("# Block.\r\nSecRuleEngine On\r\nSecAuditLog /dev/stdout\nSecRuleRemoveById 1\n"+
		"Include /etc/nginx/owasp-modsecurity-crs/nginx-modsecurity.conf")
	expect(t, map[string]expectation{
		"no snippet":         {with("", on), "mode: Report", denies},
		"of the ConfigMap":   {withData(enforced), "name: fleetgate-firewall", "mode: Report"},
		"turned off":         {with(enforced, "enable-modsecurity: 'false'"), "HTTPRoute", "kind: AccessPolicy"},
		"its engine is off":  {with(enforced, snippet("SecRuleEngine Off")), "HTTPRoute", "kind: AccessPolicy"},
		"removed rules":      {with(enforced, snippet(`SecRuleRemoveById "2" 3`)), "[1, 2, 3]", denies},
		"partial bodies":     {with(on, snippet("SecRequestBodyLimitAction ProcessPartial")), "CheckHeaders", denies},
		"no bodies":          {with(on, snippet("SecRequestBodyAccess Off")), "maxBody: 0", denies},
		"a dormant snippet":  {with(snippet("SecRuleEngine On"), on), "mode: Report", denies},
		"a rule of its own":  {with(on, snippet(`SecRule ARGS "a" "id:1,deny"`)), denies, ""},
		"a file of its own":  {withData(on + snippet("Include /etc/nginx/own.conf")), denies, ""},
		"an escape to nginx": {with(on, snippet("SecAuditEngine Off'; deny all; #")), denies, ""},
	})
}
