// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	fleetv1 "github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// If somebody puts the CRD of an earlier release back, the API server hides the fields that it lacks, and the next
// write of an object drops them for good. What remains is valid, and may admit more than its author meant. But its
// managedFields still name those fields. So it gets a stand-in, and its status is not written. A copy of another object
// may have such managedFields too, so the CRD has the last word.

// laterFields are those of an AccessPolicy that the CRD of a release lacks. Other fields are not checked, because a
// mutating webhook that removes one leaves the same trace. Those inside a list leave none. Without some of them, a
// policy admits fewer, but they count too: otherwise nothing would say why, or why its status stays as it is.
var laterFields = []string{"spec.rules", "spec.global", "spec.mode", "spec.satisfy", "spec.skipAuthentication",
	"spec.authentication.jwt.optional", "spec.authentication.jwt.otherIssuers",
	"spec.authentication.oidc.clientIDRef", "spec.authentication.oidc.sessionLifetime", "spec.absentClaims"}

// laterFieldsOf has the like of laterFields for each of Fleetgate's kinds that has any.
var laterFieldsOf = map[string][]string{
	policyv1.KindAccess:  laterFields,
	policyv1.KindTraffic: {"spec.sendTo", "spec.unverifiedTLS"},
	fleetv1.Kind: {"spec.allowed", "spec.clientIPDetection", "spec.clientIPDetection.trust", "spec.clientTimeouts",
		"spec.connectionLimit", "spec.forwardClientCertificate", "spec.headers", "spec.headers.keepRequestID",
		"spec.headers.setForwarded", "spec.http3", "spec.http3.bypassProxies", "spec.imagePullSecrets",
		"spec.minReadySeconds", "spec.path", "spec.proxyProtocol", "spec.routeMetrics", "spec.scopedRoutes",
		"spec.service.ipFamilies", "spec.service.ipFamilyPolicy", "spec.service.loadBalancerIP",
		"spec.service.perProtocol", "spec.tcpKeepalive", "spec.tls", "spec.unverifiedBackendTLS"},
}

// definitionTimeout limits the request for a CRD, on which the decoding of an object waits.
const definitionTimeout = 10 * time.Second

// losses finds the objects that have lost a field. It reads a CRD only for an object that lacks a managed field.
type losses struct {
	api *api

	mu   sync.Mutex
	last map[*kind]definition
	read map[*kind]time.Time // when the request for last began
}

// definition is what a CRD says about lost fields. Its zero value lacks all fields.
type definition struct {
	revision string
	schema   json.RawMessage
	changed  *metav1.Time // when its spec may last have changed, nil = never
}

// lostField returns why an object is not what its author wrote, or "" if it is. text is its JSON, and got is
// when that had arrived.
func (l *losses) lostField(ctx context.Context, k *kind, o metav1.Object, text []byte, got time.Time) (string, error) {
	for _, field := range laterFieldsOf[k.name] {
		managers := managersOf(o.GetManagedFields(), field)
		if len(managers) == 0 || hasPath(text, strings.Split(field, ".")) {
			continue
		}
		d, err := l.definition(ctx, k, got)
		if err != nil {
			return "", fmt.Errorf("reading the CRD of %s: %w", k.name, err)
		}
		if !d.has(field) || d.mayHaveDropped(o, managers) {
			return "it has lost " + field + " to the CRD of an earlier release. Apply the newer CRD, in a member " +
				"cluster with `fleetgate cluster upgrade`. If the field is still missing then, set it again as it " +
				"was. If this object never had it, as a copy of another, set metadata.managedFields to [{}]", nil
		}
	}
	return "", nil
}

// definition returns the CRD of a kind as of some time or later, so all objects of a list share one request. A CRD that
// may not be read counts as an earlier one.
func (l *losses) definition(ctx context.Context, k *kind, since time.Time) (definition, error) {
	ctx, cancel := context.WithTimeout(ctx, definitionTimeout)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.read[k].After(since) {
		return l.last[k], nil
	}
	crds, began := kindOf(kindCRD), time.Now()
	head, err := l.api.readObject(ctx, crds, crds.versions[0], "", k.definition())
	if err == nil && head.GetResourceVersion() != l.last[k].revision {
		var crd object
		if crd, err = l.api.get(ctx, crds, crds.versions[0], "", k.definition()); err == nil {
			l.last[k] = definitionOf(crd, k.versions[0])
		}
	}
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		l.last[k], err = definition{}, nil
	}
	if err == nil {
		l.read[k] = began
	}
	return l.last[k], err
}

func definitionOf(crd object, version string) definition {
	out := definition{revision: crd.Metadata.ResourceVersion}
	var parts struct {
		Spec struct {
			Versions []struct {
				Name   string
				Schema struct{ OpenAPIV3Schema json.RawMessage }
			}
		}
	}
	_ = json.Unmarshal(crd.raw, &parts) // Without a schema, it lacks all fields.
	for _, v := range parts.Spec.Versions {
		if v.Name == version {
			out.schema = v.Schema.OpenAPIV3Schema
		}
	}
	for _, e := range managersOf(crd.Metadata.ManagedFields, "spec.versions") {
		if crd.Metadata.Generation > 1 && (out.changed == nil || out.changed.Before(e.Time)) {
			out.changed = e.Time
		}
	}
	return out
}

func (d definition) has(field string) bool {
	return hasPath(d.schema, strings.Split("properties."+strings.ReplaceAll(field, ".", ".properties."), "."))
}

// mayHaveDropped reports whether an earlier form of the CRD may have taken a field from an object: the CRD has changed
// since the object was created, and somebody has set the field in this object, not in one from which it was copied.
func (d definition) mayHaveDropped(o metav1.Object, managers []metav1.ManagedFieldsEntry) bool {
	created := new(o.GetCreationTimestamp())
	return d.changed != nil && !d.changed.Before(created) &&
		slices.ContainsFunc(managers, func(e metav1.ManagedFieldsEntry) bool { return !e.Time.Before(created) })
}

// managersOf returns those of the managedFields of an object according to which somebody has set a field.
func managersOf(managed []metav1.ManagedFieldsEntry, field string) (out []metav1.ManagedFieldsEntry) {
	path := strings.Split("f:"+strings.ReplaceAll(field, ".", ".f:"), ".")
	last := []byte(`"` + path[len(path)-1] + `"`)
	for _, e := range managed {
		if e.FieldsV1 != nil && bytes.Contains(e.FieldsV1.Raw, last) && hasPath(e.FieldsV1.Raw, path) {
			out = append(out, e)
		}
	}
	return out
}

// hasPath reports whether JSON has nested objects with these keys.
func hasPath(text []byte, path []string) bool {
	for _, key := range path {
		var fields map[string]json.RawMessage
		if json.Unmarshal(text, &fields) != nil || fields[key] == nil {
			return false
		}
		text = fields[key]
	}
	return true
}
