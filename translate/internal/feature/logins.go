package feature

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/login"
)

// If a policy has several logins, or lets some requests go without one, it first chooses one way for each request. Only
// the filter of that way runs. So at most one filter pauses the request, and all ways fit into one stage.

// way is a field of Authentication, or noLogin.
type way string

const (
	byJWT     way = "jwt"
	byOIDC    way = "oidc"
	byBasic   way = "basic"
	byAPIKey  way = "apiKey"
	byForward way = "forward"
	noLogin   way = "none"
)

// ways is how a policy chooses the way of a request.
type ways struct {
	flag    flag                 // has the way of a request, after a number that orders the choices
	choices map[string]condition // by the value of flag; nil = all requests take the only login
	adding  way                  // the one whose filters are being added
	pauses  bool                 // one of them may pause a request
}

func (w *ways) add(to way, when condition) { w.choices[fmt.Sprint(len(w.choices), "-", to)] = when }

// values returns the values of the flag that stand for some ways.
func (w *ways) values(of ...way) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.choices)), func(value string) bool {
		_, name, _ := strings.Cut(value, "-")
		return !slices.Contains(of, way(name))
	})
}

// only returns a condition that binds only the requests that take one of some ways.
func (w *ways) only(c condition, of ...way) condition {
	if w.choices == nil {
		return c
	}
	return oneOf(c, not(w.flag.is(w.values(of...)...)))
}

// taken returns the condition that a request takes the way whose filters are being added, nil = all do.
func (w *ways) taken() condition {
	if w.choices == nil {
		return nil
	}
	return w.flag.is(w.values(w.adding)...)
}

// gate switches the questions among some filters off for the requests of other ways, unless they have a condition.
func (w *ways) gate(filters []proto.Message) {
	for _, f := range filters {
		if ask, ok := f.(*authzv3.ExtAuthz); ok && ask.FilterEnabledMetadata == nil {
			ask.FilterEnabledMetadata = w.flag.matcher(w.values(w.adding)...)
		}
	}
	w.pauses = true
}

// asWay returns a check that adds the filters of one way.
func asWay(w way, add func(*Guard) error) func(*Guard) error {
	return func(g *Guard) error {
		g.ways.adding = w
		defer func() { g.ways.adding = "" }()
		return add(g)
	}
}

// loginsOf returns the logins of a policy. The first is the one that asks a client without credentials for some.
func loginsOf(spec *v1alpha1.AccessPolicySpec) []way {
	a := valueOf(spec.Authentication)
	has := map[way]bool{byOIDC: a.OIDC != nil, byForward: a.Forward != nil, byBasic: a.Basic != nil,
		byJWT: a.JWT != nil, byAPIKey: a.APIKey != nil}
	return slices.DeleteFunc([]way{byOIDC, byForward, byBasic, byJWT, byAPIKey}, func(w way) bool { return !has[w] })
}

func checkLogins(spec *v1alpha1.AccessPolicySpec) error {
	a, logins, either := valueOf(spec.Authentication), len(loginsOf(spec)), spec.Satisfy == v1alpha1.SatisfyAny
	switch {
	case !either && spec.Satisfy != "" && spec.Satisfy != v1alpha1.SatisfyAll:
		return fmt.Errorf("satisfy is %q: write All or Any", spec.Satisfy)
	case logins == 0 && (either || len(spec.SkipAuthentication) > 0):
		return errors.New("satisfy: Any and skipAuthentication need an authentication method: add one")
	case logins > 1 && !either:
		return errors.New("it has several authentication methods: set satisfy: Any, or give each method a policy of " +
			"its own")
	case a.OIDC != nil && a.Forward != nil:
		return errors.New("oidc and forward would both take the requests without credentials: keep one")
	case logins > 1 && valueOf(a.JWT).Optional:
		return errors.New("with jwt.optional, no client needs the other authentication method: remove one of the two")
	}
	return nil
}

// chooseWay sets the flag of the ways, unless all requests take the same login.
func chooseWay(g *Guard) error {
	if err := checkLogins(g.Spec); err != nil {
		return err
	}
	anonymous, err := withoutLogin(g)
	logins := loginsOf(g.Spec)
	if err != nil || len(anonymous) == 0 && len(logins) < 2 {
		return err
	}
	a, w := g.Spec.Authentication, &g.ways
	w.flag, w.choices = newFlag("way"), map[string]condition{}
	if a.OIDC != nil {
		w.flag = ownWayFlag(g)
		callback, logout := loginPaths(g, a.OIDC)
		w.add(byOIDC, oneOf(pathIs(exactly(callback)), pathIs(exactly(logout))))
	}
	if len(anonymous) > 0 {
		w.add(noLogin, oneOf(anonymous...))
		g.Anonymous = g.encode(oneOf(anonymous...))
	}
	// A token comes first, because backends get it by default, and may trust it.
	for _, to := range []way{byJWT, byBasic, byAPIKey} {
		switch {
		case len(logins) < 2 || !slices.Contains(logins, to):
		case to == byJWT:
			w.add(to, choosesToken(g))
		default:
			w.add(to, presents(a, to))
		}
	}
	w.add(logins[0], always())
	g.run(g.choose(w.flag, w.choices))
	if g.Reports {
		return nil
	}
	refuseUnchecked(g)
	return removeIdentity(g)
}

// withoutLogin returns the conditions on which a request needs no login.
func withoutLogin(g *Guard) (each []condition, _ error) {
	for i, in := range g.Spec.SkipAuthentication {
		if len(in.Claims) > 0 {
			return nil, fmt.Errorf("skipAuthentication[%d]: only authentication yields claims: remove the claims", i)
		}
		c, text, err := g.match(&in, narrowly)
		if err != nil {
			return nil, fmt.Errorf("skipAuthentication[%d]: %w", i, err)
		}
		each, g.Exceptions = append(each, c), append(g.Exceptions, g.selector(true, c, &in, text))
		g.describe("skipAuthentication", text)
	}
	if a := g.Spec.Authentication; valueOf(valueOf(a).JWT).Optional {
		each = append(each, not(presents(a, byJWT)))
		g.describe("authentication.jwt.optional", "true")
	}
	if g.Spec.Satisfy == v1alpha1.SatisfyAny {
		var texts []string
		for _, to := range loginsOf(g.Spec) {
			texts = append(texts, string(to))
		}
		written := valueOf(g.Spec.Addresses).Allow
		if allowed, _ := ranges("allow", written); len(allowed) > 0 { // addAddresses reports the error
			each = append(each, within(allowed))
		}
		g.describe("satisfy", "any of "+strings.Join(append(texts, written...), ", "))
	}
	return each, nil
}

// removeIdentity removes the headers that any of the logins sets, since those that do not run cannot replace them.
func removeIdentity(g *Guard) error {
	a := g.Spec.Authentication
	for _, h := range slices.Concat(valueOf(a.JWT).ClaimHeaders, valueOf(a.OIDC).ClaimHeaders) {
		if strings.EqualFold(h.Header, "authorization") {
			return errors.New("claimHeaders: a request that uses another authentication method could forge " +
				"Authorization: choose a header like X-User")
		}
	}
	removals := mutate(removal(login.ClaimsHeader))
	for _, name := range IdentityHeaders(g.Spec) {
		removals.Mutations.RequestMutations = append(removals.Mutations.RequestMutations, removal(name))
	}
	g.run(removals)
	return nil
}

// ownWayFlag returns a flag that only this version of the policy sets. Its name has 128 bits, so that no other policy
// can be made to set it.
func ownWayFlag(g *Guard) flag {
	spec := *g.Spec
	spec.TargetRefs = nil
	text, _ := json.Marshal(spec) // it was decoded from JSON
	sum := sha256.Sum256(append([]byte(g.payloadKey()), text...))
	return newFlag("way-" + hex.EncodeToString(sum[:16]))
}

// endLogins ends the stage that the ways share. A policy with oidc may target both a Gateway and its route. A request
// that has its way then skips the stage, which would remove the headers of the login and find no credentials.
func endLogins(g *Guard) error {
	switch {
	case g.ways.pauses && g.Spec.Authentication.OIDC != nil:
		chosen := g.ways.flag.matcher(slices.Sorted(maps.Keys(g.ways.choices))...)
		g.endStage(envoy.InSlotUnless(chosen, g.pending...))
	case g.ways.pauses:
		g.await()
	}
	return nil
}
