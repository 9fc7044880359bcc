package upgradecheck

import (
	"fmt"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/format"
)

func TestPoliciesWithUnusableCredentialsAreNamed(t *testing.T) {
	const ann = `ann:{SHA}N8bFe+30MF70EknBeUdgtcuPrRc=\n`
	manifests := replicatest.GatewayWith("80")
	for _, c := range [][3]string{{"locked", "basic", `auth: "` + ann + `bob:!"`},
		{"fine", "basic", `auth: "` + ann + `"`}, {"nobody", "basic", `auth: "#"`},
		{"empty", "apiKey", `a: x, b: ""`}, {"twice", "apiKey", "a: x, b: x, c: z"}} {
		manifests += fmt.Sprintf("\n---\napiVersion: v1\nkind: Secret\nmetadata: {name: %[1]s}\nstringData: {%[3]s}\n"+
			"---\napiVersion: fleetgate.io/v1alpha1\nkind: AccessPolicy\nmetadata: {name: %[1]s}\n"+
			"spec: {authentication: {%[2]s: {secretRef: {name: %[1]s}}}}\n", c[0], c[1], c[2])
	}
	got := names(compiled(t, format.SkippedCredentials-1, true, manifests, "a").find(t, "htpasswd"))
	if want := []string{"a/empty", "a/locked", "a/nobody", "a/twice"}; !slices.Equal(got, want) {
		t.Errorf("named %q, want %q", got, want)
	}
}

func TestRoutesThatLoseExemptCredentialsAreNamed(t *testing.T) {
	manifests := replicatest.GatewayWith("80") + "\n---\napiVersion: v1\nkind: Secret\nmetadata: {name: users}\n" +
		"stringData: {auth: 'ann:{SHA}N8bFe+30MF70EknBeUdgtcuPrRc='}\n"
	const skips = "}}, skipAuthentication: [{methods: [GET]}]"
	for name, rest := range map[string]string{"closed": "}}", "skips": skips,
		"forwards": ", forwardCredentials: true" + skips} {
		manifests += route(name, "") + fmt.Sprintf("\n---\napiVersion: fleetgate.io/v1alpha1\nkind: AccessPolicy\n"+
			"metadata: {name: %s}\nspec: {targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s}], "+
			"authentication: {basic: {secretRef: {name: users}%s}\n", name, rest)
	}
	got := names(compiled(t, format.HiddenCredentials-1, true, manifests, "a").find(t, "valid password"))
	if want := []string{"a/skips"}; !slices.Equal(got, want) {
		t.Errorf("named %q, want %q", got, want)
	}
}
