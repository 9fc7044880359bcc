// SPDX-License-Identifier: Apache-2.0

package agent

import (
	_ "embed"
	"encoding/json"
	"strings"
	"testing"
)

// keycloakJSON is what Keycloak sends with its default settings. TestMeasureKeycloak keeps its fields current.
//
//go:embed testdata/keycloak.json
var keycloakJSON []byte

func keycloakDefaults() (out map[string]map[string]any) {
	if err := json.Unmarshal(keycloakJSON, &out); err != nil {
		panic(err)
	}
	return out
}

func TestKeycloakWithoutMappersSendsNoRolesOrGroups(t *testing.T) {
	runLogin(t, "", knownProviders["Keycloak"].dialect, func(r *loginRig) {
		r.provider.claims = nil
		r.settings.Session.Claims = [][]string{{"email"}, {"groups"}, {"realm_access", "roles"}}
		x := r.answers("the login", 200, r.browse("/app", asPage))
		if x.claims["email"] != "ann@example.com" || x.claims["realm_access"] != nil ||
			!strings.Contains(r.log(), `absent="groups realm_access.roles"`) {
			r.Errorf("the claims are %v", x.claims)
		}
	})
}
