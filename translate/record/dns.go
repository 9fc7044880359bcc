// SPDX-License-Identifier: Apache-2.0

package record

// ConditionDNS tells whether a route's hostnames are published in DNS with the addresses of a parent. A Gateway has
// this condition only while it is False, which means that its fleetgate.io/dns annotation cannot be applied.
const ConditionDNS = "fleetgate.io/DNS"

// RouteDNS holds the settings for the DNS records of a route's hostnames.
type RouteDNS struct {
	Probe     string `json:",omitempty"` // the path that the replicas request, "" = none
	MayDiffer bool   `json:",omitempty"` // other Gateways may have other routes
	Invalid   string `json:",omitempty"` // why an annotation is ignored
}
