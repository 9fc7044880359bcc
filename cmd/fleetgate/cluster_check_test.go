// SPDX-License-Identifier: Apache-2.0

package main

import (
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

func TestPermissionsOfReleasedReplicasAreRecognized(t *testing.T) {
	checks := []api.CheckPoint{{What: "clock", OK: true}, {What: "right to get secrets"}}
	markReleasedPermissions(checks)
	if checks[0].Permission || !checks[1].Permission {
		t.Errorf("want only the second check to be a permission: %+v", checks)
	}
}
