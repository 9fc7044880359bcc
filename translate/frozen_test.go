// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The values in this file are formats of released levels. If a test fails, restore the text, and not the value.

func TestAccessOfAMissingSectionIsFrozen(t *testing.T) {
	const manifests = `apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: db, namespace: shop}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: db, port: 80}]}]}
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: staff, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: TCPRoute, name: db, sectionName: gone}]
  addresses: {allow: [10.0.0.0/8]}`
	put, _ := compilerOf(t, "c1", format.Causes-1, manifests).Record(
		record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindRoute, Name: "TCPRoute/db"})
	want := record.Hash([]byte("nobody may enter, because AccessPolicy staff is for TCPRoute db, section gone, " +
		"which does not exist: correct its sectionName, or delete it"))
	if got := record.AccessIn(put.Payload); got != want {
		t.Errorf("the hash is %q, want %q", got, want)
	}
}

// TestDescriptionsOfGlobalPoliciesAreFrozen pins the texts that enter the ID of a global policy, and the order of
// limits with the same number of requests.
func TestDescriptionsOfGlobalPoliciesAreFrozen(t *testing.T) {
	const manifests = `apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: all, namespace: shop}
spec:
  global: {}
  addresses: {deny: [10.1.0.0/16, 10.2.0.0/16]}
  rules:
  - action: Deny
    match:
      methods: [GET, PUT]
      paths: [{prefix: /a}, {exact: /b}]
      headers: [{name: a, anyOf: [b]}, {name: c, contains: [d]}]
      addresses: [10.0.0.0/8]
  - action: Allow
  rateLimits:
  - {requests: 5, per: Second}
  - {requests: 5, per: Second, scope: Global}
  - {requests: 5, per: Second, match: {methods: [GET]}}
  - {requests: 5, per: Second, by: {type: Header, name: X-A}}
  - {requests: 5, per: Second, by: {type: Address}}
  - {requests: 5, per: Minute}`
	put, _ := compilerOf(t, "c1", format.Causes-1, manifests).Record(
		record.Key{Cluster: "c1", Namespace: "shop", Kind: record.KindPolicy, Name: "AccessPolicy/all"})
	var p record.Policy
	if err := record.Unmarshal(put.Payload, &p); err != nil || p.Global == nil {
		t.Fatalf("%v: %+v", err, p)
	}
	var got []string
	for _, s := range p.Global.Attached.Settings {
		got = append(got, s.Field+": "+s.Value)
	}
	const want = "addresses.deny: 10.1.0.0/16, 10.2.0.0/16\n" +
		"rateLimits: 5 per minute on each proxy; 5 per second by address on each proxy; " +
		"5 per second by header x-a on each proxy; 5 per second for GET on each proxy; " +
		"5 per second on all proxies together; 5 per second on each proxy\n" +
		"rules: deny GET|PUT /a/*|/b with header a b with header c containing d from 10.0.0.0/8; allow all requests"
	if text := strings.Join(got, "\n"); text != want {
		t.Errorf("got\n%s\nwant\n%s\nproblems: %+v", text, want, p.Problems)
	}
}

func TestOtherTextsAreFrozen(t *testing.T) {
	if frozen.SeeResolvedRefs != "; see ResolvedRefs" || frozen.WithClaim != "with claim " {
		t.Error("a frozen text has changed")
	}
}
