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
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/login"
)

// If a policy has several authentication methods, or lets some requests skip authentication, it first chooses one
// method for each request. Only the filter of that method runs. So at most one filter pauses the request, and all
// methods fit into one stage.

// authMethod is the name of a field of v1alpha1.Authentication, or authNone.
type authMethod string

const (
	authJWT     authMethod = "jwt"
	authOIDC    authMethod = "oidc"
	authBasic   authMethod = "basic"
	authAPIKey  authMethod = "apiKey"
	authForward authMethod = "forward"
	authNone    authMethod = "none"
)

// authSelector describes how a policy chooses the authentication method for a request.
type authSelector struct {
	// flag holds the method chosen for a request, prefixed with the index of the choice, as in "0-jwt".
	flag          requestFlag
	choices       map[string]condition // the condition for each flag value; nil if all requests use the same method
	currentMethod authMethod           // the method whose filters are being added
	// exempt holds the flag value of the requests that need no authentication, but have credentials for a method.
	exempt   map[authMethod]string
	mayPause bool // some method's filter may pause a request
}

func (w *authSelector) addChoice(to authMethod, when condition) (value string) {
	value = fmt.Sprint(len(w.choices), "-", to)
	w.choices[value] = when
	return value
}

// flagValues returns the values of the flag that stand for the given methods.
func (w *authSelector) flagValues(of ...authMethod) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(w.choices)), func(value string) bool {
		_, name, _ := strings.Cut(value, "-")
		return !slices.Contains(of, authMethod(name))
	})
}

// requireForMethods returns a condition that equals c for requests that use one of the given authentication methods,
// and is true for all other requests.
func (w *authSelector) requireForMethods(c condition, of ...authMethod) condition {
	if w.choices == nil {
		return c
	}
	return anyOf(c, not(w.flag.hasValue(w.flagValues(of...)...)))
}

// usesCurrentMethod returns the condition that a request uses the method whose filters are being added, or nil if all
// requests use that method.
func (w *authSelector) usesCurrentMethod() condition {
	if w.choices == nil {
		return nil
	}
	return w.flag.hasValue(w.flagValues(w.currentMethod)...)
}

// restrictToCurrentMethod makes the given ext_authz filters run only for requests that use the authentication method
// w.currentMethod. It does not change filters that already have a condition.
func (w *authSelector) restrictToCurrentMethod(filters []proto.Message) {
	for _, f := range filters {
		if ask, ok := f.(*authzv3.ExtAuthz); ok && ask.FilterEnabledMetadata == nil {
			ask.FilterEnabledMetadata = w.flag.matcher(w.flagValues(w.currentMethod)...)
		}
	}
	w.mayPause = true
}

// forAuthMethod wraps a compilation step so that g.auth.currentMethod is the given authentication method while the step
// runs. The step's filters then apply only to requests that use that method.
func forAuthMethod(w authMethod, add func(*AccessPolicyCompiler) error) func(*AccessPolicyCompiler) error {
	return func(g *AccessPolicyCompiler) error {
		g.auth.currentMethod = w
		defer func() { g.auth.currentMethod = "" }()
		if slices.Contains(authMethodsOf(g.Spec), w) {
			g.addFilters(g.markerFilters("authentication." + string(w))...)
		}
		return add(g)
	}
}

// authMethodsOf returns the authentication methods of a policy. The first method handles requests without credentials,
// and asks the client for them.
func authMethodsOf(spec *v1alpha1.AccessPolicySpec) []authMethod {
	a := valueOrZero(spec.Authentication)
	has := map[authMethod]bool{authOIDC: a.OIDC != nil, authForward: a.Forward != nil, authBasic: a.Basic != nil,
		authJWT: a.JWT != nil, authAPIKey: a.APIKey != nil}
	return slices.DeleteFunc([]authMethod{authOIDC, authForward, authBasic, authJWT, authAPIKey},
		func(w authMethod) bool { return !has[w] })
}

func checkAuthMethods(spec *v1alpha1.AccessPolicySpec) error {
	a, logins, either := valueOrZero(spec.Authentication), len(authMethodsOf(spec)), spec.Satisfy == v1alpha1.SatisfyAny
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
	case logins > 1 && valueOrZero(a.JWT).Optional:
		return errors.New("with jwt.optional, no client needs the other authentication method: remove one of the two")
	}
	return nil
}

// chooseAuthMethod adds the filter that chooses an authentication method for each request and stores it in a flag. It
// adds nothing if all requests use the same method.
func chooseAuthMethod(g *AccessPolicyCompiler) error {
	if err := checkAuthMethods(g.Spec); err != nil {
		return err
	}
	anonymous, err := skipAuthConditions(g)
	logins := authMethodsOf(g.Spec)
	if err != nil || len(anonymous) == 0 && len(logins) < 2 {
		return err
	}
	a, w := g.Spec.Authentication, &g.auth
	w.flag, w.choices = newFlag("way"), map[string]condition{}
	if a.OIDC != nil {
		w.flag = uniqueAuthFlag(g)
		callback, logout := oidcPaths(g, a.OIDC)
		w.addChoice(authOIDC, anyOf(pathMatches(exactMatcher(callback)), pathMatches(exactMatcher(logout))))
	}
	if len(anonymous) > 0 {
		addExemptChoices(g, anyOf(anonymous...))
		g.Anonymous = g.marshalCondition(anyOf(anonymous...))
	}
	// JWT comes first, so a request with several kinds of credentials is authenticated by its JWT. By default backends
	// receive the JWT and may trust it, so it must not pass unchecked.
	for _, to := range []authMethod{authJWT, authBasic, authAPIKey} {
		switch {
		case len(logins) < 2 || !slices.Contains(logins, to):
		case to == authJWT:
			w.addChoice(to, selectsJWTCondition(g))
		default:
			w.addChoice(to, hasCredentials(a, to))
		}
	}
	w.addChoice(logins[0], always())
	g.addFilters(g.flagSetterForUserConditions(w.flag, w.choices))
	if g.ReportOnly {
		return nil
	}
	denyUncheckedCredentials(g)
	return removeIdentityHeaders(g)
}

// addExemptChoices adds the choices for the requests that need no authentication. Clients send their credentials with
// these requests too, and backends must not get credentials that the policy does not forward.
func addExemptChoices(g *AccessPolicyCompiler, when condition) {
	a, w := g.Spec.Authentication, &g.auth
	w.exempt = map[authMethod]string{}
	hides := !g.ReportOnly && g.Allows(format.HiddenCredentials)
	if hides && a.Basic != nil && !a.Basic.ForwardCredentials {
		w.exempt[authBasic] = w.addChoice(authNone, allOf(hasCredentials(a, authBasic), when))
	}
	if hides && a.APIKey != nil && !a.APIKey.ForwardCredentials {
		w.exempt[authAPIKey] = w.addChoice(authNone, allOf(hasCredentials(a, authAPIKey), when))
	}
	w.addChoice(authNone, when)
}

// skipAuthConditions returns the conditions under which a request needs no authentication. Any one of them suffices.
func skipAuthConditions(g *AccessPolicyCompiler) (each []condition, _ error) {
	for i, in := range g.Spec.SkipAuthentication {
		if len(in.Claims) > 0 {
			return nil, fmt.Errorf("skipAuthentication[%d]: only authentication yields claims: remove the claims", i)
		}
		c, text, err := g.compileMatch(&in, narrowMatch)
		if err != nil {
			return nil, fmt.Errorf("skipAuthentication[%d]: %w", i, err)
		}
		each, g.Exceptions = append(each, c), append(g.Exceptions, g.newAccessRule(true, c, &in, text))
		g.describeSetting("skipAuthentication", text)
	}
	if a := g.Spec.Authentication; valueOrZero(valueOrZero(a).JWT).Optional {
		each = append(each, not(hasOptionalToken(g)))
		g.describeSetting("authentication.jwt.optional", "true")
	}
	if g.Spec.Satisfy == v1alpha1.SatisfyAny {
		var texts []string
		for _, to := range authMethodsOf(g.Spec) {
			texts = append(texts, string(to))
		}
		written := valueOrZero(g.Spec.Addresses).Allow
		if allowed, _ := parseAddressRanges("allow", written); len(allowed) > 0 { // addAddressRules reports the error
			each = append(each, clientInRanges(allowed))
		}
		g.describeSetting("satisfy", "any of "+strings.Join(append(texts, written...), ", "))
	}
	return each, nil
}

// removeIdentityHeaders adds a filter that removes the headers that any of the authentication methods sets. Only one
// method runs for a request, so a client could otherwise forge the headers of the other methods.
func removeIdentityHeaders(g *AccessPolicyCompiler) error {
	a := g.Spec.Authentication
	for _, h := range slices.Concat(valueOrZero(a.JWT).ClaimHeaders, valueOrZero(a.OIDC).ClaimHeaders) {
		if strings.EqualFold(h.Header, "authorization") {
			return errors.New("claimHeaders: a request that uses another authentication method could forge " +
				"Authorization: choose a header like X-User")
		}
	}
	removals := requestMutationFilter(removeHeader(login.ClaimsHeader))
	for _, name := range IdentityHeaders(g.Spec) {
		removals.Mutations.RequestMutations = append(removals.Mutations.RequestMutations, removeHeader(name))
	}
	g.addFilters(removals)
	return nil
}

// uniqueAuthFlag returns a flag for the chosen authentication method that only this version of the policy sets. The
// flag's name contains a 128-bit hash of the policy's namespace, name and spec, so nobody can craft another policy that
// sets the same flag.
func uniqueAuthFlag(g *AccessPolicyCompiler) requestFlag {
	spec := *g.Spec
	spec.TargetRefs = nil
	text, _ := json.Marshal(spec) // Marshal cannot fail, because the spec was decoded from JSON.
	sum := sha256.Sum256(append([]byte(g.namespacedPolicyName()), text...))
	return newFlag("way-" + hex.EncodeToString(sum[:16]))
}

// endAuthStage ends the stage that the authentication methods share.
//
// A policy with OIDC may target both a Gateway and one of its routes, and so run twice for one request. The stage is
// therefore skipped if the flag for the authentication method is already set. Otherwise the second run would remove the
// identity headers from the first run, and then find no credentials.
func endAuthStage(g *AccessPolicyCompiler) error {
	switch {
	case g.auth.mayPause && g.Spec.Authentication.OIDC != nil:
		chosen := g.auth.flag.matcher(slices.Sorted(maps.Keys(g.auth.choices))...)
		g.endStage(envoy.InSlotEither(chosen, idle(envoy.Case{}, g.Objects).Filters, g.pendingFilters))
	case g.auth.mayPause:
		g.addPausingFilters()
	}
	return nil
}
