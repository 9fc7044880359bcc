package nginx

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// access is who may send requests to an Ingress, and how often.
type access struct {
	addresses Map
	logins    []Map // each is the authentication of one AccessPolicy
	limits    []Map
	anyWay    bool    // an allowed address or one login is enough
	exempt    string  // expression for the addresses without limits
	guards    []guard // once the policies are written
	noLogin   *access // the same for the paths of no-auth-locations, once one is met
}

// replaces reports whether a login sets the header of an edit. A filter would undo that, since it comes later.
func (a *access) replaces(e edit) bool {
	return slices.ContainsFunc(a.logins, func(login Map) bool {
		forward, _ := login["forward"].(Map)
		names, _ := forward["responseHeaders"].([]string)
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, e.name) })
	})
}

// guard names the AccessPolicies for the requests with a header.
type guard struct {
	header   Map // nil = all other requests
	policies []string
}

// restrictions returns the annotations that may keep requests out.
func (ing *ingress) restrictions() map[string]string {
	out := maps.Clone(ing.values)
	maps.DeleteFunc(out, func(key, _ string) bool {
		_, known := lookupAnnotation(key)
		return !known || !mayRestrict(key)
	})
	return out
}

// mayRestrict reports whether an annotation may keep requests out, as an unknown one of another controller may.
func mayRestrict(annotation string) bool {
	e, _ := lookupAnnotation(annotation)
	return e.fate == denies || strings.Contains(annotation, "auth") || strings.HasSuffix(annotation, "-source-range") ||
		strings.HasSuffix(annotation, "-snippet")
}

func sameRestrictions(a, b *ingress) bool { return maps.Equal(a.restrictions(), b.restrictions()) }

func (c *conversion) readAccess(ing *ingress) {
	a := &ing.access
	c.readAddresses(ing)
	basic, forward := readBasic(ing), c.readForward(ing)
	for _, login := range []Map{basic, forward} {
		if login != nil {
			a.logins = append(a.logins, login)
		}
	}
	if ing.text("satisfy") == "any" && (basic == nil || forward == nil) {
		ing.differs("satisfy", "`any` becomes satisfy: Any. A denied address cannot log in")
	}
	a.anyWay = ing.text("satisfy") == "any" && (len(a.logins) > 1 || a.logins != nil && a.addresses != nil)
	if a.anyWay {
		for _, other := range a.logins[1:] {
			maps.Copy(a.logins[0], other)
		}
		a.logins = a.logins[:1]
	}
	readLimits(ing)
}

// ranges parses a list of addresses and ranges.
func ranges(list string) (out []netip.Prefix, err error) {
	for _, item := range split(list) {
		prefix, err := netip.ParsePrefix(item)
		if address, notOne := netip.ParseAddr(item); notOne == nil {
			prefix, err = address.Prefix(address.BitLen())
		}
		if err != nil {
			return nil, fmt.Errorf("%q is no address or range. Correct it", item)
		}
		out = append(out, prefix.Masked())
	}
	out = distinct(out)
	if len(out) > 256 || len(out) == 0 && list != "" {
		return nil, fmt.Errorf("it has %d ranges, and a policy takes 1 to 256. Merge them", len(out))
	}
	return out, nil
}

func (c *conversion) readAddresses(ing *ingress) {
	allowKey := "whitelist-source-range"
	if ing.own("allowlist-source-range") {
		allowKey = "allowlist-source-range"
	}
	addresses := Map{}
	for _, list := range [][2]string{{"allow", allowKey}, {"deny", "denylist-source-range"}} {
		field, key := list[0], list[1]
		parsed, err := ranges(ing.text(key))
		switch {
		case err != nil:
			ing.deny(key, err.Error())
		case len(parsed) > 0 && c.controller.otherAddressHeader():
			ing.deny(key, onlyForwardedFor)
			fallthrough
		case len(parsed) > 0:
			addresses[field], ing.access.addresses = parsed, addresses
		}
		if len(parsed) > 0 && c.controller.own("block-cidrs") {
			c.controller.differs("block-cidrs", "it also applies to paths with ranges of their own, which nginx "+
				"exempts. As in nginx, CORS preflights are answered before it")
		}
		if len(parsed) > 0 && c.controller.mayMissClients() {
			from := ing.settings
			if !ing.own(key) {
				from = ing.inherited
			}
			from.differs(key, "Envoys may see the addresses of nodes, unless the EnvoyFleet of the GatewayClass has "+
				"externalTrafficPolicy: Local. Add the Service of ingress-nginx to the input")
		}
	}
}

var validRealm = regexp.MustCompile(`^[ !#-\[\]-~]{0,128}$`)

func readBasic(ing *ingress) Map {
	kind := ing.text("auth-type")
	if kind == "" {
		return nil
	}
	namespace, name := qualified(ing.text("auth-secret"), ing.namespace)
	realm := ing.text("auth-realm")
	switch {
	case kind != "basic":
		ing.deny("auth-type", "only basic authentication is supported. Give the users new passwords")
	case name == "":
		ing.deny("auth-type", "it needs auth-secret. Name a Secret")
	case namespace != ing.namespace:
		ing.deny("auth-secret", "a policy reads only Secrets of its own namespace. Copy the Secret")
	default:
		basic := Map{"secretRef": Map{"name": name, "key": "auth"}}
		if !validRealm.MatchString(realm) {
			ing.differs("auth-realm",
				`it is "Restricted", since a realm has at most 128 characters of ASCII, and no quote`)
		} else if realm != "" {
			basic["realm"] = realm
		}
		return Map{"basic": basic}
	}
	return nil
}

// readLimits converts each of nginx's rates to two limits, since a bucket holds exactly the requests of its period: one
// for the burst, and one with the next longer period for the rate.
func readLimits(ing *ingress) {
	a := &ing.access
	limit := func(requests int, per string) {
		a.limits = append(a.limits, Map{"requests": min(requests, 10_000_000), "per": per,
			"by": Map{"type": "Address"}})
	}
	for _, rate := range [][3]string{{"limit-rps", "Second", "Minute"}, {"limit-rpm", "Minute", "Hour"}} {
		if n := ing.number(rate[0], 0); n > 0 {
			burst := cmp.Or(ing.number("limit-burst-multiplier", 5), 5)
			limit(n*burst, rate[1])
			if burst > 1 {
				limit(n*60, rate[2])
			}
		}
	}
	if len(a.limits) == 0 {
		return
	}
	key := "limit-whitelist"
	if ing.own("limit-allowlist") {
		key = "limit-allowlist"
	}
	switch exempt, err := ranges(ing.text(key)); {
	case err != nil:
		ing.lose(key, err.Error())
	case len(exempt) > 0 && addressPattern(exempt) == "":
		ing.lose(key, "only some dozen IPv4 ranges can be exempt. Raise the limits")
	default:
		a.exempt = addressPattern(exempt)
	}
}

// addressPattern returns an expression for an X-Forwarded-For that is one address of the IPv4 ranges, or "" if there is
// none that is short enough. Envoy has replaced the header of a client that it does not trust by then.
func addressPattern(all []netip.Prefix) string {
	var branches []string
	for _, prefix := range all {
		if !prefix.Addr().Is4() {
			continue
		}
		var octets []string
		for i, octet := range prefix.Addr().As4() {
			octets = append(octets, octetPattern(int(octet), 1<<min(8, max(0, 8*(i+1)-prefix.Bits()))))
		}
		branches = append(branches, strings.Join(octets, `\.`))
	}
	if pattern := strings.Join(branches, "|"); len(pattern) <= 1024 {
		return pattern
	}
	return ""
}

// octetPattern returns an expression for count numbers from first on.
func octetPattern(first, count int) string {
	switch count {
	case 1:
		return strconv.Itoa(first)
	case 256:
		return `\d+`
	}
	var tens []string
	for n, last := first, first+count-1; n <= last; n += 10 - n%10 {
		tens = append(tens, fmt.Sprintf("%s[%d-%d]", strings.TrimPrefix(strconv.Itoa(n/10), "0"), n%10,
			min(last, n-n%10+9)%10))
	}
	return "(" + strings.Join(tens, "|") + ")"
}

// accessTo returns the access to a path. ingress-nginx asks for no login on the paths of no-auth-locations.
func (ing *ingress) accessTo(path string) *access {
	a := &ing.access
	exempt := ing.inherited.exemptPaths("no-auth-locations")
	if len(a.logins) == 0 || !slices.ContainsFunc(exempt, func(p string) bool { return strings.HasPrefix(path, p) }) {
		return a
	}
	if a.noLogin == nil {
		a.noLogin = &access{addresses: a.addresses, limits: a.limits, exempt: a.exempt}
	}
	return a.noLogin
}

// guards writes the AccessPolicies of an Ingress when a rule first needs them. Rules name them, so that a route answers
// 500 while its policy is missing.
func (c *conversion) guards(l *location) []guard {
	ing := l.ingress
	a := ing.accessTo(l.written)
	if a.guards != nil {
		return a.guards
	}
	whole := Map{}
	if a.addresses != nil {
		whole["addresses"] = a.addresses
	}
	if a.anyWay {
		whole["satisfy"] = "Any"
	}
	var checks []string
	for i, login := range a.logins {
		if i == 0 {
			whole["authentication"] = login
		} else {
			checks = append(checks, c.policy(ing, "login", Map{"authentication": login}))
		}
	}
	if a.limits != nil && a.exempt == "" {
		whole["rateLimits"] = a.limits
	}
	if len(whole) > 0 {
		checks = slices.Insert(checks, 0, c.policy(ing, "", whole))
	}
	var rest []string
	if ing.denyName != "" {
		rest = []string{ing.denyName}
	}
	a.guards = []guard{{nil, slices.Concat(rest, checks)}}
	if a.exempt != "" {
		limits := []string{c.policy(ing, "limits", Map{"rateLimits": a.limits})}
		a.guards = []guard{{headerLike("X-Forwarded-For", a.exempt), a.guards[0].policies},
			{nil, slices.Concat(rest, limits, checks)}}
	}
	return a.guards
}

func (c *conversion) policy(ing *ingress, suffix string, spec Map) string {
	name := c.name("AccessPolicy", ing.namespace, ing.name, suffix)
	ing.add(convert.New(convert.Fleetgate, "AccessPolicy", ing.namespace, name, spec))
	return name
}
