// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	defaultFirewallBody = 64 << 10
	maxFirewallRuleID   = 999_999_999

	// binaryTypes matches the content types whose bodies the rules cannot read. It allows no parameters and no suffix
	// such as +json, with which a backend might parse the body as text.
	binaryTypes = `application/(grpc(-web(-text)?)?(\+proto)?|(connect\+)?proto|(x-)?protobuf|(offset\+)?octet-stream|` +
		`pdf|g?zip|x-tar|x-git-(upload|receive)-pack-request)|image/(avif|gif|jpeg|png|webp)|` +
		`(audio|video)/(mp4|mpeg|ogg|webm)`
)

// firewallBodyFlag says how much of a request's body the firewall gets. Its values are tried in lexical order.
var firewallBodyFlag = newFlag("firewall")

const (
	sendNoBody    = "none"
	sendShortBody = "short" // The body has an unknown length, and is inspected only if it ends soon.
	sendWholeBody = "whole"
)

// addFirewall makes a firewall inspect each request that has passed the policy's other checks in this proxy.
func addFirewall(g *AccessPolicyCompiler) error {
	in := g.Spec.Firewall
	if in == nil {
		return nil
	}
	if !g.Allows(format.Firewall) {
		return fmt.Errorf("it needs format level %d: run `fleetgate upgrade finish`", format.Firewall)
	}
	maxBody, badBody := firewallMaxBody(in)
	server, badServer := g.Objects.Server(in.BackendRef, true)
	if err := cmp.Or(badBody, badServer); err != nil {
		return err
	}
	g.describeSetting(record.FieldFirewall, server.Authority)
	g.describeSetting("firewall.maxBody", fmt.Sprint(maxBody))
	g.describeSetting("firewall.largerBodies", string(cmp.Or(in.LargerBodies, v1alpha1.LargerRefuse)))
	exempt, err := g.compileExemptions(in.Exemptions)
	if err != nil {
		return err
	}
	settings := envoy.FirewallSettings{Policy: g.namespacedPolicyName(), ReportOnly: g.ReportOnly, MaxBody: maxBody,
		Exempt: exempt}
	g.Refs = append(g.Refs, server.Key)
	g.addPausingFilters(g.firewallFilters(server, settings)...)
	g.reportUnless(record.FieldFirewall,
		hasMetadata(metadataMatcher(extAuthzNamespace, []string{settings.PassedKey()}, presentMatcher())))
	return nil
}

// firewallMaxBody validates the fields about bodies, and returns maxBody in bytes.
func firewallMaxBody(in *v1alpha1.Firewall) (int, error) {
	switch larger := cmp.Or(in.LargerBodies, v1alpha1.LargerRefuse); {
	case larger != v1alpha1.LargerRefuse && larger != v1alpha1.LargerCheckHeaders:
		return 0, fmt.Errorf("largerBodies is %q: write Refuse or CheckHeaders", larger)
	case in.MaxBody == nil:
		return defaultFirewallBody, nil
	case in.MaxBody.Sign() < 0 || in.MaxBody.AsApproximateFloat64() > envoy.FirewallMaxBody:
		return 0, errors.New("maxBody must be from 0 to 128Ki: to pass larger bodies, set largerBodies to CheckHeaders")
	}
	return int(in.MaxBody.Value()), nil
}

// compileExemptions returns the value of envoy.FirewallSettings.Exempt.
func (g *AccessPolicyCompiler) compileExemptions(in []v1alpha1.FirewallExemption) (map[string][]int32, error) {
	out := map[string][]int32{}
	var texts []string
	for i, e := range in {
		for _, id := range e.Rules {
			if id == envoy.FirewallScoreRule {
				return nil, fmt.Errorf("exemptions[%d]: %d adds up the scores of all rules: exempt those instead", i, id)
			}
			if id < 1 || id > maxFirewallRuleID {
				return nil, fmt.Errorf("exemptions[%d]: %d is not the ID of a rule: copy it from the access log", i, id)
			}
		}
		route := ""
		if r := e.Route; r != nil {
			route = record.Join(cmp.Or(r.Kind, "HTTPRoute"), cmp.Or(string(r.Namespace), g.Policy.Namespace),
				string(r.Name))
		}
		out[route] = append(out[route], e.Rules...)
		texts = append(texts, strings.TrimSpace(fmt.Sprintln(route, e.Rules)))
	}
	if len(texts) > 0 {
		g.describeSetting("firewall.exemptions", strings.Join(texts, "; "))
	}
	return out, nil
}

// firewallFilters returns the filters that call the firewall. Exactly one of the calls runs for a request.
func (g *AccessPolicyCompiler) firewallFilters(server Server, whole envoy.FirewallSettings) []proto.Message {
	if g.Spec.Global != nil {
		server.Cluster = record.GlobalFirewallCluster(g.Policy)
	}
	cases := g.firewallBodyCases(whole.MaxBody)
	out := append(g.markerFilters(record.FieldFirewall), g.flagSetterForUserConditions(firewallBodyFlag, cases))
	add := func(value string, s envoy.FirewallSettings) {
		if cases[value] != nil {
			ask := envoy.AskFirewall(server.Cluster, server.Authority, s)
			ask.FilterEnabledMetadata = firewallBodyFlag.matcher(value)
			out = append(out, ask)
		}
	}
	none, short := whole, whole
	none.MaxBody, short.IgnoreLarger = 0, true
	add(sendNoBody, none)
	add(sendShortBody, short)
	add(sendWholeBody, whole)
	if g.Spec.Global != nil { // Its server is an operator's, and it sees responses after their compression.
		return out
	}
	return envoy.WithPreservedLength(out)
}

// firewallBodyCases returns the condition for each value of firewallBodyFlag.
func (g *AccessPolicyCompiler) firewallBodyCases(maxBody int) map[string]condition {
	if maxBody == 0 {
		return map[string]condition{sendNoBody: always()}
	}
	unreadable := anyOf(isUpgrade(), headerMatches("content-type", regexMatcher(binaryTypes)))
	refusesLarger := g.Spec.Firewall.LargerBodies != v1alpha1.LargerCheckHeaders
	if refusesLarger && !g.ReportOnly {
		return map[string]condition{sendNoBody: unreadable, sendWholeBody: always()}
	}
	// While Envoy waits for a whole body, it answers 413 by itself. So it may wait only for a body that is known to fit.
	larger := &rbacv3.Principal{Identifier: &rbacv3.Principal_Header{Header: &routev3.HeaderMatcher{
		Name: "content-length", HeaderMatchSpecifier: &routev3.HeaderMatcher_RangeMatch{
			RangeMatch: &typev3.Int64Range{Start: int64(maxBody) + 1, End: math.MaxInt64}}}}}
	if refusesLarger {
		g.reportUnless("firewall.maxBody", anyOf(not(larger), unreadable))
	}
	return map[string]condition{sendNoBody: anyOf(unreadable, larger), sendShortBody: not(hasHeader("content-length")),
		sendWholeBody: always()}
}

// isUpgrade returns the condition that a request asks for a protocol upgrade. An upgrade cannot hide a body: the
// backend gets only headers until it has accepted the upgrade.
func isUpgrade() condition {
	var each []condition
	for _, protocol := range append([]string{"websocket"}, envoy.Upgrades...) {
		m := exactMatcher(protocol)
		m.IgnoreCase = true
		each = append(each, headerMatches("upgrade", m))
	}
	return anyOf(each...)
}
