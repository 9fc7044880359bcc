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

// If someone reinstalls the CRD of an earlier release, the API server hides the fields that this CRD lacks, and the
// next write of an object drops them permanently. The remaining object is valid, but may allow more requests than its
// author intended. Its managedFields still name the lost fields. Such an object is replaced with a placeholder that
// marks it as unreadable, and its status is not written. An object that was copied from another object may also have
// managedFields for fields that it never had, so the CRD is read to check whether a field was really lost.

// newerAccessPolicyFields lists the AccessPolicy fields that the CRD of some earlier release lacks, and can therefore
// drop from objects. A dropped field is recognized by its entry in managedFields, which does not work for fields inside
// lists. Other fields are not checked, because a field that a mutating webhook removes also stays in managedFields.
//
// Losing some of these fields makes a policy stricter. They are checked too, because otherwise nothing would explain
// the denied requests or the stale status.
var newerAccessPolicyFields = []string{"spec.rules", "spec.global", "spec.mode", "spec.satisfy",
	"spec.skipAuthentication",
	"spec.authentication.jwt.optional", "spec.authentication.jwt.otherIssuers",
	"spec.authentication.oidc.clientIDRef", "spec.authentication.oidc.sessionLifetime", "spec.absentClaims",
	"spec.authentication.oidc.loginParameters", "spec.firewall"}

// laterFieldsOf maps each of Fleetgate's kinds to the fields that an earlier CRD lacks; see newerAccessPolicyFields.
var laterFieldsOf = map[string][]string{
	policyv1.KindAccess: newerAccessPolicyFields,
	policyv1.KindTraffic: {"spec.responseHeaders", "spec.retry", "spec.sendTo", "spec.timeouts", "spec.unverifiedTLS",
		"spec.retry.safeMethodsOnly"},

	policyv1.KindRouteFilter: {"spec.externalProcessor"},
	fleetv1.Kind: {"spec.allowed", "spec.allowedHostnames", "spec.holdFailingEdits",
		"spec.clientIPDetection", "spec.clientIPDetection.trust", "spec.clientTimeouts",
		"spec.connectionLimit", "spec.forwardClientCertificate", "spec.headers", "spec.headers.keepRequestID",
		"spec.headers.setForwarded", "spec.http3", "spec.http3.bypassProxies", "spec.imagePullSecrets",
		"spec.minReadySeconds", "spec.path", "spec.proxyProtocol", "spec.routeMetrics", "spec.scopedRoutes",
		"spec.service.ipFamilies", "spec.service.ipFamilyPolicy", "spec.service.loadBalancerIP",
		"spec.service.perProtocol", "spec.tcpKeepalive", "spec.tls", "spec.unverifiedBackendTLS",
		"spec.allowed.namespaces", "spec.clientIPDetection.header", "spec.pod", "spec.service.name",
		"spec.service.loadBalancerSourceRanges", "spec.service.nodePorts", "spec.processorNamespaces",
		"spec.modelRouting", "spec.headers.answerExpect", "spec.pod.labels", "spec.service.labels"},
}

// crdReadTimeout limits the request for a CRD, which blocks the decoding of an object.
const crdReadTimeout = 10 * time.Second

// losses detects objects that have lost a field to an older CRD. It reads the CRD only if an object lacks a field that
// its managedFields name.
type losses struct {
	api *api

	mu   sync.Mutex
	last map[*kind]definition
	read map[*kind]time.Time // when the request for each cached CRD began
}

// definition holds the parts of a CRD that show whether a field was lost. Its zero value has no fields in its schema.
type definition struct {
	revision  string
	schema    json.RawMessage
	changedAt *metav1.Time // when the CRD's spec may last have changed; nil if it never changed
}

// lostField returns a message if an older CRD has dropped a field from the object, or "" otherwise. The last two
// arguments are the object's JSON and the time when it arrived.
func (l *losses) lostField(ctx context.Context, k *kind, o metav1.Object, text []byte, got time.Time) (string, error) {
	for _, field := range laterFieldsOf[k.name] {
		managers := managersOf(o.GetManagedFields(), field)
		if len(managers) == 0 || hasPath(text, strings.Split(field, ".")) {
			continue
		}
		d, err := l.readCRD(ctx, k, got)
		if err != nil {
			return "", fmt.Errorf("reading the CRD of %s: %w", k.name, err)
		}
		if !d.hasField(field) || d.mayHaveDropped(o, managers) {
			return "it has lost " + field + " to the CRD of an earlier release. Apply the newer CRD, in a member " +
				"cluster with `fleetgate cluster upgrade`. If the field is still missing then, set it again as it " +
				"was. If this object never had it, as a copy of another, set metadata.managedFields to [{}]", nil
		}
	}
	return "", nil
}

// readCRD returns the CRD of a kind. It reuses a result that was requested after the given time, so all objects of a
// list share one request. A CRD that is forbidden or missing is treated as the CRD of an earlier release.
func (l *losses) readCRD(ctx context.Context, k *kind, since time.Time) (definition, error) {
	ctx, cancel := context.WithTimeout(ctx, crdReadTimeout)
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
			l.last[k] = summarizeCRD(crd, k.versions[0])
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

func summarizeCRD(crd object, version string) definition {
	out := definition{revision: crd.Metadata.ResourceVersion}
	var parts struct {
		Spec struct {
			Versions []struct {
				Name   string
				Schema struct{ OpenAPIV3Schema json.RawMessage }
			}
		}
	}
	_ = json.Unmarshal(crd.raw, &parts) // After an error the schema is empty, so all fields count as missing.
	for _, v := range parts.Spec.Versions {
		if v.Name == version {
			out.schema = v.Schema.OpenAPIV3Schema
		}
	}
	for _, e := range managersOf(crd.Metadata.ManagedFields, "spec.versions") {
		if crd.Metadata.Generation > 1 && (out.changedAt == nil || out.changedAt.Before(e.Time)) {
			out.changedAt = e.Time
		}
	}
	return out
}

func (d definition) hasField(field string) bool {
	return hasPath(d.schema, strings.Split("properties."+strings.ReplaceAll(field, ".", ".properties."), "."))
}

// mayHaveDropped reports whether an earlier version of the CRD may have removed a field from o. That requires two
// things: the CRD has changed since o was created, and the field was set on o itself, not on an object from which o was
// copied.
func (d definition) mayHaveDropped(o metav1.Object, managers []metav1.ManagedFieldsEntry) bool {
	created := new(o.GetCreationTimestamp())
	return d.changedAt != nil && !d.changedAt.Before(created) &&
		slices.ContainsFunc(managers, func(e metav1.ManagedFieldsEntry) bool { return !e.Time.Before(created) })
}

// managersOf returns the managedFields entries that name the given field.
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

// hasPath reports whether the JSON in text has a value at the given path of object keys.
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
