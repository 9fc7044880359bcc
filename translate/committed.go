// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"encoding/json"
	"reflect"

	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A record may be served after its object was deleted, while a shard's owner holds the deletion.

// enforcedPolicy returns an AccessPolicy that stored records may enforce, or nil. While policies are in doubt, their
// targets keep their records (see inDoubt), so a missing policy is taken from its own record.
func (v *view) enforcedPolicy(namespace, name string) *attach.Policy {
	_, known := v.c.find(input{kindAccess, namespace, name})
	if !known && v.c.cfg.Committed != nil && v.c.policyVisibilityIn(namespace) != policiesKnown {
		k, _ := RecordOf(v.c.cfg.Cluster, event.Event{Kind: kindAccess, Namespace: namespace, Name: name})
		if o := AccessPolicyIn(v.c.cfg.Committed(k)); o != nil && (event.Event{Object: o}).Unreadable() == "" {
			return policyFact(identityOf(kindAccess, o), o)
		}
	}
	return fact[attach.Policy](v, kindAccess, namespace, name)
}

// AccessPolicyIn returns the AccessPolicy that a record was compiled from. If the record lacks a part of the spec, it
// returns a placeholder that has the policy's targets and fails closed, or nil for a policy in Report mode.
func AccessPolicyIn(payload []byte) event.Object {
	var r record.Policy
	if record.Unmarshal(payload, &r) != nil {
		return nil
	}
	p := &policyv1.AccessPolicy{}
	p.APIVersion, p.Kind = policyv1.Group+"/"+policyv1.Version, kindAccess
	p.Namespace, p.Name = r.Object.Namespace, r.Object.Name
	p.UID, p.Generation = types.UID(r.Object.UID), r.Object.Generation
	if json.Unmarshal(r.Spec, &p.Spec) == nil && !abridgedPattern.Match(r.Spec) &&
		!reflect.DeepEqual(p.Spec, policyv1.AccessPolicySpec{TargetRefs: p.Spec.TargetRefs}) {
		return p
	}
	if p.Spec.Mode == policyv1.ModeReport {
		return nil
	}
	p.Spec = policyv1.AccessPolicySpec{}
	for _, t := range r.Targets {
		ref := gatewayv1.LocalPolicyTargetReferenceWithSectionName{}
		ref.Group, ref.Kind, ref.Name = gatewayv1.GroupName, gatewayv1.Kind(t.Kind), gatewayv1.ObjectName(t.Name)
		if t.Section != "" {
			ref.SectionName = new(gatewayv1.SectionName(t.Section))
		}
		p.Spec.TargetRefs = append(p.Spec.TargetRefs, ref)
	}
	p.Annotations = map[string]string{event.AnnotationUnreadable: "it was deleted, and its record lacks a part of " +
		"its spec. Restore it, or confirm the deletion with fleetgate cluster resume"}
	return p
}

// WithoutUngranted returns the content of a route, a Gateway or a ListenerSet without the references that no
// ReferenceGrant allows any more. The result has no payload if there are none.
func (c *Compiler) WithoutUngranted(k record.Key, content record.Content) Put {
	v := &view{c: c}
	return pack(k, compileContent(v, k.Kind, &earlierFact{content: content, revokeOnly: true}, k))
}
