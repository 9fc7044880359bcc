// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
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
	// maxFirewallSettings keeps the settings, in base64, below Envoy's limit of 16 KiB for a configured header.
	maxFirewallSettings = 8 << 10

	// grpcPath matches the path of a gRPC method in a protobuf package. No web application has such paths.
	grpcPath = `/(\w+\.)+[A-Z]\w*/\w+`
	// framePeek is the size of a gRPC message header plus one byte, which distinguishes it from JSON in UTF-32.
	framePeek = 6

	// binaryTypes matches the content types whose bodies the rules cannot read. It allows no parameters and no suffix
	// such as +json, with which a backend might parse the body as text.
	binaryTypes = `application/(grpc(-web(-text)?)?(\+proto)?|(connect\+)?proto|(x-)?protobuf|(offset\+)?octet-stream|` +
		`pdf|g?zip|x-tar|x-git-(upload|receive)-pack-request)|image/(avif|gif|jpeg|png|webp)|` +
		`(audio|video)/(mp4|mpeg|ogg|webm)`
	// laterBinaryTypes adds the binary types of format.CloserInspection.
	laterBinaryTypes = binaryTypes + `|binary/octet-stream|image/(bmp|hei[cf]|jpg|tiff|x-icon|vnd\.microsoft\.icon)`
)

// firewallBodyFlag says how much of a request's body the firewall gets. Its values are tried in lexical order.
var firewallBodyFlag = newFlag("firewall")

const (
	sendNoBody      = "none"
	sendFrameHeader = "peek-frame" // The body claims to be a stream, whose client may wait after its first message.
	sendBeginning   = "peek-start" // The body claims another binary type.
	sendShortBody   = "short"      // The body has an unknown length, and is inspected only if it ends soon.
	sendWholeBody   = "whole"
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
	settings := envoy.FirewallSettings{Policy: g.namespacedPolicyName(), ReportOnly: g.ReportOnly, MaxBody: maxBody}
	if err := g.compileExemptions(in.Exemptions, &settings); err != nil {
		return err
	}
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

// compileExemptions sets the fields Exempt and ExemptIn.
func (g *AccessPolicyCompiler) compileExemptions(in []v1alpha1.FirewallExemption, out *envoy.FirewallSettings) error {
	out.Exempt, out.ExemptIn = map[string][]int32{}, map[string]map[string][]int32{}
	var texts []string
	for i, e := range in {
		rules, parts := slices.Concat(e.Rules, e.FromRules), exemptParts(e)
		if err := g.checkExemption(rules, parts); err != nil {
			return fmt.Errorf("exemptions[%d]: %w", i, err)
		}
		route := ""
		if r := e.Route; r != nil {
			route = record.Join(cmp.Or(r.Kind, "HTTPRoute"), cmp.Or(string(r.Namespace), g.Policy.Namespace),
				string(r.Name))
		}
		texts = append(texts, strings.TrimSpace(fmt.Sprint(route, " ", rules, " ", strings.Join(parts, " "))))
		if len(parts) == 0 {
			out.Exempt[route] = append(out.Exempt[route], e.Rules...)
			continue
		}
		if out.ExemptIn[route] == nil {
			out.ExemptIn[route] = map[string][]int32{}
		}
		if len(rules) == 0 {
			rules = []int32{0}
		}
		for _, part := range parts {
			out.ExemptIn[route][part] = append(out.ExemptIn[route][part], rules...)
		}
	}
	if len(texts) > 0 {
		g.describeSetting("firewall.exemptions", strings.Join(texts, "; "))
	}
	if text, _ := json.Marshal(out); len(out.ExemptIn) > 0 && len(text) > maxFirewallSettings {
		return fmt.Errorf("exemptions take more than %d KiB: join similar names with *", maxFirewallSettings>>10)
	}
	return nil
}

// exemptParts returns the parts of a request that an exemption names, as keys of envoy.FirewallSettings.ExemptIn.
func exemptParts(e v1alpha1.FirewallExemption) (out []string) {
	for kind, names := range map[string][]string{"arguments": e.Arguments, "cookies": e.Cookies, "headers": e.Headers} {
		for _, name := range names {
			out = append(out, kind+":"+name)
		}
	}
	slices.Sort(out)
	return out
}

func (g *AccessPolicyCompiler) checkExemption(rules []int32, parts []string) error {
	for _, id := range rules {
		if id == envoy.FirewallScoreRule {
			return fmt.Errorf("%d adds up the scores of all rules: exempt those instead", id)
		}
		if id < 1 || id > maxFirewallRuleID {
			return fmt.Errorf("%d is not the ID of a rule: copy it from the access log", id)
		}
	}
	if len(parts) > 0 && !g.Allows(format.CloserInspection) {
		return fmt.Errorf("arguments, cookies and headers need format level %d: run `fleetgate upgrade finish`",
			format.CloserInspection)
	}
	return nil
}

// firewallFilters returns the filters that call the firewall. Exactly one of the calls runs for a request.
func (g *AccessPolicyCompiler) firewallFilters(server Server, whole envoy.FirewallSettings) []proto.Message {
	if g.Spec.Global != nil {
		server.Cluster = record.GlobalFirewallCluster(g.Policy)
	}
	cases := g.firewallBodyCases(whole.MaxBody)
	out := append(g.markerFilters(record.FieldFirewall), g.flagSetterForUserConditions(firewallBodyFlag, cases))
	add := func(value string, s envoy.FirewallSettings) {
		if cases[value] == nil {
			return
		}
		ask := envoy.AskFirewall(server.Cluster, server.Authority, s)
		ask.FilterEnabledMetadata = firewallBodyFlag.matcher(value)
		if service := ask.GetGrpcService(); g.Allows(format.CloserInspection) {
			// The call's own source is the connection's peer, which may be a load balancer.
			service.InitialMetadata = append(service.InitialMetadata,
				&corev3.HeaderValue{Key: envoy.FirewallClientHeader, Value: "%DOWNSTREAM_REMOTE_ADDRESS%"})
		}
		out = append(out, ask)
	}
	none, frame, start, short := whole, whole, whole, whole
	none.MaxBody, short.IgnoreLarger = 0, true
	frame.Peek, start.Peek = framePeek, envoy.FirewallMaxBody
	frame.IgnoreLarger = g.Spec.Firewall.LargerBodies == v1alpha1.LargerCheckHeaders
	start.IgnoreLarger = frame.IgnoreLarger
	add(sendNoBody, none)
	add(sendFrameHeader, frame)
	add(sendBeginning, start)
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
	binary := headerMatches("content-type", regexMatcher(binaryTypes))
	if g.Allows(format.CloserInspection) {
		binary = headerMatches("content-type", regexMatcher(laterBinaryTypes))
	}
	unreadable := anyOf(isUpgrade(), binary)
	out := map[string]condition{sendNoBody: unreadable, sendWholeBody: always()}
	if g.Allows(format.CloserInspection) {
		// Many backends parse JSON regardless of the Content-Type. But a gRPC client may wait for the server to speak
		// first.
		stream := anyOf(hasType("application/grpc"), hasType("application/grpc+proto"),
			hasType("application/connect+proto"))
		out[sendNoBody] = anyOf(isUpgrade(), allOf(stream, headerMatches(":path", regexMatcher(grpcPath))))
		out[sendFrameHeader], out[sendBeginning] = stream, binary
	}
	refusesLarger := g.Spec.Firewall.LargerBodies != v1alpha1.LargerCheckHeaders
	if refusesLarger && !g.ReportOnly {
		return out
	}
	// While Envoy waits for a whole body, it answers 413 by itself. So it may wait only for a body that is known to fit.
	larger := &rbacv3.Principal{Identifier: &rbacv3.Principal_Header{Header: &routev3.HeaderMatcher{
		Name: "content-length", HeaderMatchSpecifier: &routev3.HeaderMatcher_RangeMatch{
			RangeMatch: &typev3.Int64Range{Start: int64(maxBody) + 1, End: math.MaxInt64}}}}}
	if refusesLarger {
		g.reportUnless("firewall.maxBody", anyOf(not(larger), unreadable))
	}
	unknownLength := not(hasHeader("content-length"))
	if g.ReportOnly && g.Allows(format.CloserInspection) { // These clients may wait for the backend before they send.
		out[sendNoBody] = anyOf(out[sendNoBody], larger, unknownLength, hasHeader("expect"))
	} else {
		out[sendNoBody], out[sendShortBody] = anyOf(out[sendNoBody], larger), unknownLength
	}
	return out
}

func hasType(name string) condition { return headerMatches("content-type", exactMatcher(name)) }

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
