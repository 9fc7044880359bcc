// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"testing"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/credential"
)

// A name with a separator could give the shortcut the ID of another policy.
func TestNamesCannotAddSettingsToAShortcut(t *testing.T) {
	g := &AccessPolicyCompiler{Allows: func(int) bool { return true }, Spec: &v1alpha1.AccessPolicySpec{
		Authentication: &v1alpha1.Authentication{APIKey: &v1alpha1.APIKey{}}}}
	for name, want := range map[string]bool{"x-user": true, "x id=1": false, "x\nfrom=y": false, "x\ty": false} {
		if g.canCacheCredentials(credential.Settings{Header: name}, nil) != want ||
			g.canCacheCredentials(credential.Settings{}, []string{"authorization", name}) != want {
			t.Errorf("with the header %q, a shortcut is %t", name, !want)
		}
	}
}
