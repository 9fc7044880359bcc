package manifest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"regexp"
	"sort"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// textChunk is the text of a document, or of an item of a list. Files are parsed piece by piece, because a syntax tree
// needs twenty times the memory of its text.
type textChunk struct {
	text            []byte
	line            int // line of the file in which the text begins
	isJSON          bool
	jsonSyntaxFault *fault // set if the text looks like JSON but is invalid; it may still be valid YAML
}

var byteOrderMark = []byte("\ufeff")

// toUTF8 decodes a file as kubectl does: a byte order mark selects UTF-16, and invalid UTF-8 becomes U+FFFD.
func toUTF8(data []byte) []byte {
	if utf8.Valid(data) {
		return data
	}
	// The decoder replaces invalid bytes, so it never fails.
	text, _, _ := transform.Bytes(unicode.BOMOverride(unicode.UTF8.NewDecoder()), data)
	return text
}

// splitFile splits a file as kubectl does: at lines of "---", and between JSON objects.
func splitFile(text []byte) iter.Seq[textChunk] {
	return func(yield func(textChunk) bool) {
		begin, end, first, number, directive := 0, 0, 1, 0, false
		flush := func() bool {
			return splitJSON(textChunk{text: bytes.TrimPrefix(text[begin:end], byteOrderMark), line: first}, yield)
		}
		for line := range bytes.Lines(text) {
			number++
			if isSeparator(line) && !directive { // a directive such as %YAML belongs to the document after it
				if !flush() {
					return
				}
				begin, first = end+len(line), number+1
			}
			end, directive = end+len(line), line[0] == '%'
		}
		flush()
	}
}

func isSeparator(line []byte) bool {
	rest, ok := bytes.CutPrefix(bytes.TrimPrefix(line, byteOrderMark), []byte("---"))
	rest = bytes.TrimSpace(rest)
	return ok && (len(rest) == 0 || rest[0] == '#')
}

// parse returns the YAML syntax trees of the text. Their line numbers are relative to the whole file.
func (p textChunk) parse() ([]*yaml.Node, *fault) {
	if p.isJSON {
		return parseJSON(p)
	}
	roots, err := parseYAML(p.text)
	if err != nil {
		return nil, cmp.Or(p.jsonSyntaxFault, p.syntaxFault(err))
	}
	for _, root := range roots {
		shiftLines(root, p.line-1)
	}
	return roots, nil
}

// parseYAML returns the roots of all documents. There are several only after a separator with content, such as "--- {".
func parseYAML(text []byte) ([]*yaml.Node, error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	var roots []*yaml.Node
	for {
		var node yaml.Node
		if err := decoder.Decode(&node); errors.Is(err, io.EOF) {
			return roots, nil
		} else if err != nil {
			return nil, err
		}
		roots = append(roots, node.Content...)
	}
}

func shiftLines(n *yaml.Node, by int) {
	n.Line += by
	for _, c := range n.Content {
		shiftLines(c, by)
	}
}

var yamlErrorPrefix = regexp.MustCompile(`^yaml: (line \d+: )?`)

// syntaxFault converts an error of the YAML library into a fault.
func (p textChunk) syntaxFault(err error) *fault {
	line, text := errorLine(p.text)
	remedy := "Correct the syntax at or just above this line"
	switch {
	case bytes.Contains(p.text[:min(len(p.text), 4)], []byte{0}):
		remedy = "Save the file as UTF-8, or as UTF-16 with a byte order mark"
	case bytes.Contains(text, []byte("{{")) || bytes.Contains(text, []byte("{%")):
		remedy = "If the file is a template, render it first"
	case strings.Contains(err.Error(), "unknown anchor"):
		err = errors.New("unknown anchor") // its name may be a password that begins with an asterisk
		remedy = "Define the anchor above this line, in the same document, or put the value in quotes"
	}
	return &fault{line: p.line + line - 1,
		message: fmt.Sprintf("invalid YAML: %s. %s", yamlErrorPrefix.ReplaceAllString(err.Error(), ""), remedy)}
}

// errorLine finds the line of a syntax error, and returns its number and text. It searches for the shortest prefix of
// lines that fails with the same error as the whole text. The YAML library reports either no line, or the line on which
// the enclosing map or list begins, which may be far above the error.
func errorLine(text []byte) (number int, line []byte) {
	// Prepend an empty line, because the library omits the line number if the enclosing map or list begins on the first
	// line.
	text = append([]byte("\n"), text...)
	var ends []int
	end := 0
	for line := range bytes.Lines(text) {
		end += len(line)
		ends = append(ends, end)
	}
	_, whole := parseYAML(text)
	number = max(1, sort.Search(len(ends)-1, func(i int) bool {
		_, err := parseYAML(text[:ends[i]])
		return err != nil && whole != nil && err.Error() == whole.Error()
	}))
	return number, text[ends[number-1]:ends[number]]
}

// typeMeta returns the apiVersion and kind of a document without parsing all of it.
func (p textChunk) typeMeta() typeMeta {
	if p.isJSON {
		return jsonTypeMeta(p.text)
	}
	var head []byte
	for line := range bytes.Lines(p.text) {
		if bytes.HasPrefix(line, []byte("apiVersion:")) || bytes.HasPrefix(line, []byte("kind:")) {
			head = append(head, line...)
		}
	}
	roots, err := parseYAML(head)
	if err != nil || len(roots) != 1 || duplicateKindKey(roots[0]) != nil {
		return typeMeta{}
	}
	return typeMetaOf(roots[0])
}

// splitItems splits a Kubernetes list into the texts of its items without parsing it. For YAML, each result is a
// sequence with one item. splitItems returns nil for YAML items that are not in block style, the style that kubectl
// writes.
func (p textChunk) splitItems() []textChunk {
	if p.isJSON {
		return jsonItems(p)
	}
	var items []textChunk
	inside, indent, begin, end, number := false, -1, 0, 0, p.line-1
	for line := range bytes.Lines(p.text) {
		number, end = number+1, end+len(line)
		content := bytes.TrimSpace(line)
		depth := len(line) - len(bytes.TrimLeft(line, " "))
		switch {
		case !inside:
			inside = depth == 0 && string(content) == "items:"
		case len(content) == 0 || content[0] == '#':
		case content[0] == '-' && (indent < 0 || depth == indent):
			indent, begin = depth, end-len(line)
			items = append(items, textChunk{line: number})
		case depth == 0 || indent < 0:
			return items
		}
		if len(items) > 0 {
			items[len(items)-1].text = p.text[begin:end]
		}
	}
	return items
}
