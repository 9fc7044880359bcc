package feature

import (
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// TestLimitsWaitForTheHeadersOfALogin: before the login, such a header has whatever the client wrote.
func TestLimitsWaitForTheHeadersOfALogin(t *testing.T) {
	for _, login := range []string{
		"jwt: {claimHeaders: [{header: X-User}]}", "oidc: {claimHeaders: [{header: X-User}]}",
		"basic: {userHeader: X-User}", "apiKey: {clientHeader: X-User}", "forward: {responseHeaders: [X-User]}",
	} {
		g := &AccessPolicyCompiler{Spec: &v1alpha1.AccessPolicySpec{}}
		if err := yaml.UnmarshalStrict([]byte("{authentication: {"+login+"}, rateLimits: ["+
			"{requests: 1, per: Day, by: {type: Header, name: x-USER}}, "+
			"{requests: 2, per: Day, by: {type: Header, name: X-Other}}]}"), g.Spec); err != nil {
			t.Fatal(err)
		}
		if all, err := rateLimitsOf(g); err != nil || len(all) != 2 || !all[0].needsAuth || all[1].needsAuth {
			t.Errorf("%s: %+v, %v", login, all, err)
		}
	}
}
