package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// rootForDocs returns the commands as a user without environment variables has them.
func rootForDocs() *cobra.Command {
	return newRootCommand(terminal{out: io.Discard, err: io.Discard, now: time.Now,
		getenv: func(string) string { return "" }})
}

// TestDocsOfCommands generates the reference of commands from their help.
func TestDocsOfCommands(t *testing.T) {
	t.Setenv("FLEETGATE_CONFIG", "")
	index, sections := [][]string{{"command", "purpose"}}, ""
	for _, cmd := range withSubcommands(rootForDocs()) {
		path := cmd.CommandPath()
		link := fmt.Sprintf("[`%s`](#%s)", strings.TrimPrefix(path, "fleetgate "), strings.ReplaceAll(path, " ", "-"))
		index = append(index, []string{link, readme.Plain(cmd.Short)})
		sections += "\n" + sectionOf(cmd)
	}
	readme.Generated(t, "../../deploy/docs/commands.md", "commands", readme.Table(index)+sections)
}

func TestCommandLinesOfTheManualParse(t *testing.T) {
	if count, err := readme.ParseAll("../..", rootForDocs); err != nil || count == 0 {
		t.Errorf("of %d command lines:\n%v", count, err)
	}
}

func TestEveryHelpHasAnExampleThatParses(t *testing.T) {
	for _, cmd := range withSubcommands(rootForDocs()) {
		calls, err := readme.Page{Blocks: []readme.Block{{Text: cmd.Example}}}.Invocations("fleetgate")
		own := false
		for _, call := range calls {
			root := rootForDocs()
			err = errors.Join(err, call.Parse(root))
			called, _, _ := root.Find(call.Args)
			own = own || strings.HasPrefix(called.CommandPath()+" ", cmd.CommandPath()+" ")
			if called.PreRunE != nil { // it checks -o
				err = errors.Join(err, called.PreRunE(called, nil))
			}
		}
		if err != nil || !own {
			t.Errorf("%s needs an example that calls it, and parses (%v):\n%s", cmd.CommandPath(), err, cmd.Example)
		}
	}
}

// withSubcommands returns a command and all that its help lists, depth first.
func withSubcommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			all = append(all, withSubcommands(sub)...)
		}
	}
	return all
}

func sectionOf(cmd *cobra.Command) string {
	about := readme.Plain(cmd.Long)
	switch {
	case cmd.Long == "":
		about = readme.Plain(cmd.Short) + "."
	case strings.Contains(cmd.Long, "\n  "): // laid out by hand
		about = "```text\n" + cmd.Long + "\n```"
	}
	parts := []string{"## " + cmd.CommandPath(), about}
	if _, arguments, ok := strings.Cut(cmd.Use, " "); ok {
		parts = append(parts, "Arguments: `"+arguments+"`")
	}
	if len(cmd.Aliases) > 0 {
		parts = append(parts, "Also called `"+strings.Join(cmd.Aliases, "`, `")+"`.")
	}
	if cmd.Example != "" && (!cmd.HasSubCommands() || !cmd.HasParent()) { // those of groups follow below
		parts = append(parts, "```"+strings.ReplaceAll("\n"+cmd.Example, "\n  ", "\n")+"\n```")
	}
	if rows := flagRows(cmd.LocalFlags()); len(rows) > 0 {
		head := []string{"flag", "default", "meaning"}
		if !cmd.HasParent() {
			head[0] = "flag of all commands"
		}
		parts = append(parts, strings.TrimSpace(readme.Table(slices.Insert(rows, 0, head))))
	}
	return strings.Join(parts, "\n\n") + "\n"
}

func flagRows(flags *pflag.FlagSet) (rows [][]string) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		kind, usage := pflag.UnquoteUsage(f)
		name, fallback := "`"+strings.TrimSpace("--"+f.Name+" "+kind)+"`", ""
		if f.Shorthand != "" {
			name = "`-" + f.Shorthand + "`, " + name
		}
		if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
			fallback = "`" + strings.Trim(f.DefValue, "[]") + "`"
		}
		rows = append(rows, []string{name, fallback, readme.Plain(usage)})
	})
	return rows
}
