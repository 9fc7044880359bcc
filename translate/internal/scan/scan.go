// Package scan estimates what a regular expression can cost Envoy for one request.
//
// RE2 takes time in proportion to the input, but the factor differs by a thousand. If the automaton of an expression is
// small, a byte takes one step. If not, as for .*a.{600}, a byte takes a slow step for each position of the expression
// that may be active. The size of an expression does not tell which is the case, so this package builds the automaton.
package scan

import (
	"encoding/binary"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	// Whole is the cost of one scan: a step for each byte of the largest request head.
	Whole = 96 << 10
	// slowStep is the number of steps that RE2 takes for one byte and one position without an automaton.
	slowStep = 8
	// maxAutomaton is the size in bytes of the largest automaton that counts as small. RE2 keeps over twice as much.
	maxAutomaton = 1 << 20
	// maxEffort bounds the work of a Meter, to about 30 ms.
	maxEffort = 2_000_000
)

// A Meter measures the expressions of one object. Once its effort is spent, it assumes the worst. The zero value is
// ready for use.
type Meter struct{ effort int }

// Match returns the steps for matching a whole text, and a prefix in lower case that each text has which takes more
// than a few.
func (m *Meter) Match(expr string) (steps int, prefix string) {
	re, prog := compile(expr)
	if prog == nil {
		return Whole, ""
	}
	prefix, _ = literalPrefix(re)
	width, small := m.explore(prog)
	if small {
		return longest(re), prefix
	}
	width = max(width-utf8.RuneCountInString(prefix), 1) // The positions of the prefix are active only once.
	return longest(re) * width * slowStep, prefix
}

// Rewrite returns the steps for finding the groups of an expression, which no automaton does.
func (m *Meter) Rewrite(expr string) (steps int) {
	re, prog := compile(expr)
	if prog == nil {
		return Whole
	}
	width, _ := m.explore(prog)
	return longest(re) * width * slowStep
}

// compile reads an expression as Latin-1, as Envoy does.
func compile(expr string) (*syntax.Regexp, *syntax.Prog) {
	var runes []rune
	for _, b := range []byte(expr) {
		runes = append(runes, rune(b))
	}
	re, err := syntax.Parse(string(runes), syntax.Perl)
	if err != nil {
		return nil, nil
	}
	prog, _ := syntax.Compile(re.Simplify())
	return re, prog
}

// longest returns the number of bytes that an expression can read.
func longest(re *syntax.Regexp) (n int) {
	for _, sub := range re.Sub {
		if re.Op == syntax.OpAlternate {
			n = max(n, longest(sub))
		} else {
			n += longest(sub)
		}
	}
	switch {
	case re.Op == syntax.OpLiteral:
		return len(re.Rune)
	case re.Op == syntax.OpCharClass || re.Op == syntax.OpAnyChar || re.Op == syntax.OpAnyCharNotNL:
		return 1
	case re.Op == syntax.OpStar || re.Op == syntax.OpPlus || re.Op == syntax.OpRepeat && re.Max < 0:
		return Whole
	case re.Op == syntax.OpRepeat:
		n *= re.Max
	}
	return min(n, Whole)
}

// literalPrefix returns the text that all matches begin with, and whether they have no more.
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

// state is a state of the automaton.
type state struct {
	next []uint32 // the instructions that follow the last byte
	last rune     // stands for that byte in assertions, -1 = there was none
}

// explore builds the automaton of a program. It returns the most positions that are active at once, and whether the
// automaton is small. If it is not, all positions count.
func (m *Meter) explore(prog *syntax.Prog) (width int, small bool) {
	positions, asserts := census(prog)
	m.effort += len(prog.Inst)
	if m.effort > maxEffort {
		return positions, false
	}
	bytes := m.distinctBytes(prog, asserts)
	w := walker{prog: prog, visited: make([]int, len(prog.Inst))}
	seen, size := map[string]bool{}, 0
	for todo := []state{{[]uint32{uint32(prog.Start)}, -1}}; len(todo) > 0; todo = todo[1:] {
		for _, b := range bytes {
			to, active := w.step(todo[0], b)
			if !asserts {
				to.last = 0
			}
			if key := to.key(); len(to.next) > 0 && !seen[key] {
				seen[key], todo, size = true, append(todo, to), size+64+8*len(bytes)+4*active
			}
			width, m.effort = max(width, active), m.effort+1+w.effort
			if size > maxAutomaton || m.effort > maxEffort {
				return positions, false
			}
		}
	}
	return width, true
}

// census returns the number of instructions that read a byte, and whether any asks for the kind of a neighbouring byte.
func census(prog *syntax.Prog) (positions int, asserts bool) {
	for i := range prog.Inst {
		switch in := &prog.Inst[i]; {
		case reads(in):
			positions++
		case in.Op == syntax.InstEmptyWidth:
			asserts = asserts || syntax.EmptyOp(in.Arg)&^(syntax.EmptyBeginText|syntax.EmptyEndText) != 0
		}
	}
	return positions, asserts
}

func reads(in *syntax.Inst) bool { return in.Op >= syntax.InstRune }

func takes(in *syntax.Inst, b rune) bool {
	return in.Op == syntax.InstRuneAny || in.Op == syntax.InstRuneAnyNotNL && b != '\n' || in.MatchRune(b)
}

// kindOf returns a byte that assertions cannot tell from the given one.
func kindOf(b rune) rune {
	switch {
	case syntax.IsWordChar(b):
		return 'a'
	case b == '\n':
		return b
	}
	return ' '
}

// distinctBytes returns one byte of each class that a program treats alike.
func (m *Meter) distinctBytes(prog *syntax.Prog, asserts bool) (out []rune) {
	var signatures [256][]byte
	known := map[string]bool{}
	for i := range prog.Inst {
		in := &prog.Inst[i]
		if !reads(in) {
			continue
		}
		key := string(append([]rune{rune(in.Op), rune(in.Arg)}, in.Rune...))
		m.effort += len(in.Rune)
		if known[key] {
			continue
		}
		known[key], m.effort = true, m.effort+len(signatures)
		for b := range signatures {
			if takes(in, rune(b)) {
				signatures[b] = binary.AppendUvarint(signatures[b], uint64(i))
			}
		}
	}
	clear(known)
	for b, signature := range signatures {
		if asserts {
			signature = append(signature, byte(kindOf(rune(b))))
		}
		if !known[string(signature)] {
			known[string(signature)], out = true, append(out, rune(b))
		}
	}
	return out
}

func (s state) key() string {
	key := []byte{byte(s.last)}
	for _, pc := range s.next {
		key = binary.AppendUvarint(key, uint64(pc))
	}
	return string(key)
}

// A walker follows the instructions of a program.
type walker struct {
	prog    *syntax.Prog
	visited []int // for each instruction, the last round that has reached it
	round   int
	effort  int // of the last step
	stack   []uint32
}

// step returns the state after a byte, and the number of positions that have looked at it.
func (w *walker) step(from state, b rune) (to state, active int) {
	context := syntax.EmptyOpContext(from.last, b)
	w.round, w.effort, w.stack = w.round+1, 0, append(w.stack[:0], from.next...)
	for len(w.stack) > 0 {
		pc := w.stack[len(w.stack)-1]
		w.stack = w.stack[:len(w.stack)-1]
		if w.visited[pc] == w.round {
			continue
		}
		w.visited[pc], w.effort = w.round, w.effort+1
		switch in := &w.prog.Inst[pc]; {
		case reads(in):
			active++
			if takes(in, b) {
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
	return state{slices.Compact(to.next), kindOf(b)}, active
}
