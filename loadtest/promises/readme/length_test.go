// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	unwritten = regexp.MustCompile("(?ms)<!-- generated: .*?<!-- end -->|<!--.*?-->|^ *```.*?^ *```")
	word      = regexp.MustCompile(`\S*[\pL\pN]\S*`)
)

// writtenWords counts the words of a page, without code blocks, comments and generated parts.
func writtenWords(page string) int {
	return len(word.FindAllString(unwritten.ReplaceAllString(page, ""), -1))
}

var indexRow = regexp.MustCompile(`(?m)^\| \[.+?\]\((\S+\.md)\) \|`)

// taskPages returns the text of each page that the index lists before its references, by the name of its file.
func taskPages(t *testing.T) map[string]string {
	t.Helper()
	tasks, _, found := strings.Cut(read(t, filepath.Join(root, "deploy/docs/index.md")), "\n## Reference\n")
	pages := map[string]string{}
	for _, row := range indexRow.FindAllStringSubmatch(tasks, -1) {
		pages[row[1]] = read(t, filepath.Join(root, "deploy/docs", row[1]))
	}
	if !found || len(pages) == 0 {
		t.Fatal("the index has no task pages before a section of references")
	}
	return pages
}

// TestTaskPagesComeToThePoint limits how much a reader must read to finish a task. Rare cases have no limit.
func TestTaskPagesComeToThePoint(t *testing.T) {
	const limit = 800
	pages := taskPages(t)
	delete(pages, "alerts.md") // Each alert links to its own runbook, so nobody reads this page from the top.
	for name, text := range pages {
		task, _, _ := strings.Cut(text, "\n## Details\n")
		if words := writtenWords(task); words > limit {
			t.Errorf(`%s has %d words before "Details", of at most %d: move rare cases below it`, name, words, limit)
		}
	}
}

func TestOnlyWrittenWordsCount(t *testing.T) {
	const page = "<!-- a licence -->\n# One\n\n| two | `three` |\n|---|---|\n\n```yaml\nkind: Gateway\n```\n" +
		"- [four five](a.md)\n<!-- generated: a -->\nsome text\n<!-- end -->\n6\n"
	if got := writtenWords(page); got != 6 {
		t.Errorf("got %d words, want 6", got)
	}
}
