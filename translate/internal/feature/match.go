package feature

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
)

// A reading says what a match does with a request that backends may understand in several ways. Either way, the doubt
// counts against the request.
type reading bool

const (
	// narrowly is for matches that admit: they take only the plain spelling.
	narrowly reading = false
	// widely is for matches that refuse or limit: they take all that a backend may understand as that request.
	widely reading = true
)

// match returns the condition for the requests that a match selects, and its description. nil selects all.
func (g *Guard) match(in *v1alpha1.RequestMatch, r reading) (condition, string, error) {
	if in == nil {
		return always(), frozen.AllRequests, nil
	}
	paths, badPath := r.paths(in.Paths)
	headers, badHeader := r.headers(in.Headers)
	addresses, badAddress := ranges("addresses", in.Addresses)
	claims, badClaim := g.claimConditions(in.Claims, r)
	for _, err := range []error{badPath, badHeader, badAddress, badClaim} {
		if err != nil {
			return nil, "", err
		}
	}
	all := slices.Concat(r.methods(in.Methods), paths, headers, claims)
	if len(addresses) > 0 {
		all = append(all, r.addresses(addresses))
	}
	if len(all) == 0 {
		return nil, "", errors.New("the match is empty: give it a condition")
	}
	return allOf(all...), describeMatch(in), nil
}

func (r reading) methods(names []string) []condition {
	if len(names) == 0 {
		return nil
	}
	if r == widely && slices.Contains(names, "GET") { // most servers answer HEAD with the same handler
		names = append(slices.Clip(names), "HEAD")
	}
	var each []condition
	for _, name := range names {
		m := exactly(name)
		m.IgnoreCase = r == widely
		each = append(each, headerIs(":method", m))
	}
	return []condition{oneOf(each...)}
}

func (r reading) headers(in []v1alpha1.HeaderMatch) (all []condition, _ error) {
	for i, h := range in {
		name := strings.ToLower(h.Name)
		if !limitedHeader.MatchString(name) || name == "host" {
			return nil, fmt.Errorf("headers[%d]: %q cannot be matched: name another header, or select hosts with "+
				"the policy's targets", i, h.Name)
		}
		switch {
		case len(h.Contains) == 0:
			all = append(all, r.header(name, h.AnyOf))
		case len(h.AnyOf) > 0:
			return nil, fmt.Errorf("headers[%d]: it has both anyOf and contains: remove one", i)
		case slices.Contains(h.Contains, ""):
			return nil, fmt.Errorf("headers[%d]: contains has an empty text: remove it", i)
		default:
			all = append(all, r.headerContains(name, h.Contains))
		}
	}
	return all, nil
}

// headerContains uses expressions, which read a header once for many texts. Envoy's own matcher reads it for each text,
// and slowly if it ignores case.
func (r reading) headerContains(name string, texts []string) condition {
	before := containsPrefix
	if r == widely {
		before += "(?i)"
	}
	return headerHas(name, before, texts, `\C*`)
}

// containsPrefix begins only the expressions of headerContains.
const containsPrefix = `(?:)\C*`

func (r reading) header(name string, values []string) condition {
	if len(values) == 0 {
		return hasHeader(name)
	}
	if r == widely { // Repeated headers are equal to a list with commas, of which a backend may read any element.
		return headerHas(name, `(?i)(?:\C*,)?[ \t]*`, values, `[ \t]*(?:,\C*)?`)
	}
	var each []condition
	for _, v := range values {
		each = append(each, headerIs(name, exactly(v)))
	}
	return oneOf(each...)
}

// headerHas holds if a header has one of some texts between two expressions. An expression ends once it has a KiB of
// texts, so that RE2 can keep its automaton.
func headerHas(name, before string, texts []string, after string) condition {
	var each []condition
	var quoted []string
	size := 0
	for i, text := range texts {
		quoted, size = append(quoted, regexp.QuoteMeta(text)), size+len(text)
		if size >= 1024 || i == len(texts)-1 {
			each = append(each, headerIs(name, like(before+"(?:"+strings.Join(quoted, "|")+")"+after)))
			quoted, size = nil, 0
		}
	}
	return oneOf(each...)
}

func hasHeader(name string) condition {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_Header{Header: &routev3.HeaderMatcher{Name: name,
		HeaderMatchSpecifier: &routev3.HeaderMatcher_PresentMatch{PresentMatch: true}}}}
}

func headerIs(name string, value *matcherv3.StringMatcher) condition {
	return &rbacv3.Principal{Identifier: &rbacv3.Principal_Header{Header: &routev3.HeaderMatcher{Name: name,
		HeaderMatchSpecifier: &routev3.HeaderMatcher_StringMatch{StringMatch: value}}}}
}

func exactly(text string) *matcherv3.StringMatcher {
	return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_Exact{Exact: text}}
}

// like matches the whole text by an expression of RE2. Write \C* for any text: a dot stops at bytes that are no UTF-8.
func like(expr string) *matcherv3.StringMatcher {
	return &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{
		SafeRegex: &matcherv3.RegexMatcher{Regex: expr}}}
}

func describeMatch(in *v1alpha1.RequestMatch) string {
	var parts, paths []string
	add := func(what string, values []string) {
		parts = append(parts, strings.TrimSpace(what+" "+strings.Join(values, "|")))
	}
	for _, p := range in.Paths {
		paths = append(paths, describePath(p))
	}
	add("", in.Methods)
	add("", paths)
	for _, h := range in.Headers {
		if len(h.Contains) > 0 {
			add(frozen.WithHeader+h.Name+frozen.Containing, h.Contains)
		} else {
			add(frozen.WithHeader+h.Name, h.AnyOf)
		}
	}
	for _, c := range in.Claims {
		add(frozen.WithClaim+c.Name, c.AnyOf)
	}
	if len(in.Addresses) > 0 {
		add(frozen.FromAddresses, in.Addresses)
	}
	return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), " ")
}
