// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"io/fs"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	featureRow = regexp.MustCompile(`(?m)^\| ([^|]+) \| (stable|beta|experimental) \| ([^|]+) \|`)
	linkTarget = regexp.MustCompile(`\]\((\S+?)\)`)
	headingRow = regexp.MustCompile(`^#+ (.+)`)
	tierLine   = regexp.MustCompile(`^Maturity: \[(\w+)\]\(maturity\.md\)$`)
	namedTest  = regexp.MustCompile("`(Test\\w+)`")
	testFunc   = regexp.MustCompile(`(?m)^func (Test\w+)\(`)
)

func docsPage(t *testing.T, name string) string {
	t.Helper()
	return read(t, filepath.Join(root, "deploy/docs", name))
}

// shownTiers returns the tiers that pages show directly below a heading, by the link to that page or section.
func shownTiers(t *testing.T) map[string]string {
	t.Helper()
	shown := map[string]string{}
	for _, page := range manual(t) {
		name, previous := filepath.Base(page.File), ""
		for line := range strings.Lines(read(t, filepath.Join(root, page.File))) {
			line = strings.TrimSpace(line)
			tier, heading := tierLine.FindStringSubmatch(line), headingRow.FindStringSubmatch(previous)
			switch {
			case line == "":
				continue
			case tier == nil:
			case heading == nil:
				t.Errorf("%s: %q does not follow a heading", page.File, line)
			case strings.HasPrefix(previous, "# "):
				shown[name] = tier[1]
			default:
				shown[name+"#"+anchor(heading[1])] = tier[1]
			}
			previous = line
		}
	}
	return shown
}

func TestPagesShowTheTierOfTheTable(t *testing.T) {
	shown, listed := shownTiers(t), map[string]bool{}
	for _, row := range featureRow.FindAllStringSubmatch(docsPage(t, "maturity.md"), -1) {
		for _, link := range linkTarget.FindAllStringSubmatch(row[3], -1) {
			listed[link[1]] = true
			if shown[link[1]] != row[2] {
				t.Errorf(`%s needs "Maturity: [%s](maturity.md)" below its heading`, link[1], row[2])
			}
		}
	}
	for place := range shown {
		if !listed[place] {
			t.Errorf("%s shows a tier, but the table in maturity.md lacks it", place)
		}
	}
	for name := range taskPages(t) {
		ofAllFeatures := name == "concepts.md" || name == "security.md"
		if !ofAllFeatures && !listed[name] {
			t.Errorf("add %s to a feature in maturity.md", name)
		}
	}
}

func TestNoStableFeatureHasASeriousProblem(t *testing.T) {
	tiers := map[string]string{}
	for _, row := range featureRow.FindAllStringSubmatch(docsPage(t, "maturity.md"), -1) {
		tiers[row[1]] = row[2]
	}
	serious := 0
	for _, section := range strings.Split(docsPage(t, "known-problems.md"), "\n## ")[1:] {
		feature, rows, _ := strings.Cut(section, "\n")
		count := strings.Count(rows, " | yes | ")
		serious += count
		switch {
		case tiers[feature] == "":
			t.Errorf("the heading %q of known-problems.md is no feature of maturity.md", feature)
		case tiers[feature] == "stable" && count > 0:
			t.Errorf("%q is stable, but has %d serious problems: mend them, or lower its tier", feature, count)
		}
	}
	t.Logf("%d known problems are serious", serious)
}

// TestEvidenceExists checks that the tests named by known-problems.md and by the maturity tiers exist.
func TestEvidenceExists(t *testing.T) {
	exists := map[string]bool{}
	for _, top := range []string{"cluster", "cmd", "loadtest", "translate", "xds"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(file string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(file, "_test.go") {
				for _, test := range testFunc.FindAllStringSubmatch(read(t, file), -1) {
					exists[test[1]] = true
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"maturity.md", "known-problems.md"} {
		for _, test := range namedTest.FindAllStringSubmatch(docsPage(t, name), -1) {
			if !exists[test[1]] {
				t.Errorf("%s names %s, which does not exist", name, test[1])
			}
		}
	}
}
