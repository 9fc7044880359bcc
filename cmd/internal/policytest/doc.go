// Package policytest tests the behavior of policies by sending requests through a real Envoy. It contains only tests.
// Within the test process, their manifests are validated against the CRD schemas, compiled, assembled into Envoy
// configuration, and served over xDS.
package policytest
