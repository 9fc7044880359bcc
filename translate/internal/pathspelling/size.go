// SPDX-License-Identifier: Apache-2.0

package pathspelling

import (
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
)

// The spellings of an expression need a larger automaton than the expression does. To build that automaton would take
// some 30 ms for an ordinary expression, so its size is judged from the syntax.

// maxLength keeps the spellings within the program size that Envoy accepts. maxChoices bounds their automaton.
const maxLength, maxChoices = 1280, 16

// slashLength is the length of a slash or a "$", each of which becomes a copy of ignoredExpr.
const slashLength = 4

// size describes an expression whose counted repetitions are written out.
type size struct {
	length  int // the number of characters and classes; see slashLength
	choices int // the largest number of classes and alternations that one match passes
}

func (s size) isAffordable() bool { return s.length <= maxLength && s.choices <= maxChoices }

func sizeOf(re *syntax.Regexp) (out size) {
	for _, sub := range re.Sub {
		s := sizeOf(sub)
		out.length += s.length
		if re.Op == syntax.OpAlternate {
			out.choices = max(out.choices, 1+s.choices)
		} else {
			out.choices += s.choices
		}
	}
	switch re.Op {
	case syntax.OpLiteral:
		return size{length: len(re.Rune) + (slashLength-1)*strings.Count(string(re.Rune), "/")}
	case syntax.OpEndText, syntax.OpEndLine:
		return size{length: slashLength}
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return size{1, 1}
	case syntax.OpRepeat:
		n := max(re.Min, re.Max, 1)
		if endsAtSeparator(re.Sub[0]) { // Its count begins anew in each segment.
			return size{n, 1}
		}
		return size{n * out.length, n * out.choices}
	}
	return out
}

// endsAtSeparator reports whether an expression is a class that matches no slash, escaped or not.
func endsAtSeparator(re *syntax.Regexp) bool {
	if re.Op != syntax.OpCharClass {
		return false
	}
	c := classOf(re.Rune...)
	return !c['/'] && !c['%']
}

var anything = &syntax.Regexp{Op: syntax.OpStar, Sub: []*syntax.Regexp{{Op: syntax.OpAnyChar}}}

// widened returns an affordable expression that matches at least what re matches. Repetitions lose their counts. If
// that is not enough, ".*" replaces the end. It changes re.
func widened(re *syntax.Regexp) *syntax.Regexp {
	removeCounts(re)
	if sizeOf(re).isAffordable() {
		return re
	}
	parts := []*syntax.Regexp{re}
	if re.Op == syntax.OpConcat {
		parts = re.Sub
	}
	head := &syntax.Regexp{Op: syntax.OpConcat}
	for _, part := range parts {
		const longest = maxLength / slashLength
		isCut := part.Op == syntax.OpLiteral && len(part.Rune) > longest
		if isCut {
			part.Rune = part.Rune[:longest]
		}
		longer := &syntax.Regexp{Op: syntax.OpConcat, Sub: append(slices.Clip(head.Sub), part)}
		if !sizeOf(longer).isAffordable() {
			break
		}
		head = longer
		if isCut {
			break
		}
	}
	head.Sub = append(head.Sub, anything)
	return head
}

func removeCounts(re *syntax.Regexp) {
	for _, sub := range re.Sub {
		removeCounts(sub)
	}
	if re.Op == syntax.OpRepeat && re.Min == 0 {
		re.Op = syntax.OpStar
	} else if re.Op == syntax.OpRepeat {
		re.Op = syntax.OpPlus
	}
}

// hasCapitals reports whether an expression asks for a capital, so that a path in small letters is another spelling.
func hasCapitals(re *syntax.Regexp) bool {
	if re.Op == syntax.OpCharClass {
		c := classOf(re.Rune...)
		for capital := 'A'; capital <= 'Z'; capital++ {
			if c[capital] && !c[unicode.ToLower(capital)] {
				return true
			}
		}
	}
	return re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase == 0 && slices.ContainsFunc(re.Rune, unicode.IsUpper) ||
		slices.ContainsFunc(re.Sub, hasCapitals)
}
