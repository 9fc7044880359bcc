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

// EnvoyResource is a resource that the proxies of a Gateway are served. GET /v1/config returns them.
type EnvoyResource struct {
	Type    string `json:"type"` // one of ResourceTypes
	Name    string `json:"name"`
	Version string `json:"version"`
	Index   uint64 `json:"index"` // of the newest change that it contains
	// Resource is its content in Envoy's JSON, without what may be secret. A secret has none.
	Resource json.RawMessage `json:"resource,omitempty"`
}

// ResourceTypes has the names of the types of Envoy resources.
var ResourceTypes = [resource.NumTypes]string{resource.Secret: "secret", resource.Cluster: "cluster",
	resource.Endpoints: "endpoints", resource.Scope: "scope", resource.Listener: "listener", resource.Route: "route",
	resource.ScopedListener: "scoped-listener", resource.Extension: "extension",
	resource.GrownListener: "grown-listener"}

// ConfigQuery selects resources of a fleet: the parameters of GET /v1/config.
type ConfigQuery struct {
	Fleet string // cluster/namespace/gateway
	Type  string // "" = all
	Name  string // a part of their names
	Brief bool   // without their content
}

// Encode returns the query as URL parameters.
func (q ConfigQuery) Encode() string {
	return url.Values{"fleet": {q.Fleet}, "type": {q.Type}, "name": {q.Name},
		"brief": {strconv.FormatBool(q.Brief)}}.Encode()
}

// ParseConfigQuery is the inverse of Encode. Its errors are for the author of the request.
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
