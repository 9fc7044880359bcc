// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Generated checks that a page has the given text between the lines "<!-- generated: PART -->" and "<!-- end -->".
// With FLEETGATE_DOCS=write, which `make docs` sets, it puts the text there instead.
func Generated(t testing.TB, file, part, text string) {
	t.Helper()
	present, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	wanted, err := replacePart(string(present), part, text)
	switch {
	case err != nil:
		t.Fatalf("%s: %v", file, err)
	case wanted == string(present), t.Failed():
	case os.Getenv("FLEETGATE_DOCS") == "write":
		if err := os.WriteFile(file, []byte(wanted), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s is out of date: run `make docs` (-page +generated):\n%s", file, cmp.Diff(string(present), wanted))
	}
}

func replacePart(page, part, text string) (string, error) {
	begin, end := "<!-- generated: "+part+" -->\n", "<!-- end -->\n"
	before, rest, _ := strings.Cut(page, begin)
	old, after, ended := strings.Cut(rest, end)
	if !ended || strings.Contains(old, "<!-- generated: ") {
		return "", fmt.Errorf("want the lines %q and %q", begin, end)
	}
	return before + begin + "\n" + strings.TrimSpace(text) + "\n\n" + end + after, nil
}

// Table returns a Markdown table. The first row is the header, and cells may contain Markdown.
func Table(rows [][]string) string {
	escape := strings.NewReplacer("|", `\|`, "\n", " ")
	table := ""
	for i, row := range rows {
		for _, cell := range row {
			table += "| " + escape.Replace(cell) + " "
		}
		table += "|\n"
		if i == 0 {
			table += strings.Repeat("|---", len(row)) + "|\n"
		}
	}
	return table
}

// Plain escapes text so that Markdown shows it literally. Text in backquotes is left unescaped, and becomes code.
func Plain(text string) string {
	escape := strings.NewReplacer(`\`, `\\`, "*", `\*`, "<", `\<`, "[", `\[`, "~", `\~`)
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = escape.Replace(parts[i])
	}
	return strings.Join(parts, "`")
}
