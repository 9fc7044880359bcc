// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"slices"
	"testing"
)

// TestEachKernelGetsOnlyOptionsThatItHas also checks that no kernel gets TCP_USER_TIMEOUT (18), which cuts off busy
// backends.
func TestEachKernelGetsOnlyOptionsThatItHas(t *testing.T) {
	taking := func(names ...int) func(int, int) bool {
		return func(name, _ int) bool { return slices.Contains(names, name) }
	}
	for name, c := range map[string]struct {
		kernel
		options []int
		unsent  bool
	}{
		"Linux 6.15":   {kernel{true, taking(25, 44)}, []int{4, 5, 6, 44}, true},
		"Linux 6.12":   {kernel{true, taking(25)}, []int{4, 5, 6}, true},
		"a sandbox":    {kernel{true, taking()}, []int{4, 5, 6}, false},
		"another host": {kernelOf(BootstrapConfig{}), []int{4, 5, 6}, false},
		"macOS":        {kernel{false, taking(25, 44)}, nil, false}, // The numbers mean other options there.
	} {
		var options []int
		for _, o := range c.silenceOptions() {
			options = append(options, o.(object)["name"].(int))
		}
		if !slices.Equal(options, c.options) || c.canLimitUnsent() != c.unsent {
			t.Errorf("%s gets the options %v, and limits unsent data: %t", name, options, c.canLimitUnsent())
		}
	}
}
