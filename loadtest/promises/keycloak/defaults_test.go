// SPDX-License-Identifier: Apache-2.0

package keycloak

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
)

// defaultsFile holds what the agent's mock sends when it plays Keycloak.
const defaultsFile = "../../../cmd/internal/agent/testdata/keycloak.json"

// checkDefaults logs in without Fleetgate, and compares the fields that Keycloak sends with those of the mock.
func (l *lab) checkDefaults() {
	t, endpoints, back := l.t, l.keycloak.url+"/realms/corp/protocol/openid-connect/", l.url(callbackPath)
	p := l.browser.NewPage(t)
	defer p.Close()
	p.Navigate(endpoints + "auth?response_type=code&client_id=wiki&scope=openid+profile+email&nonce=n&redirect_uri=" +
		url.QueryEscape(back))
	submit(p, "ann")
	p.WaitForText("p", "did not begin in this browser")
	var code string
	p.Eval(`new URLSearchParams(location.search).get("code")`, &code)

	got := map[string]map[string]any{}
	decode := func(part string, text []byte) {
		var fields map[string]any
		must(t, json.Unmarshal(text, &fields))
		got[part] = fields
	}
	resp, err := l.keycloak.client.PostForm(endpoints+"token", url.Values{"grant_type": {"authorization_code"},
		"code": {code}, "redirect_uri": {back}, "client_id": {"wiki"}, "client_secret": {clientSecret}})
	decode("response", read(t, resp, err))
	for _, token := range []string{"id_token", "access_token"} {
		payload, err := base64.RawURLEncoding.DecodeString(strings.Split(fmt.Sprint(got["response"][token]), ".")[1])
		must(t, err)
		decode(token, payload)
	}
	req, err := http.NewRequest(http.MethodGet, endpoints+"userinfo", nil)
	must(t, err)
	req.Header.Set("Authorization", fmt.Sprint("Bearer ", got["response"]["access_token"]))
	resp, err = l.keycloak.client.Do(req)
	decode("userinfo", read(t, resp, err))

	text, err := os.ReadFile(defaultsFile)
	must(t, err)
	var want map[string]map[string]any
	must(t, json.Unmarshal(text, &want))
	for part, fields := range got {
		if !slices.Equal(slices.Sorted(maps.Keys(fields)), slices.Sorted(maps.Keys(want[part]))) {
			sent, _ := json.Marshal(fields)
			t.Errorf("%s in %s has other fields than Keycloak's: %s", part, defaultsFile, sent)
		}
	}
}
