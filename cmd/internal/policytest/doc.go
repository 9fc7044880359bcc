// Package policytest tests the behavior of policies by sending requests through a real Envoy. It contains only tests.
// Their manifests go through the CRD schemas, the compiler, assembly and the xDS server, all within the test process.
package policytest
