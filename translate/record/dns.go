// SPDX-License-Identifier: Apache-2.0

package record

// ConditionDNS says of a route whether its hostnames are published with the addresses of a parent. A Gateway has it
// only while it is False, because its annotation fleetgate.io/dns cannot be obeyed.
const ConditionDNS = "fleetgate.io/DNS"
