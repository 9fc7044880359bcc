// SPDX-License-Identifier: Apache-2.0

// Package policyview defines the answer of GET /v1/policy, which `fleetgate policy show` prints.
package policyview

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Details describes one policy.
type Details struct {
	Found  bool       `json:"found"`  // if false, the policy does not exist and the other fields are empty
	Policy api.Policy `json:"policy"` // as in `fleetgate policy list`
	// Spec is the spec of a policy of the group fleetgate.io, with long texts abridged.
	Spec map[string]any `json:"spec,omitempty"`
	// Global is set for a global policy that has a valid version.
	Global *Global `json:"global,omitempty"`
	// Requests is set for a global policy, and for an AccessPolicy in Report mode.
	Requests *Requests `json:"requests,omitempty"`
}

// Global describes the last valid version of a global policy, and where that version is in force.
type Global struct {
	Generation int64   `json:"generation"`
	Mode       string  `json:"mode"` // Enforce or Report
	Checks     []Check `json:"checks"`
	// An empty selector selects everything.
	ClusterSelector   string    `json:"clusterSelector"`
	GatewaySelector   string    `json:"gatewaySelector"`
	Until             string    `json:"until,omitempty"` // RFC 3339
	Emergency         bool      `json:"emergency"`
	SoakSeconds       int       `json:"soakSeconds"`
	MaxRefusedPercent int       `json:"maxRefusedPercent"`
	Rollout           Rollout   `json:"rollout"`
	Clusters          []Cluster `json:"clusters"` // all member clusters, by name
}

// Check is a field of a policy in words, such as "rules" and "deny /admin/*; allow all requests".
type Check struct {
	Field string `json:"field"`
	Value string `json:"value"`
}

// Rollout is the state of a global policy's rollout.
type Rollout struct {
	State   string   `json:"state"`             // Running, Finished or Stopped
	Wave    []string `json:"wave,omitempty"`    // the clusters that have their turn
	Waiting []string `json:"waiting,omitempty"` // in the order of rollouts
	// Refused covers the waves that have ended.
	Refused Share `json:"refused"`
}

// Cluster says what a global policy does in a member cluster.
type Cluster struct {
	Name     string    `json:"name"`
	LeftOut  string    `json:"leftOut,omitempty"` // why the policy does not select the cluster
	Gateways []Gateway `json:"gateways"`
}

// Gateway says what a global policy does on a Gateway.
type Gateway struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	// State is Programmed, Pending, Stopped, PolicyNotEnforced, LeftOut, or Apart for a Gateway with troubles of its
	// own.
	State  string `json:"state"`
	Reason string `json:"reason,omitempty"`
	// Generation is the version that the Gateway is given; 0 means none.
	Generation int64 `json:"generation"`
	// Envoys counts the Gateway's Envoys. Envoys.Good counts the Envoys that enforce the last valid version.
	Envoys api.Count `json:"envoys"`
}

// Requests counts the HTTP requests that have reached a policy, in any version, since each Envoy started.
type Requests struct {
	Envoys   api.Count `json:"envoys"`   // Envoys.Good counts the Envoys that have answered.
	Enforced Share     `json:"enforced"` // Envoys count this only for a global policy.
	Reported Share     `json:"reported"` // what the policy would have refused while it was in Report mode
}

// Share is a number of requests, and how many of these requests were refused.
type Share struct {
	Requests int64 `json:"requests"`
	Refused  int64 `json:"refused"`
}

// String returns a text such as "25 of 1000 requests (2.5%)".
func (s Share) String() string {
	return fmt.Sprintf("%d of %d requests (%.1f%%)", s.Refused, s.Requests,
		100*float64(s.Refused)/float64(max(s.Requests, 1)))
}

// Reports reports whether a policy's record belongs to an AccessPolicy in Report mode.
func Reports(p *record.Policy) bool {
	var spec struct{ Mode string }
	return p.Object.Kind == record.AccessPolicy && json.Unmarshal(p.Spec, &spec) == nil && spec.Mode == "Report"
}

// ParseQuery parses the parameters of GET /v1/policy. Its errors are meant for the client.
func ParseQuery(parameters string) (api.Ref, error) {
	v, err := url.ParseQuery(parameters)
	if err != nil {
		return api.Ref{}, fmt.Errorf("the parameters cannot be read: %w", err)
	}
	q := api.Ref{Cluster: v.Get("cluster"), Kind: v.Get("kind"), Namespace: v.Get("namespace"), Name: v.Get("name")}
	if q.Cluster == "" || q.Kind == "" || q.Namespace == "" || q.Name == "" {
		return q, errors.New("name the policy with the parameters cluster, kind, namespace and name")
	}
	return q, nil
}
