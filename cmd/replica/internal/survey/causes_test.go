// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

// TestFindingsNameTheirCauses makes one mistake at a time. The message must name the cause too.
func TestFindingsNameTheirCauses(t *testing.T) {
	in := func(kind, namespace, name, part string) record.Cause {
		return record.Cause{Kind: kind, Namespace: namespace, Name: name, Part: part}
	}
	to := func(backend string) string { return route("a", "a.example", "backendRefs: [{"+backend+"}]") }
	filtered := func(kind string) string {
		return route("a", "a.example",
			toWeb+", filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: "+kind+", name: gone}}]")
	}
	w := newWorld(t)
	w.View = w.leaderView
	for _, c := range []struct {
		manifests, want string // the kind of the subject, the reason and the code
		cause           record.Cause
	}{
		{to("name: gone, port: 80"), "HTTPRoute BackendNotFound ReferentNotFound", in("Service", "default", "gone", "")},
		{to("name: web, port: 81"), "HTTPRoute BackendNotFound ReferentInvalid", in("Service", "default", "web", "81")},
		{to("name: web, namespace: pay, port: 80"), "HTTPRoute RefNotPermitted NoReferenceGrant",
			in("Service", "pay", "web", "")},
		{filtered("RouteFilter"), "HTTPRoute InvalidFilter ReferentNotFound", in("RouteFilter", "default", "gone", "")},
		{filtered("AccessPolicy"), "HTTPRoute InvalidPolicy ReferentNotFound", in("AccessPolicy", "default", "gone", "")},
		{strings.Replace(route("a", "a.example", toWeb), "{name: gw}", "{name: gone}", 1),
			"HTTPRoute NoMatchingParent ParentNotFound", in("", "default", "gone", "")},
		{policy("AccessPolicy", "login", "HTTPRoute/web", password), "AccessPolicy Invalid ReferentNotFound",
			in("Secret", "default", "users", "")},
		{gateway("envoy", "a.example"), "Gateway InvalidCertificateRef ReferentNotFound", in("Secret", "default", "tls", "")},
		{gateway("envyo", "a.example"), "Gateway ClassNotFound ClassNotFound", in("GatewayClass", "", "envyo", "")},
		{object(v1, "Gateway", "other", "gatewayClassName: envoy, "+parameters+
			"listeners: [{name: a, protocol: HTTP, port: 81}]"), "Gateway InvalidParameters ReferentNotFound",
			in("EnvoyFleet", "default", "x", "")},
		{object(v1, "ListenerSet", "tenant", "parentRef: {name: gw}, listeners: [{name: a, protocol: HTTP, port: 81}]"),
			"ListenerSet NotAllowed ListenerSetNotAllowed", in("Gateway", "default", "gw", "")},
	} {
		w.put("a", web, c.manifests)
		got := w.overview().Findings
		if len(got) != 1 || fmt.Sprint(got[0].Subject.Kind, " ", got[0].Reason, " ", got[0].Code) != c.want ||
			got[0].Cause != c.cause || !strings.Contains(got[0].Message, c.cause.Name) {
			t.Errorf("want %s, caused by %+v; got %#v", c.want, c.cause, got)
		}
	}
}
