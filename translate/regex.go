package translate

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"strconv"
	"strings"
)

// Limits for regular expressions. RE2 matches in linear time, but a short expression can compile to a large program,
// and even parsing can take long. The cost of each step is therefore estimated before the step runs.
const (
	maxRegexLength  = 1024
	maxRegexProgram = 8192    // weighted instructions; our proxies' bootstrap allows RE2 programs of 32,768
	maxRegexWork    = 1 << 18 // for all expressions of a route: about 50 ms here, and 10 MiB in each proxy
	classWork       = 200     // for a Unicode class, whose table the parser copies, in addition to its length
)

// regexBudget adds up the cost of the regular expressions of one route, or of the policies of one Gateway or
// ListenerSet.
type regexBudget struct{ spent int }

// check returns an error if an expression is invalid or too expensive for Envoy.
func (b *regexBudget) check(expr string) error {
	return b.checkAs("regular expression "+strconv.Quote(expr), expr)
}

// checkSecret is like check, for the value of a header or a query parameter. That may be a token, and more people can
// read a status than a route's spec, so the error does not quote it.
func (b *regexBudget) checkSecret(expr string) error { return b.checkAs("regular expression", expr) }

func (b *regexBudget) checkAs(name, expr string) error {
	if len(expr) > maxRegexLength {
		return fmt.Errorf("regular expression has %d bytes, the limit is %d: shorten it", len(expr), maxRegexLength)
	}
	if err := checkEscapes(expr); err != nil {
		return err
	}
	if err := b.spend(len(expr) + classWork*(strings.Count(expr, `\p`)+strings.Count(expr, `\P`))); err != nil {
		return err
	}
	parsed, err := syntax.Parse(latin1(expr), syntax.Perl)
	if bad, ok := errors.AsType[*syntax.Error](err); ok {
		return fmt.Errorf("%s: %s: correct it", name, bad.Code)
	}
	size := programSize(parsed)
	if size > maxRegexProgram {
		return fmt.Errorf("regular expression compiles to a program of size %d, the limit is %d: use fewer "+
			"repetitions and smaller classes", size, maxRegexProgram)
	}
	return b.spend(size)
}

func (b *regexBudget) spend(work int) error {
	if b.spent+work > maxRegexWork {
		return errors.New("the regular expressions of this route are too large in total: shorten them, use Exact " +
			"matches, or split the route")
	}
	b.spent += work
	return nil
}

// latin1 converts each byte to a character, because Envoy configures RE2 to read expressions as Latin-1. This also
// keeps ranges small: Go folds the case of a range character by character, which takes milliseconds for a range that
// spans Unicode.
func latin1(expr string) string {
	out := make([]rune, len(expr))
	for i := range len(expr) {
		out[i] = rune(expr[i])
	}
	return string(out)
}

// programSize returns an upper bound for the size of the program that RE2 compiles from an expression. RE2 works on
// bytes, and needs up to four instructions for each range of a class.
func programSize(re *syntax.Regexp) int {
	size := 2
	switch re.Op {
	case syntax.OpLiteral:
		return 3 * len(re.Rune)
	case syntax.OpCharClass:
		return 1 + 2*len(re.Rune)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return 9
	}
	for _, sub := range re.Sub {
		size += 1 + programSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		return size * max(re.Min, re.Max, 1)
	}
	return size
}

// unicodeClasses are the \p{...} names that Envoy's RE2 has supported for a long time. Go supports more: newer scripts,
// aliases and other spellings.
var unicodeClasses = func() map[string]bool {
	known := map[string]bool{}
	for _, name := range strings.Fields("Any " +
		"L Ll Lm Lo Lt Lu M Mc Me Mn N Nd Nl No P Pc Pd Pe Pf Pi Po Ps S Sc Sk Sm So Z Zl Zp Zs " +
		"C Cc Cf Co Cs Arabic Armenian Bengali Common Cyrillic Devanagari Georgian Greek Han Hangul Hebrew Hiragana " +
		"Katakana Latin Thai") {
		known[name] = true
	}
	return known
}()

// checkEscapes rejects escapes that Go accepts and Envoy's RE2 does not. Envoy reads expressions and values as bytes
// (Latin-1), so an escape cannot stand for a character above \xff.
func checkEscapes(expr string) error {
	for i := 0; i+1 < len(expr); i++ {
		if expr[i] != '\\' {
			continue
		}
		i++
		braced := ""
		if rest := expr[i+1:]; strings.HasPrefix(rest, "{") {
			braced, _, _ = strings.Cut(rest[1:], "}")
		}
		switch expr[i] {
		case 'x':
			if n, err := strconv.ParseUint(braced, 16, 32); err == nil && n > 0xff {
				return fmt.Errorf(`\x{%s} is above \x{ff}: write the character itself`, braced)
			}
		case 'p', 'P':
			if name := strings.TrimPrefix(braced, "^"); name != "" && !unicodeClasses[name] {
				return fmt.Errorf(`\p{%s} is not a class that Envoy supports: use another, such as \p{L} or \p{Latin}`,
					braced)
			}
		}
	}
	return nil
}
