package feature

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/oneform"
	"github.com/fleetgate/fleetgate/translate/record"
)

// addAddressRules adds a filter that responds with 403 to clients whose address the policy does not allow. The filter
// checks the client address that Envoy's HTTP connection manager has determined, which takes trusted proxies into
// account.
func addAddressRules(g *AccessPolicyCompiler) (err error) {
	in := g.Spec.Addresses
	if in == nil {
		return nil
	}
	g.Addresses = &record.Addresses{}
	if g.Addresses.Allow, err = parseAddressRanges("allow", in.Allow); err != nil {
		return err
	}
	if g.Addresses.Deny, err = parseAddressRanges("deny", in.Deny); err != nil {
		return err
	}
	// With satisfy: Any, an allowed address lets a client skip authentication (see skipAuthConditions). Clients at
	// other addresses may still authenticate, so the allow list must not deny them here.
	if g.Spec.Satisfy == v1alpha1.SatisfyAny {
		g.Addresses.Allow = nil
	}
	all := []*rbacv3.Principal{{Identifier: &rbacv3.Principal_Any{Any: true}}}
	if len(g.Addresses.Allow) > 0 {
		all = append(all, clientInRanges(g.Addresses.Allow))
		g.describeSetting("addresses.allow", strings.Join(in.Allow, ", "))
	}
	if len(in.Deny) > 0 {
		all = append(all, not(broadMatch.addressCondition(g.Addresses.Deny)))
		g.describeSetting("addresses.deny", strings.Join(in.Deny, ", "))
	}
	g.requireAll("addresses", all...)
	return nil
}

func parseAddressRanges(field string, in []string) (out []netip.Prefix, _ error) {
	for i, text := range in {
		p, err := netip.ParsePrefix(text)
		if a, notAddress := netip.ParseAddr(text); notAddress == nil && a.Zone() == "" {
			p, err = netip.PrefixFrom(a, a.BitLen()), nil
		}
		if err != nil || p.Addr().Is4In6() {
			return nil, fmt.Errorf("%s[%d]: %q is no address or range: write it like 192.0.2.0/24", field, i, text)
		}
		out = append(out, p.Masked())
	}
	return out, nil
}

// addressCondition returns the condition that the client's address is in one of the ranges. With broadMatch, the
// condition also holds for clients whose address is unknown, because they may be in any range.
func (r matchMode) addressCondition(ranges []netip.Prefix) condition {
	if r == broadMatch {
		ranges = append(slices.Clip(ranges), netip.PrefixFrom(oneform.UnknownClientAddress,
			oneform.UnknownClientAddress.BitLen()))
	}
	return clientInRanges(ranges)
}

func clientInRanges(ranges []netip.Prefix) *rbacv3.Principal {
	set := &rbacv3.Principal_Set{}
	for _, r := range ranges {
		set.Ids = append(set.Ids, &rbacv3.Principal{Identifier: &rbacv3.Principal_RemoteIp{RemoteIp: &corev3.CidrRange{
			AddressPrefix: r.Addr().String(), PrefixLen: wrapperspb.UInt32(uint32(r.Bits()))}}})
	}
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_OrIds{OrIds: set}}
}

// requireAllFilter returns an RBAC filter that responds with 403 unless every given condition holds.
func requireAllFilter(name string, all []*rbacv3.Principal) *httprbacv3.RBAC {
	return &httprbacv3.RBAC{Rules: &rbacv3.RBAC{Policies: map[string]*rbacv3.Policy{name: {
		Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}},
		Principals: []*rbacv3.Principal{{
			Identifier: &rbacv3.Principal_AndIds{AndIds: &rbacv3.Principal_Set{Ids: all}}}},
	}}}}
}
