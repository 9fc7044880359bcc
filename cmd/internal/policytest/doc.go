// Package policytest tests the behavior of policies by sending requests through a real Envoy. It contains only tests.
// Each test's manifests are validated against the CRD schemas, compiled, assembled into Envoy configuration, and served
// over xDS, all within the test process.
package policytest
