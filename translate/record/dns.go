// SPDX-License-Identifier: Apache-2.0

package record

// ConditionDNS tells whether a route's hostnames are published in DNS with the addresses of a parent. A Gateway has
// this condition only while it is False, which means that its fleetgate.io/dns annotation cannot be applied.
const ConditionDNS = "fleetgate.io/DNS"
