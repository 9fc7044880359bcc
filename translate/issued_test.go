// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/record"
)

func TestAdviceForASecretThatCertManagerIssues(t *testing.T) {
	const (
		issued = "Secret shop/cert does not exist until cert-manager has issued it: " +
			"see kubectl -n shop describe certificate cert"
		missing  = "Secret shop/cert does not exist: create it"
		listener = "listeners: [{name: a, port: 443, protocol: HTTPS, hostname: a.example, " +
			"tls: {certificateRefs: [{name: cert}]}}]"
		gateway = "kind: Gateway\nmetadata: {namespace: shop, name: gw}\nspec: {gatewayClassName: envoy, " +
			listener + "}"
		set = "kind: ListenerSet\nmetadata: {namespace: shop, name: gw}\nspec: {parentRef: {name: gw}, " +
			listener + "}"
	)
	asking := func(object, annotation string) string {
		return strings.Replace(object, "name: gw}", "name: gw, annotations: {cert-manager.io/"+annotation+": acme}}", 1)
	}
	c := New(testConfig())
	for _, step := range []struct{ name, applied, want string }{
		{"without an annotation", envoyClass + gateway, missing},
		{"once the Gateway has one", asking(gateway, "cluster-issuer"), issued},
		{"without a hostname", strings.Replace(asking(gateway, "issuer"), "hostname: a.example, ", "", 1), missing},
		{"once a ListenerSet has one", asking(set, "issuer"), issued},
		{"after its Gateway has changed", gateway, issued},
		{"once it is removed", set, missing},
	} {
		c.Apply(parseObjects(t, step.applied))
		put, _ := c.Record(record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindSecret, Name: "cert"})
		if !strings.Contains(string(put.Payload), step.want) {
			t.Errorf("%s: got %s, want %q", step.name, put.Payload, step.want)
		}
	}
}
