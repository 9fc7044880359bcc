// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"mvdan.cc/sh/v3/syntax"
)

// Invocation is a command line that appears on a page of the manual.
type Invocation struct {
	// Args are the words after the program's name. A word that needs shell expansion is replaced with "$".
	Args []string
	// Mention is true if the command appears inline in a sentence, where arguments and flag values may be placeholders
	// or missing.
	Mention bool
}

// Invocations returns the invocations of a program in a page's shell blocks and inline code.
func (p Page) Invocations(program string) ([]Invocation, error) {
	var all []Invocation
	for _, b := range p.Blocks {
		if !b.IsShell() {
			continue
		}
		found, err := invocations(b.Script(), program, false)
		if err != nil {
			return nil, fmt.Errorf("%s, %q: a block is no shell script, so name its language (```text): %w", p.File,
				b.Heading, err)
		}
		all = append(all, found...)
	}
	for _, span := range p.Spans {
		found, _ := invocations(span, program, true) // Most spans are not commands, so ignore errors.
		all = append(all, found...)
	}
	return all, nil
}

func invocations(script, program string, mention bool) (all []Invocation, err error) {
	file, err := syntax.NewParser().Parse(strings.NewReader(script), "")
	if err != nil {
		return nil, err
	}
	syntax.Walk(file, func(node syntax.Node) bool {
		call, ok := node.(*syntax.CallExpr)
		if !ok {
			return true
		}
		var words []string
		for _, word := range call.Args {
			words = append(words, unquoteWord(word.Parts))
		}
		words = innermostCommand(words)
		if len(words) > 0 && path.Base(words[0]) == program {
			all = append(all, Invocation{Args: words[1:], Mention: mention})
		}
		return true
	})
	return all, nil
}

// innermostCommand strips a wrapper from a command line, as in `kubectl exec POD -- COMMAND` or a kubectl plugin.
func innermostCommand(words []string) []string {
	if i := slices.Index(words, "--"); i >= 0 {
		return words[i+1:]
	}
	if len(words) > 0 && words[0] == "kubectl" {
		return words[1:]
	}
	return words
}

// unquoteWord returns a word without its quotes, or "$" if it contains an expansion.
func unquoteWord(parts []syntax.WordPart) string {
	word := ""
	for _, part := range parts {
		text := "$"
		switch p := part.(type) {
		case *syntax.Lit:
			text = p.Value
		case *syntax.SglQuoted:
			text = p.Value
		case *syntax.DblQuoted:
			text = unquoteWord(p.Parts)
		}
		if text == "$" && !strings.HasPrefix(word, "-") {
			return "$"
		}
		word += text
	}
	return word
}

// Parse returns the error with which a program would reject the command line. It does not run the command, but it sets
// flags, so each call needs a new root command.
func (i Invocation) Parse(root *cobra.Command) error {
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	cmd, rest, err := root.Find(i.Args)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag() // also adds the inherited flags
	flags := cmd.Flags()
	err = flags.ParseAll(rest, func(flag *pflag.Flag, value string) error {
		if i.Mention || strings.Contains(value, "$") {
			flag.Changed = true
			return nil
		}
		return flags.Set(flag.Name, value)
	})
	var noValue *pflag.ValueRequiredError
	switch {
	case err != nil && !(i.Mention && errors.As(err, &noValue)):
		return err
	case flags.Changed("help"), i.Mention && (!cmd.HasSubCommands() || flags.NArg() == 0):
		return nil
	case i.Mention:
		return cmd.ValidateArgs(flags.Args())
	}
	return errors.Join(cmd.ValidateArgs(flags.Args()), cmd.ValidateRequiredFlags(), cmd.ValidateFlagGroups())
}

// ParseAll parses every invocation of a program in the manual, given the root of the repository. It returns the number
// of invocations, and an error for each invocation that the program would reject.
func ParseAll(root string, newRoot func() *cobra.Command) (count int, err error) {
	pages, err := Pages(root)
	errs := []error{err}
	program := newRoot().Name()
	for _, page := range pages {
		all, err := page.Invocations(program)
		errs, count = append(errs, err), count+len(all)
		for _, i := range all {
			if err := i.Parse(newRoot()); err != nil {
				errs = append(errs, fmt.Errorf("%s: %s %s: %w", page.File, program, strings.Join(i.Args, " "), err))
			}
		}
	}
	return count, errors.Join(errs...)
}
