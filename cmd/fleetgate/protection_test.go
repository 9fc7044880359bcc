// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/translation"
	"github.com/fleetgate/fleetgate/translate"
)

// runAgainst runs a command against a replica that answers all requests with a view, and returns all that it says.
func runAgainst(t *testing.T, v api.View, command string) (string, error) {
	v.APIVersion, v.Leader = api.Version, "a"
	replica := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(v)
	}))
	defer replica.Close()
	var out strings.Builder
	root := newRootCommand(terminal{out: &out, err: &out, getenv: func(string) string { return "" }, now: time.Now})
	root.SetArgs(append(strings.Fields(command), "--server", replica.Listener.Addr().String()))
	err := root.ExecuteContext(t.Context())
	return fmt.Sprint(out.String(), err), err
}

func TestCommandsReportRemovedChecks(t *testing.T) {
	const (
		login    = "authentication: {basic: {secretRef: {name: users}}}"
		office   = "addresses: {allow: [10.0.0.0/8]}"
		limit    = "rateLimits: [{requests: 1, per: Second}]"
		firewall = "firewall: {backendRef: {name: waf, port: 80}}"
		either   = "satisfy: Any, " + login + ", " + office
		server   = "{protocol: HTTP, http: {}, backendRef: {name: auth, port: 80}}"
		asks     = "[{type: ExternalAuth, externalAuth: " + server + "}]"
		rule     = "kind: HTTPRoute, name: r"
		listener = "kind: Gateway, name: gw"
	)
	object := func(group, kind, name, spec string) string {
		return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n", group, kind, name, spec)
	}
	policy := func(name, target, fields string) string {
		return object("fleetgate.io/v1alpha1", "AccessPolicy", name,
			"targetRefs: [{group: gateway.networking.k8s.io, "+target+"}], "+fields)
	}
	site := object("gateway.networking.k8s.io/v1", "Gateway", "gw", "gatewayClassName: envoy, listeners: ["+
		"{name: http, port: 80, protocol: HTTP}, {name: db, port: 81, protocol: TCP}, "+
		"{name: asks, port: 82, protocol: HTTP, filters: {requests: "+asks+"}}]") +
		object("gateway.networking.k8s.io/v1", "HTTPRoute", "r",
			"parentRefs: [{name: gw}], rules: [{name: api}, {name: asks, filters: "+asks+"}, {name: rest}]")
	for name, c := range map[string]struct{ target, section, wider, own, lost string }{
		"a rate limit":                  {rule, "api", login, limit, "authentication"},
		"several checks":                {rule, "api", office + ", " + firewall, login, "addresses.allow and firewall"},
		"either check, for none":        {rule, "api", either, limit, "authentication and addresses.allow"},
		"either check, for one":         {rule, "api", either, office, ""},
		"a closed rule":                 {rule, "api", login, "rules: [{action: Deny}]", ""},
		"a rule with ExternalAuth":      {rule, "asks", login, limit, ""},
		"a listener with ExternalAuth":  {listener, "asks", login, limit, ""},
		"addresses for a TCP listener":  {listener, "db", login, office, ""},
		"nothing for a TCP listener":    {listener, "db", login, limit, "authentication"},
		"addresses for a HTTP listener": {listener, "http", login, office, "authentication"},
	} {
		manifests := site + policy("wider", c.target, c.wider) +
			policy("own", c.target+", sectionName: "+c.section, c.own)
		out, err := translation.New(map[string][]byte{"in.yaml": []byte(manifests)}, translation.Config{Cluster: "dev",
			ControllerNames: []string{"fleetgate.io/gatewayclass-controller"}, Classes: []string{"envoy"},
			Assume: []string{"Secret/*/*", "Service/*/*"}})
		if err != nil || len(out.Problems) > 0 || len(out.Policies) != 2 {
			t.Fatalf("%s: %v, %+v", name, err, out.Problems)
		}
		for _, p := range out.Policies {
			got := api.FindCondition(p.Conditions, "PartiallyInvalid")
			if (got.Reason == "ChecksRemoved") != (c.lost != "") {
				t.Errorf("%s: %s has %+v", name, p.Name, p.Conditions)
			}
			if c.lost == "" {
				continue
			}
			v := api.View{Policies: []api.Policy{{Cluster: "dev", Kind: p.Kind, Namespace: p.Namespace, Name: p.Name,
				Ancestors: []api.Parent{{Parent: "default/gw", Conditions: p.Conditions}}}}}
			for _, command := range []string{"status", "wait --timeout 0 accesspolicy/" + p.Name} {
				said, err := runAgainst(t, v, command)
				if !out.Bad() || !errors.Is(err, errFindings) || !strings.Contains(said, "without the "+c.lost+" of") {
					t.Errorf("%s: %s says %s", name, command, said)
				}
			}
		}
	}
}

func TestClusterRemoveSaysHowToEndEastWestAccess(t *testing.T) {
	for gateway, want := range map[[2]string]bool{{"west", translate.EastWest}: true, {"west", "HTTP"}: false,
		{"east", translate.EastWest}: false} {
		v := api.View{Clusters: []api.MemberCluster{{Name: "east"}, {Name: "west"}},
			Gateways: []api.Gateway{{Cluster: gateway[0], Listeners: []api.Listener{{Protocol: gateway[1]}}}}}
		said, err := runAgainst(t, v, "cluster remove east --yes")
		if err != nil || strings.Contains(said, "fleetgate keys rotate seal") != want {
			t.Errorf("with the Gateway %v, it says %s", gateway, said)
		}
	}
}

func TestAListenerThatValidatesNoClientsIsAProblemButNoFailure(t *testing.T) {
	v := api.View{Gateways: []api.Gateway{{Cluster: "dev", Namespace: "shop", Name: "gw", Programmed: "True",
		Listeners: []api.Listener{{Name: "tls",
			Conditions: []api.Condition{{Type: "PartiallyInvalid", Status: "True", Reason: "ClientsNotValidated"}}}}}}}
	if said, err := runAgainst(t, v, "status"); err == nil || !strings.Contains(said, "tls: ClientsNotValidated") {
		t.Errorf("status says %s", said)
	}
	if said, err := runAgainst(t, v, "gateway list"); err != nil || strings.Contains(said, "requests fail") {
		t.Errorf("gateway list says %s", said)
	}
}
