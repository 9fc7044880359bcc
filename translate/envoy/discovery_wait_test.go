package envoy

import "testing"

// TestChainsWaitForTheirManagerWithoutTimeout: one that arrives after a timeout can crash Envoy. Without the field,
// Envoy would wait for 15 s.
func TestChainsWaitForTheirManagerWithoutTimeout(t *testing.T) {
	chain, err := DiscoveredChain("tenant", []string{"a.example"}, []string{"secret"}, nil, "manager")
	if err != nil {
		t.Fatal(err)
	}
	timeout := chain.Filters[0].GetConfigDiscovery().GetConfigSource().GetInitialFetchTimeout()
	if timeout == nil || timeout.AsDuration() != 0 {
		t.Errorf("the timeout is %v", timeout)
	}
}
