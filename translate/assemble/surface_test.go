// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"reflect"
	"testing"
)

// TestStateExportsNoMoreMethods keeps State from growing, because a release freezes each exported method for good.
func TestStateExportsNoMoreMethods(t *testing.T) {
	const limit = 70
	switch n := reflect.TypeFor[*State]().NumMethod(); {
	case n > limit:
		t.Errorf("State exports %d methods, and the limit is %d: write a new query as a function of the existing "+
			"methods, beside its caller in cmd/internal or cmd/replica/internal; unexport a method that only this "+
			"package calls", n, limit)
	case n < limit:
		t.Errorf("State exports only %d methods: lower the limit of %d", n, limit)
	}
}
