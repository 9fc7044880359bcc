// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// backendRefFields returns the backend references of a setting, from both backendRefs and backendRef.
func backendRefFields(f field) []field {
	all := f.at("backendRefs").items()
	if one := f.at("backendRef"); one.isSet() {
		all = append(all, one)
	}
	return all
}

// isUsableIn reports whether objects in a namespace can refer to the backend. It is false only for an XBackend from
// another namespace that refers to CA certificates: an XBackend is copied into each namespace that uses it, and the
// copy could not read those certificates.
func (b *backend) isUsableIn(namespace string) bool {
	return namespace == b.namespace || valueAt(b.xBackendSpec, "tls", "validation", "caCertificateRefs") == nil
}

// ensureBackendRef returns a reference to b for objects of the kind fromKind. It adds any ReferenceGrant or XBackend
// that the reference needs.
func (c *converter) ensureBackendRef(n *convert.Notes, fromGroup, fromKind, namespace string, b *backend) Map {
	if b.xBackendSpec == nil {
		c.addReferenceGrant(n, fromGroup, fromKind, namespace, b.group, b.objectRef)
		return deleteEmptyValues(Map{"group": b.group, "kind": omitDefault(b.kind, "Service"), "name": b.name,
			"port":      b.port,
			"namespace": omitDefault(b.namespace, namespace)})
	}
	k := namespace + jsonKey(b.xBackendSpec) + b.name
	if c.xBackendNames[k] == "" {
		c.xBackendNames[k] = c.reserveName("XBackend", namespace, b.name)
		c.addOutputObject(b.notes, experimentalAPI, "XBackend", namespace, c.xBackendNames[k], b.xBackendSpec)
	}
	return Map{"group": b.group, "kind": b.kind, "name": c.xBackendNames[k]}
}

// omitDefault returns value, or "" if value is the default.
func omitDefault(value, defaultValue string) string {
	if value == defaultValue {
		return ""
	}
	return value
}

// addReferenceGrant adds a ReferenceGrant that lets objects of a kind refer to an object in another namespace.
func (c *converter) addReferenceGrant(n *convert.Notes, fromGroup, fromKind, namespace, toGroup string, to objectRef) {
	if to.namespace == namespace {
		return
	}
	k := jsonKey([]string{fromKind, namespace, to.String()})
	if !c.addedGrants[k] {
		c.addedGrants[k] = true
		c.addOutputObject(n, convert.GatewayGroup+"/v1beta1", "ReferenceGrant", to.namespace,
			c.reserveName("ReferenceGrant", to.namespace, to.name, "from", namespace, fromKind), Map{
				"from": []Map{{"group": fromGroup, "kind": fromKind, "namespace": namespace}},
				"to":   []Map{{"group": toGroup, "kind": to.kind, "name": to.name}}})
	}
	n.Different("", "a new ReferenceGrant lets every "+fromKind+" of "+namespace+" refer to "+to.String())
}

// isReferenceGranted reports whether objects of a kind in a namespace may refer to the target object, according to the
// input's ReferenceGrants.
func (c *converter) isReferenceGranted(fromGroup, fromKind, namespace string, to objectRef) bool {
	for _, grant := range c.in.All(convert.GatewayGroup, "ReferenceGrant") {
		if grant.GetNamespace() != to.namespace || grant.Uncertainty != "" {
			continue
		}
		spec, _ := grant.Object["spec"].(Map)
		for _, from := range mapsIn(spec["from"]) {
			for _, target := range mapsIn(spec["to"]) {
				if from["group"] == fromGroup && from["kind"] == fromKind && from["namespace"] == namespace &&
					target["kind"] == to.kind && cmp.Or(scalarText(target["name"]), to.name) == to.name {
					return true
				}
			}
		}
	}
	return namespace == to.namespace
}
