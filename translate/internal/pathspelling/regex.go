// SPDX-License-Identifier: Apache-2.0

package pathspelling

import (
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// class is a set of characters. Envoy refuses a path with any character outside ASCII.
type class [unicode.MaxASCII + 1]bool

func classOf(ranges ...rune) (c class) {
	for pair := range slices.Chunk(ranges, 2) {
		for r := pair[0]; r <= min(pair[1], unicode.MaxASCII); r++ {
			c[r] = true
		}
	}
	return c
}

func (c class) String() string {
	out := ""
	for first := 0; first < len(c); first++ {
		if !c[first] {
			continue
		}
		last := first
		for last+1 < len(c) && c[last+1] {
			last++
		}
		out, first = out+fmt.Sprintf(`\x%02x-\x%02x`, first, last), last
	}
	if out == "" {
		return `\xff`
	}
	return "[" + out + "]"
}

// A rewriting turns a regular expression into another of the same shape, by replacing the parts that consume text.
type rewriting struct {
	literal func(text string) string
	class   func(class) string
	end     string // may follow the text that the expression matches
}

func (w rewriting) apply(re *syntax.Regexp) string { return "(?:" + w.rewrite(re) + ")" + w.end }

func (w rewriting) rewrite(re *syntax.Regexp) string {
	var subs []string
	for _, sub := range re.Sub {
		subs = append(subs, "(?:"+w.rewrite(sub)+")")
	}
	switch re.Op {
	case syntax.OpLiteral:
		text := make([]byte, len(re.Rune))
		for i, r := range re.Rune {
			text[i] = byte(min(r, 0xff))
		}
		if re.Flags&syntax.FoldCase != 0 {
			return "(?i:" + w.literal(string(text)) + ")"
		}
		return w.literal(string(text))
	case syntax.OpCharClass:
		return w.class(classOf(re.Rune...))
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return w.class(classOf(0, unicode.MaxASCII))
	case syntax.OpEndText, syntax.OpEndLine:
		return w.end + "$"
	case syntax.OpConcat, syntax.OpCapture:
		return strings.Join(subs, "")
	case syntax.OpAlternate:
		return strings.Join(subs, "|")
	case syntax.OpStar:
		return subs[0] + "*"
	case syntax.OpPlus:
		return subs[0] + "+"
	case syntax.OpQuest:
		return subs[0] + "?"
	case syntax.OpRepeat:
		return subs[0] + strings.Replace(fmt.Sprintf("{%d,%d}", re.Min, re.Max), "-1", "", 1)
	}
	return re.String() // It consumes nothing, and has no parts.
}

// respelled returns an expression for all spellings of the paths that re matches.
func respelled(re *syntax.Regexp) string {
	ofClass := func(c class) string {
		each := []string{c.String()}
		if c['/'] && !c[';'] {
			each = append(each, ignoredExpr+separatorExpr)
		}
		for char, has := range c {
			if has && !c['%'] && isReserved(byte(char)) {
				each = append(each, fmt.Sprintf("%%%02x", char))
			}
		}
		return strings.Join(each, "|")
	}
	return "(?i)" + rewriting{textExpr, ofClass, ignoredExpr}.apply(re)
}

// undisguised returns an expression for the targets, with their queries, whose paths re also matches without their
// parameters and with their slashes unescaped. It returns "" if re cannot mistake a parameter or an escaped slash for a
// part of a segment.
func undisguised(re *syntax.Regexp) string {
	const parameters, otherEscape = `(?:;[^/?]*)?`, `%[^25;?]|%2[^Ff;?]|%5[^Cc;?]`
	misreads := false
	ofLiteral := func(text string) string {
		var b strings.Builder
		for _, c := range []byte(text) {
			if c == '/' {
				b.WriteString(parameters)
			}
			b.WriteString(byteExpr(c))
		}
		return b.String()
	}
	ofClass := func(c class) string {
		more := ""
		misreads = misreads || c[';'] || c['%'] && !c['/']
		if c['/'] {
			more = "|" + parameters + "/"
		} else if c['%'] {
			more, c['%'] = "|"+otherEscape, false
		}
		c[';'], c['?'] = false, false
		return c.String() + more
	}
	expr := rewriting{ofLiteral, ofClass, parameters + `(?:\?\C*)?`}.apply(re)
	if !misreads {
		return ""
	}
	return expr
}
