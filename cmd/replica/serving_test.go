package replica

import (
	"testing"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/translate"
)

// TestEastWestNamespace: east-west Gateways belong in the namespace that registration creates.
func TestEastWestNamespace(t *testing.T) {
	if translate.SystemNamespace != registration.Namespace {
		t.Errorf("namespace %s, want %s", translate.SystemNamespace, registration.Namespace)
	}
}
