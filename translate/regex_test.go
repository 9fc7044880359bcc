package translate

import (
	"fmt"
	"regexp/syntax"
	"strings"
	"testing"
)

// costly are the most expensive known expressions of about a kilobyte.
var costly = []string{
	strings.Repeat(`\pL{1000}`, 113), strings.Repeat(`(\pL|\pN){500}`, 73), strings.Repeat("a{1000}", 146),
	`(?i)` + strings.Repeat(`\PL{1000}`, 113),
	`(?i)[` + strings.Repeat("B-\U0001e942", 168) + `]`, `(?i)` + strings.Repeat(`[B-\x{1e942}]`, 78),
	strings.Repeat(`\pL`, 341), `[` + strings.Repeat(`\pL\PN`, 170) + `]`,
}

// TestProgramSizeBoundsTheProgram compares the estimate with the size of the actual program, for typical and for
// malicious expressions.
func TestProgramSizeBoundsTheProgram(t *testing.T) {
	for _, expr := range append(nasty, "/api/v[0-9]+/users/[^/]+", "(?i)^(gold|silver)$", "(a|b|cd?)*e+?", "x{3,}",
		"(ab){2,5}", `\d{4}-\d{2}`, "(?:)", "a{0}", `(\w+\s?){10}`) {
		parsed, err := syntax.Parse(latin1(expr), syntax.Perl)
		if err != nil || len(expr) > 100 {
			continue
		}
		prog, err := syntax.Compile(parsed.Simplify())
		if err != nil {
			t.Fatal(err)
		}
		size := -2 // without the two instructions that every program has
		for _, i := range prog.Inst {
			size += 1 + 2*len(i.Rune)
		}
		if got := programSize(parsed); got < size || got > 4*size+20 {
			t.Errorf("%q: %d, its program has %d", expr, got, size)
		}
	}
}

// TestRegexesCostNoMoreThanCounted: an expression is rejected before the step that it would make expensive, so the cost
// of an object is bounded.
func TestRegexesCostNoMoreThanCounted(t *testing.T) {
	budget := new(regexBudget)
	for n := range 10_000 {
		_ = budget.check(costly[n%len(costly)])
	}
	if budget.spent > maxRegexWork {
		t.Errorf("spent %d of %d", budget.spent, maxRegexWork)
	}
	for _, expr := range costly {
		if strings.Contains(expr, `\p`) || strings.Contains(expr, `\P`) || checkEscapes(expr) != nil {
			continue // Unicode tables, whose cost is counted, and expressions that are rejected before parsing
		}
		const angstrom = 0x212b // folds to \xe5, and is the largest character to which a byte can fold
		if parsed, err := syntax.Parse(latin1(expr), syntax.Perl); err == nil && widest(parsed) > angstrom {
			t.Errorf("%.20q has ranges up to %x, which take long to fold", expr, widest(parsed))
		}
	}
	var many strings.Builder
	for i := range 400 {
		fmt.Fprintf(&many, "{headers: [{name: x, type: RegularExpression, value: 'a%d%s'}]}, ", i,
			strings.Repeat("b", 990))
	}
	if got := problemsOf(t, "kind: HTTPRoute {matches: ["+many.String()+
		"{path: {value: /}}], backendRefs: [{name: web, port: 80}]}"); !strings.Contains(got, "too large in total") {
		t.Errorf("a route with 400 large expressions: %.200s", got)
	}
	many.Reset()
	for i := range 60 {
		fmt.Fprintf(&many, "{headers: [{name: x, type: RegularExpression, value: '%d[a-z]{900}'}]}, ", i)
	}
	if got := problemsOf(t, "kind: HTTPRoute {matches: ["+many.String()+
		"{path: {value: /}}], backendRefs: [{name: web, port: 80}]}"); !strings.Contains(got, "too large in total") {
		t.Errorf("a route with 60 short expressions that become large programs: %.200s", got)
	}
	many.Reset()
	for i := range 1000 {
		fmt.Fprintf(&many, "{headers: [{name: x, type: RegularExpression, value: '^(user|admin)-%d-[a-z0-9]+$'}]}, ", i)
	}
	if got := problemsOf(t, "kind: HTTPRoute {matches: ["+many.String()+
		"{path: {value: /}}], backendRefs: [{name: web, port: 80}]}"); got != "" {
		t.Errorf("a route with 1000 ordinary expressions: %.200s", got)
	}
}

// widest returns the largest character in the classes of an expression.
func widest(re *syntax.Regexp) rune {
	var out rune
	if re.Op == syntax.OpCharClass {
		out = re.Rune[len(re.Rune)-1]
	}
	for _, sub := range re.Sub {
		out = max(out, widest(sub))
	}
	return out
}

func TestInvalidExpressionOfAValueIsNotQuoted(t *testing.T) {
	err := new(regexBudget).checkValue("header x-token", "RegularExpression", "s3cr3t(")
	if err == nil || strings.Contains(err.Error(), "s3cr3t") || !strings.Contains(err.Error(), "x-token") {
		t.Errorf("the error is %v", err)
	}
}
