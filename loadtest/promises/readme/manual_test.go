// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

const root = "../../.."

func manual(t *testing.T) []Page {
	t.Helper()
	pages, err := Pages(root)
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestLinks: every link within the repository leads to a file, and to a heading if it names one.
func TestLinks(t *testing.T) {
	pages := manual(t)
	for _, page := range pages {
		for _, link := range page.Links {
			if strings.Contains(link, "://") {
				continue
			}
			relative, fragment, _ := strings.Cut(link, "#")
			file := page.File
			if relative != "" {
				file = filepath.Join(filepath.Dir(page.File), relative)
			}
			i := slices.IndexFunc(pages, func(p Page) bool { return p.File == file })
			if _, err := os.Stat(filepath.Join(root, file)); err != nil {
				t.Errorf("%s links to %s: there is no such file", page.File, link)
			} else if fragment != "" && (i < 0 || !slices.Contains(pages[i].Anchors, fragment)) {
				t.Errorf("%s links to %s: there is no such heading", page.File, link)
			}
		}
	}
}

// TestIndexListsEveryPage: the index is also the navigation of the website.
func TestIndexListsEveryPage(t *testing.T) {
	const index = "deploy/docs/index.md"
	text := read(t, filepath.Join(root, index))
	for _, page := range manual(t) {
		name, inManual := strings.CutPrefix(page.File, "deploy/docs/")
		if inManual && page.File != index && !strings.Contains(text, "]("+name+") |") {
			t.Errorf("add %s to the tables of %s", page.File, index)
		}
	}
}

func TestMakeTargetsExist(t *testing.T) {
	makefile := read(t, filepath.Join(root, "Makefile"))
	for _, page := range manual(t) {
		all, err := page.Invocations("make")
		if err != nil {
			t.Error(err)
		}
		for _, i := range all {
			for _, arg := range i.Args {
				if !strings.ContainsAny(arg, "=$") && arg[0] != '-' && !strings.Contains(makefile, "\n"+arg+":") {
					t.Errorf("%s: the Makefile has no target %q", page.File, arg)
				}
			}
		}
	}
}

const blocksFile = "testdata/blocks.yaml"

// TestEveryShellBlockIsAccountedFor: a test runs the commands of each section, or blocks.yaml says why none does.
func TestEveryShellBlockIsAccountedFor(t *testing.T) {
	var listed map[string]map[string]string // by page and heading
	if err := yaml.UnmarshalStrict([]byte(read(t, blocksFile)), &listed); err != nil {
		t.Fatal(err)
	}
	used := map[[2]string]bool{}
	for _, page := range manual(t) {
		for _, b := range page.Blocks {
			heading := b.Heading
			if listed[page.File]["*"] != "" {
				heading = "*"
			}
			if b.IsShell() {
				used[[2]string{page.File, heading}] = true
			}
		}
	}
	for at := range used {
		if listed[at[0]][at[1]] == "" {
			t.Errorf("%s has commands below %q: run them in a test (readme.Section), and name it in "+
				"loadtest/promises/readme/%s, or say there why no test can", at[0], at[1], blocksFile)
		}
	}
	sources := testSources(t)
	for file, headings := range listed {
		for heading, how := range headings {
			switch {
			case !used[[2]string{file, heading}]:
				t.Errorf("%s has no commands below %q: remove that from %s", file, heading, blocksFile)
			case !reason.MatchString(how) && !reads(sources, how, file, heading):
				t.Errorf(`%s, %q: %q is neither "not run: REASON" nor a test of a package that names this page and `+
					"heading", file, heading, how)
			}
		}
	}
}

var reason = regexp.MustCompile(`^not run: \S+ \S+`)

// reads reports whether a test exists, and the tests of its package name a page and a heading.
func reads(sources map[string]string, test, file, heading string) bool {
	for _, source := range sources {
		if strings.Contains(source, "\nfunc "+test+"(t *testing.T)") && strings.Contains(source, filepath.Base(file)+`"`) &&
			strings.Contains(source, strconv.Quote(heading)) {
			return true
		}
	}
	return false
}

// testSources returns the text of all tests that may run commands, by their directory.
func testSources(t *testing.T) map[string]string {
	t.Helper()
	sources := map[string]string{}
	for _, top := range []string{"cmd", "deploy", "loadtest"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(file string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(file, "_test.go") {
				sources[filepath.Dir(file)] += read(t, file)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return sources
}
