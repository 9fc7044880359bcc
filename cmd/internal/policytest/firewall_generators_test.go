// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cmd/internal/firewall"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// This file adds the firewall to the generators of pairs and of requests.

// pairFirewall has only two rules, since other features send odd methods and bodies that the Core Rule Set refuses.
var pairFirewall = sync.OnceValue(func() *firewall.Server {
	files := firewall.RuleFiles{After: []string{"testdata/firewall/pairs.conf"}}
	server, err := firewall.New(files, slog.New(slog.DiscardHandler))
	if err != nil {
		panic(err)
	}
	return server
})

func answerAsFirewall(out http.ResponseWriter, s sighting) {
	s.Body = io.NopCloser(strings.NewReader(s.body))
	pairFirewall().ServeHTTP(out, s.Request)
}

var firewallFeature = &pairFeature{name: "firewall", class: calledServer, add: func(tr *trial, d dice) func() {
	spec := tr.access(d, fmt.Sprintf("firewall: {maxBody: 4Ki, largerBodies: $, exemptions: [{rules: [2], route: "+
		"{kind: %s, namespace: shop, name: %s}}, {rules: [1], route: {name: other}}, "+
		"{fromRules: [1], arguments: [a], cookies: [b], headers: [x-c]}]}", tr.kind, tr.name))
	spec["firewall"].(tree)["backendRef"] = tr.peer("firewall")
	return func() {
		tr.refuses(http.StatusForbidden, tr.base.with("x-attack: 1"))
		tr.passes(tr.base.with("x-attack: 2"))
		if !tr.grpc() {
			tr.refuses(http.StatusForbidden, tr.base.withBody("1"))
		}
	}
}}

// drawFirewall gives some policies a firewall. It has dice of its own, so that the other choices of a seed stay.
func drawFirewall(name string, spec tree) {
	d := dice{rand.New(rand.NewPCG(uint64(crc32.ChecksumIEEE(fmt.Append(nil, name, spec))), 0))}
	if d.percent(8) {
		route := d.maybe(80, fmt.Sprintf("route: {kind: $, namespace: shop, name: site%d}", d.below(sitesPerDistrict)))
		rule := "[" + traversalRule + "]"
		exempt := oneOf(d, "rules: "+rule, "arguments: [file]", "arguments: [file], fromRules: "+rule,
			"arguments: [file], fromRules: [1]", "arguments: [a], cookies: [file], headers: [file], fromRules: "+rule)
		spec["firewall"] = d.fields("AccessPolicy.firewall", `backendRef: {group: "", kind: Service, namespace: shop, `+
			"name: firewall, port: 80}, largerBodies: $, maxBody: "+oneOf(d, "0", "1Ki")+
			", exemptions: [{"+exempt+", "+route+"}]")
	}
}

// addAttack puts an attack into a tenth of the requests of a site that has a firewall. The request claims to be
// exempt, in the headers that tell the firewall its settings, route and tenant, and may claim a binary type.
func (m mischief) addAttack() {
	i := slices.IndexFunc(m.gates, func(g gate) bool { return g.Firewall != nil })
	if i < 0 || !strings.HasSuffix(m.id, "0") {
		return
	}
	m.target += "&" + traversal
	if m.percent(50) {
		m.add("content-type", oneOf(m.dice, "image/png", "application/octet-stream"))
		if m.body != "" { // A body has its own type, and the firewall refuses a request with two.
			m.changes = append(m.changes, "add a second type")
		}
	}
	m.add(envoy.FirewallSettingsHeader,
		base64.RawURLEncoding.EncodeToString([]byte(`{"exempt":{"":[`+traversalRule+`]}}`)))
	if exempt := m.gates[i].Firewall.Exemptions[0].Route; exempt != nil {
		m.add(envoy.FirewallRouteHeader, fmt.Sprintf("%s/shop/%s/0/0", exempt.Kind, exempt.Name))
	}
}

// isAttackOn reports whether a request has an attack that a firewall must refuse.
func (h *arrival) isAttackOn(f *policyv1.Firewall) bool {
	if f == nil || !strings.Contains(h.got.target, traversal) {
		return false
	}
	e := f.Exemptions[0]
	spares := e.Rules != nil || slices.Contains(e.Arguments, "file") && !slices.Contains(e.FromRules, 1)
	return !spares || e.Route != nil && (e.Route.Kind != "HTTPRoute" || string(e.Route.Name) != h.site.name)
}
