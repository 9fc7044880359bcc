// SPDX-License-Identifier: Apache-2.0

package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// EnvoyResource is an xDS resource that is served to the proxies of a Gateway. GET /v1/config returns a list of them.
type EnvoyResource struct {
	Type    string `json:"type"` // one of ResourceTypes
	Name    string `json:"name"`
	Version string `json:"version"`
	Index   uint64 `json:"index"` // log index of the newest change in the resource
	// Resource is the content in Envoy's JSON format, with sensitive values redacted. It is empty for a secret.
	Resource json.RawMessage `json:"resource,omitempty"`
}

// ResourceTypes holds the name of each Envoy resource type.
var ResourceTypes = [resource.NumTypes]string{resource.Secret: "secret", resource.Cluster: "cluster",
	resource.Endpoints: "endpoints", resource.Scope: "scope", resource.Listener: "listener", resource.Route: "route",
	resource.ScopedListener: "scoped-listener", resource.Extension: "extension",
	resource.GrownListener: "grown-listener"}

// ConfigQuery holds the parameters of GET /v1/config, which select among the xDS resources served to one Gateway's
// proxies.
type ConfigQuery struct {
	Fleet string // cluster/namespace/gateway
	Type  string // empty for all types
	Name  string // substring of the resource names
	Brief bool   // omit the content of the resources
}

// Encode returns the query as URL parameters.
func (q ConfigQuery) Encode() string {
	return url.Values{"fleet": {q.Fleet}, "type": {q.Type}, "name": {q.Name},
		"brief": {strconv.FormatBool(q.Brief)}}.Encode()
}

// ParseConfigQuery is the inverse of Encode. Its errors are meant for the client.
func ParseConfigQuery(parameters string) (q ConfigQuery, err error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return q, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	q = ConfigQuery{Fleet: v.Get("fleet"), Type: v.Get("type"), Name: v.Get("name")}
	if brief := v.Get("brief"); brief != "" {
		if q.Brief, err = strconv.ParseBool(brief); err != nil {
			return q, fmt.Errorf("brief=%s: want true or false", brief)
		}
	}
	if q.Type != "" && !slices.Contains(ResourceTypes[:], q.Type) {
		return q, fmt.Errorf("type=%s: want one of %q", q.Type, ResourceTypes)
	}
	if q.Fleet == "" {
		return q, errors.New("fleet: want CLUSTER/NAMESPACE/GATEWAY")
	}
	return q, nil
}
