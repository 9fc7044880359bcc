// Package scan estimates the worst-case cost of a regular expression in Envoy for one request.
//
// RE2 takes time proportional to the input, but the constant factor varies a thousandfold. If the expression's
// automaton is small, each byte takes one step. Otherwise, as for .*a.{600}, each byte takes one slow step for every
// position in the expression that may be active. The size of an expression does not show which case applies, so this
// package builds the automaton.
package scan

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// FullScanCost is the cost of scanning a request line and headers of the largest allowed size once, at one step per
	// byte.
	FullScanCost = 96 << 10
	// slowStepCost is the cost, in automaton steps, of testing one input byte against one position in the expression
	// when RE2 runs without an automaton.
	slowStepCost = 8
	// maxAutomatonSize is the size in bytes up to which an automaton counts as small. RE2's cache holds more than twice
	// as much.
	maxAutomatonSize = 1 << 20
	// maxEffort limits the work that one Meter spends on building automata. Work is counted roughly in instructions
	// visited, and this limit amounts to about 30 ms.
	maxEffort = 2_000_000
)

// A Meter estimates the cost of the regular expressions of one Kubernetes object. Once its work exceeds maxEffort, it
// assumes the worst case for all further expressions. The zero value is ready for use.
type Meter struct{ effort int }

// MatchCost returns the worst-case number of steps to match a whole text. It also returns the expression's literal
// prefix in lower case: a text without that prefix takes only a few steps.
func (m *Meter) MatchCost(expr string) (steps int, prefix string) {
	re, prog := compile(expr)
	if prog == nil {
		return FullScanCost, ""
	}
	prefix, _ = literalPrefix(re)
	width, small := m.buildAutomaton(prog)
	if small {
		return maxInputLength(re), prefix
	}
	width = max(width-utf8.RuneCountInString(prefix), 1) // The positions of the prefix are active only once.
	return maxInputLength(re) * width * slowStepCost, prefix
}

// RewriteCost returns the worst-case number of steps to find an expression's capture groups, for which RE2 cannot use
// an automaton.
func (m *Meter) RewriteCost(expr string) (steps int) {
	re, prog := compile(expr)
	if prog == nil {
		return FullScanCost
	}
	width, _ := m.buildAutomaton(prog)
	return maxInputLength(re) * width * slowStepCost
}

// Parse parses an expression as Latin-1, as Envoy does. It returns nil if the expression is invalid.
func Parse(expr string) *syntax.Regexp {
	var runes []rune
	for _, b := range []byte(expr) {
		runes = append(runes, rune(b))
	}
	re, _ := syntax.Parse(string(runes), syntax.Perl)
	return re
}

// compile parses and compiles an expression. It returns nil if the expression is invalid.
func compile(expr string) (*syntax.Regexp, *syntax.Prog) {
	re := Parse(expr)
	if re == nil {
		return nil, nil
	}
	prog, _ := syntax.Compile(re.Simplify())
	return re, prog
}

// maxInputLength returns the largest number of bytes that an expression can consume.
func maxInputLength(re *syntax.Regexp) (n int) {
	for _, sub := range re.Sub {
		if re.Op == syntax.OpAlternate {
			n = max(n, maxInputLength(sub))
		} else {
			n += maxInputLength(sub)
		}
	}
	switch {
	case re.Op == syntax.OpLiteral:
		return len(re.Rune)
	case re.Op == syntax.OpCharClass || re.Op == syntax.OpAnyChar || re.Op == syntax.OpAnyCharNotNL:
		return 1
	case re.Op == syntax.OpStar || re.Op == syntax.OpPlus || re.Op == syntax.OpRepeat && re.Max < 0:
		return FullScanCost
	case re.Op == syntax.OpRepeat:
		n *= re.Max
	}
	return min(n, FullScanCost)
}

// literalPrefix returns the text that all matches begin with, and whether that text is the whole match.
func literalPrefix(re *syntax.Regexp) (prefix string, whole bool) {
	switch re.Op {
	case syntax.OpLiteral:
		return strings.ToLower(string(re.Rune)), true
	case syntax.OpBeginText, syntax.OpEmptyMatch:
		return "", true
	case syntax.OpConcat, syntax.OpCapture:
		for _, sub := range re.Sub {
			more, whole := literalPrefix(sub)
			prefix += more
			if !whole {
				return prefix, false
			}
		}
		return prefix, true
	}
	return "", false
}

// automatonState is a state of the deterministic automaton for a regular expression.
type automatonState struct {
	next     []uint32 // the indices of the instructions to run on the next byte
	lastByte rune     // stands for the previous byte in assertions such as \b; -1 at the start of the text
}

// buildAutomaton builds the deterministic automaton of a program in order to measure it. A position is an instruction
// that consumes a byte. If the automaton fits into maxAutomatonSize, small is true, and width is the largest number of
// positions that are active at once. If it does not fit, or the Meter exceeds maxEffort, width is the total number of
// positions.
func (m *Meter) buildAutomaton(prog *syntax.Prog) (width int, small bool) {
	positions, asserts := countPositions(prog)
	m.effort += len(prog.Inst)
	if m.effort > maxEffort {
		return positions, false
	}
	bytes := m.byteClasses(prog, asserts)
	w := programSimulator{prog: prog, visited: make([]int, len(prog.Inst))}
	seen, size := map[string]bool{}, 0
	for todo := []automatonState{{[]uint32{uint32(prog.Start)}, -1}}; len(todo) > 0; todo = todo[1:] {
		for _, b := range bytes {
			to, active := w.step(todo[0], b)
			if !asserts {
				to.lastByte = 0
			}
			if key := to.key(); len(to.next) > 0 && !seen[key] {
				seen[key], todo, size = true, append(todo, to), size+64+8*len(bytes)+4*active
			}
			width, m.effort = max(width, active), m.effort+1+w.effort
			if size > maxAutomatonSize || m.effort > maxEffort {
				return positions, false
			}
		}
	}
	return width, true
}

// countPositions returns the number of instructions that consume a byte, and whether any assertion, such as \b, depends
// on a neighbouring byte.
func countPositions(prog *syntax.Prog) (positions int, asserts bool) {
	for i := range prog.Inst {
		switch in := &prog.Inst[i]; {
		case consumesByte(in):
			positions++
		case in.Op == syntax.InstEmptyWidth:
			asserts = asserts || syntax.EmptyOp(in.Arg)&^(syntax.EmptyBeginText|syntax.EmptyEndText) != 0
		}
	}
	return positions, asserts
}

func consumesByte(in *syntax.Inst) bool { return in.Op >= syntax.InstRune }

func acceptsByte(in *syntax.Inst, b rune) bool {
	return in.Op == syntax.InstRuneAny || in.Op == syntax.InstRuneAnyNotNL && b != '\n' || in.MatchRune(b)
}

// assertionClass returns the byte that represents the given byte's class in assertions such as \b and $. The classes
// are word characters, the newline, and all other bytes.
func assertionClass(b rune) rune {
	switch {
	case syntax.IsWordChar(b):
		return 'a'
	case b == '\n':
		return b
	}
	return ' '
}

// byteClasses groups the bytes that a program treats alike, and returns one byte from each group.
func (m *Meter) byteClasses(prog *syntax.Prog, asserts bool) (out []rune) {
	var signatures [256][]byte
	known := map[string]bool{}
	for i := range prog.Inst {
		in := &prog.Inst[i]
		if !consumesByte(in) {
			continue
		}
		key := string(append([]rune{rune(in.Op), rune(in.Arg)}, in.Rune...))
		m.effort += len(in.Rune)
		if known[key] {
			continue
		}
		known[key], m.effort = true, m.effort+len(signatures)
		for b := range signatures {
			if acceptsByte(in, rune(b)) {
				signatures[b] = binary.AppendUvarint(signatures[b], uint64(i))
			}
		}
	}
	clear(known)
	for b, signature := range signatures {
		if asserts {
			signature = append(signature, byte(assertionClass(rune(b))))
		}
		if !known[string(signature)] {
			known[string(signature)], out = true, append(out, rune(b))
		}
	}
	return out
}

func (s automatonState) key() string {
	key := []byte{byte(s.lastByte)}
	for _, pc := range s.next {
		key = binary.AppendUvarint(key, uint64(pc))
	}
	return string(key)
}

// A programSimulator runs a compiled regular expression, one byte at a time.
type programSimulator struct {
	prog    *syntax.Prog
	visited []int // for each instruction, the value of round when step last visited it
	round   int
	effort  int // work done by the last step
	stack   []uint32
}

// step consumes one input byte. It returns the next state, and the number of instructions that were tested against the
// byte.
func (w *programSimulator) step(from automatonState, b rune) (to automatonState, active int) {
	context := syntax.EmptyOpContext(from.lastByte, b)
	w.round, w.effort, w.stack = w.round+1, 0, append(w.stack[:0], from.next...)
	for len(w.stack) > 0 {
		pc := w.stack[len(w.stack)-1]
		w.stack = w.stack[:len(w.stack)-1]
		if w.visited[pc] == w.round {
			continue
		}
		w.visited[pc], w.effort = w.round, w.effort+1
		switch in := &w.prog.Inst[pc]; {
		case consumesByte(in):
			active++
			if acceptsByte(in, b) {
				to.next = append(to.next, in.Out)
			}
		case in.Op == syntax.InstAlt || in.Op == syntax.InstAltMatch:
			w.stack = append(w.stack, in.Out, in.Arg)
		case in.Op == syntax.InstCapture || in.Op == syntax.InstNop,
			in.Op == syntax.InstEmptyWidth && syntax.EmptyOp(in.Arg)&^context == 0:
			w.stack = append(w.stack, in.Out)
		}
	}
	slices.Sort(to.next)
	return automatonState{slices.Compact(to.next), assertionClass(b)}, active
}
