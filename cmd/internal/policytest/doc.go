// Package policytest contains only tests. They send requests through a real Envoy to check what policies do. Manifests
// pass the schemas of the CRDs, the compiler, assembly and the xDS server, all in the process of the test.
package policytest
