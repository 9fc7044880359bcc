// SPDX-License-Identifier: Apache-2.0

package lab

import "strings"

const policiesWithStatus = `
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: everyone, labels: {lab: status}}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: nginx-gateway}]
  rules: [{action: Deny, match: {paths: [{exact: /denied}]}}, {action: Allow}]
---
apiVersion: fleetgate.io/v1alpha1
kind: AccessPolicy
metadata: {name: alone, labels: {lab: status}}
spec: {addresses: {deny: [192.0.2.7]}}
---
apiVersion: fleetgate.io/v1alpha1
kind: TrafficPolicy
metadata: {name: typo, labels: {lab: status}}
spec: {targetRefs: [{group: "", kind: Service, name: ngnix-service}]}
`

// showsPolicies: the API server accepts the statuses of policies, also of those without a Gateway.
func showsPolicies(b bench) {
	const programmed = `jsonpath={.status.ancestors[0].conditions[?(@.type=="Programmed")].reason}=`
	b.appliesText(policiesWithStatus)
	b.wait("accesspolicy/everyone", programmed+"Programmed")
	b.wait("accesspolicy/alone", programmed+"TargetNotFound")
	b.wait("trafficpolicy/typo", programmed+"TargetNotFound")
	b.shows([]string{"PROGRAMMED", "True"}, "get", "accesspolicy", "everyone")
	b.until("the mistyped target has an event", func() bool {
		return strings.Contains(b.kubectl("events", "--for", "trafficpolicy/typo"), "ngnix-service does not exist")
	})
	b.kubectl("delete", "accesspolicies,trafficpolicies", "-l", "lab=status")
}
