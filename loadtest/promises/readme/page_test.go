// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
)

func TestPartsOfAPage(t *testing.T) {
	got := parsePage([]byte("# Why `a`, and b?\n\nSee [this\npage](x.md#y) and `tool\nget`.\n\n" +
		"| a |\n|---|\n| [z](z.md) |\n\n## Next\n\n```yaml\n# no heading\n```\n\n    indented\n"))
	want := Page{
		Anchors: []string{"why-a-and-b", "next"}, Links: []string{"x.md#y", "z.md"}, Spans: []string{"a", "tool get"},
		Blocks: []Block{{"## Next", "yaml", "# no heading\n"}, {"## Next", "", "indented\n"}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func newTool() *cobra.Command {
	root := &cobra.Command{Use: "tool", Args: cobra.NoArgs, Run: func(*cobra.Command, []string) {}}
	root.PersistentFlags().String("context", "", "")
	get := &cobra.Command{Use: "get NAME", Args: cobra.ExactArgs(1), Run: root.Run}
	get.Flags().Duration("for", 0, "")
	root.AddCommand(get)
	return root
}

func TestWrongCommandLinesAreFound(t *testing.T) {
	for markdown, valid := range map[string]bool{
		"```\ntool --context 'a b' get x --for 1s # why\n```":     true,
		"```\n$ bin/tool get \\\n  x\ntool prints (this\n```":     true,
		"```\nfor c in a; do tool get $c --for=\"$d\"; done\n```": true,
		"```\ntool get --help\n```":                               true,
		"`tool get --for`":                                        true,
		"`tool get NAME --for TIME`":                              true,
		"```\ntool put x\n```":                                    false,
		"```\ntool get\n```":                                      false,
		"```\ntool get x --for soon\n```":                         false,
		"```\na=$(true | tool get x --force)\n```":                false,
		"```\nkubectl exec pod -- tool get x y\n```":              false,
		"```\nkubectl tool put\n```":                              false,
		"`tool put`":                                              false,
		"`tool get --force`":                                      false,
	} {
		all, err := parsePage([]byte(markdown)).Invocations("tool")
		if err != nil || len(all) != 1 {
			t.Errorf("%q: found %v, %v", markdown, all, err)
		} else if err := all[0].Parse(newTool()); (err == nil) != valid {
			t.Errorf("%q: %v, want valid = %v", markdown, err, valid)
		}
	}
}

func TestOnlyTheGeneratedPartIsReplaced(t *testing.T) {
	const one, two = "<!-- generated: one -->\n", "<!-- generated: two -->\nkept\n<!-- end -->\n"
	got, err := replacePart("a\n"+one+"old\n<!-- end -->\nb\n"+two, "one", "new\n")
	if want := "a\n" + one + "\nnew\n\n<!-- end -->\nb\n" + two; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	for _, page := range []string{two, one + "prose\n", one + "prose\n" + two} {
		if got, err := replacePart(page, "one", "new"); err == nil {
			t.Errorf("%q, which lacks a marker, became %q", page, got)
		}
	}
}
