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

// addAddresses answers 403 to clients with other addresses. The address is that which the connection manager has
// determined from the trusted proxies.
func addAddresses(g *Guard) (err error) {
	in := g.Spec.Addresses
	if in == nil {
		return nil
	}
	g.Addresses = &record.Addresses{}
	if g.Addresses.Allow, err = ranges("allow", in.Allow); err != nil {
		return err
	}
	if g.Addresses.Deny, err = ranges("deny", in.Deny); err != nil {
		return err
	}
	if g.Spec.Satisfy == v1alpha1.SatisfyAny { // allow is then a way to enter: see withoutLogin
		g.Addresses.Allow = nil
	}
	all := []*rbacv3.Principal{{Identifier: &rbacv3.Principal_Any{Any: true}}}
	if len(g.Addresses.Allow) > 0 {
		all = append(all, within(g.Addresses.Allow))
		g.describe("addresses.allow", strings.Join(in.Allow, ", "))
	}
	if len(in.Deny) > 0 {
		all = append(all, not(widely.addresses(g.Addresses.Deny)))
		g.describe("addresses.deny", strings.Join(in.Deny, ", "))
	}
	g.demand("addresses", all...)
	return nil
}

func ranges(field string, in []string) (out []netip.Prefix, _ error) {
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

// addresses returns the condition that the client is within some ranges. An unknown client may be within any of them.
func (r reading) addresses(ranges []netip.Prefix) condition {
	if r == widely {
		ranges = append(slices.Clip(ranges), netip.PrefixFrom(oneform.UnknownClient, oneform.UnknownClient.BitLen()))
	}
	return within(ranges)
}

func within(ranges []netip.Prefix) *rbacv3.Principal {
	set := &rbacv3.Principal_Set{}
	for _, r := range ranges {
		set.Ids = append(set.Ids, &rbacv3.Principal{Identifier: &rbacv3.Principal_RemoteIp{RemoteIp: &corev3.CidrRange{
			AddressPrefix: r.Addr().String(), PrefixLen: wrapperspb.UInt32(uint32(r.Bits()))}}})
	}
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_OrIds{OrIds: set}}
}

// require returns a filter that answers 403 unless all conditions hold.
func require(name string, all []*rbacv3.Principal) *httprbacv3.RBAC {
	return &httprbacv3.RBAC{Rules: &rbacv3.RBAC{Policies: map[string]*rbacv3.Policy{name: {
		Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}},
		Principals: []*rbacv3.Principal{{
			Identifier: &rbacv3.Principal_AndIds{AndIds: &rbacv3.Principal_Set{Ids: all}}}},
	}}}}
}
