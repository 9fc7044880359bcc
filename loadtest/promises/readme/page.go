// SPDX-License-Identifier: Apache-2.0

package readme

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	markdown "github.com/yuin/goldmark/text"
)

// Page holds the parts of a Markdown file that tests can check.
type Page struct {
	File    string   // relative to the root of the repository
	Anchors []string // the anchors of the headings, as GitHub generates them
	Links   []string // link destinations
	Spans   []string // inline code
	Blocks  []Block
}

// Block is a code block.
type Block struct {
	Heading  string // the nearest heading above the block, such as "## Install"
	Language string
	Text     string
}

// IsShell reports whether a block contains shell commands. A block without a language counts as shell.
func (b Block) IsShell() bool {
	return slices.Contains([]string{"", "sh", "bash", "shell", "console"}, b.Language)
}

// Script returns the commands of a shell block, without the prompts and the output of a session.
func (b Block) Script() string {
	if !strings.HasPrefix(b.Text, "$ ") {
		return b.Text
	}
	script := ""
	for line := range strings.Lines(b.Text) {
		if command, ok := strings.CutPrefix(line, "$ "); ok || strings.HasSuffix(script, "\\\n") {
			script += command
		}
	}
	return script
}

// Pages reads the whole manual, given the root of the repository.
func Pages(root string) ([]Page, error) {
	var pages []Page
	for _, pattern := range []string{"README.md", ".github/*.md", "deploy/*/*.md", "loadtest/*.md", "loadtest/*/*.md"} {
		files, _ := filepath.Glob(filepath.Join(root, pattern))
		if len(files) == 0 {
			return nil, fmt.Errorf("%s has no %s", root, pattern)
		}
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				return nil, err
			}
			page := parsePage(source)
			if page.File, err = filepath.Rel(root, file); err != nil {
				return nil, err
			}
			pages = append(pages, page)
		}
	}
	return pages, nil
}

func parsePage(source []byte) (page Page) {
	heading := ""
	document := goldmark.New(goldmark.WithExtensions(extension.Table)).Parser().Parse(markdown.NewReader(source))
	_ = ast.Walk(document, func(node ast.Node, entering bool) (ast.WalkStatus, error) {
		if !entering {
			return ast.WalkContinue, nil
		}
		switch n := node.(type) {
		case *ast.Heading:
			title := string(n.Lines().Value(source))
			heading = strings.Repeat("#", n.Level) + " " + title
			page.Anchors = append(page.Anchors, anchor(title))
		case *ast.Link:
			page.Links = append(page.Links, string(n.Destination))
		case *ast.CodeSpan:
			page.Spans = append(page.Spans, spanText(n, source))
		case *ast.FencedCodeBlock:
			page.Blocks = append(page.Blocks, Block{heading, string(n.Language(source)), string(n.Lines().Value(source))})
		case *ast.CodeBlock:
			page.Blocks = append(page.Blocks, Block{heading, "", string(n.Lines().Value(source))})
		}
		return ast.WalkContinue, nil
	})
	return page
}

func spanText(span *ast.CodeSpan, source []byte) string {
	all := ""
	for child := span.FirstChild(); child != nil; child = child.NextSibling() {
		all += string(child.(*ast.Text).Value(source))
	}
	return strings.ReplaceAll(all, "\n", " ")
}

var punctuation = regexp.MustCompile(`[^\pL\pN _-]`)

// anchor returns the fragment by which GitHub links to a heading.
func anchor(title string) string {
	return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}
