package manifest

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// parser finds the objects in the documents of one file.
type parser struct {
	Options
	file              string
	known             map[string]Entry // valid objects by source
	out               File
	document          int           // number of the current document, 1-based
	sizes             nodeSizeCache // sizes of the anchored nodes in the current document
	aliasBudget       int64         // size that the remaining documents may have after their aliases are expanded
	nonObjectProblems int           // number of problems in documents that are not meant as Kubernetes objects
}

// typeMeta holds the apiVersion and kind of an object.
type typeMeta struct{ apiVersion, kind string }

func typeMetaOf(root *yaml.Node) typeMeta {
	return typeMeta{textOf(lookup(root, "apiVersion")), textOf(lookup(root, "kind"))}
}

func (t typeMeta) group() string {
	group, version := groupVersion(t.apiVersion)
	if group == "" && strings.Contains(version, ".") { // apiVersion has a group but no version.
		return version
	}
	return group
}

func (t typeMeta) isList() bool { return strings.HasSuffix(t.kind, "List") }

// run parses a file. A syntax error makes the whole file invalid, because the file may be only partly written.
func (p *parser) run(data []byte) (out File) {
	broken := func(problem member.Problem) File {
		return File{Refused: map[member.Ref]bool{}, Opaque: true, Broken: true, Problems: []member.Problem{problem}}
	}
	defer func() {
		if r := recover(); r != nil { // a bug here or in a library must not affect the other files
			out = broken(member.Problem{File: p.file,
				Message: fmt.Sprintf("parsing the file panicked, which is a bug: %v. Report it, with the file", r)})
		}
	}()
	if len(data) > MaxFile {
		return broken(TooLarge(p.file, MaxFile))
	}
	p.out.Refused, p.aliasBudget = map[member.Ref]bool{}, maxObject
	for piece := range splitFile(toUTF8(data)) {
		p.document++
		if f := p.parsePiece(piece); f != nil {
			return broken(member.Problem{File: p.file, Document: p.document, Line: f.line, Message: f.message})
		}
	}
	p.out.Foreign = len(p.out.Entries)+len(p.out.Raw) == 0 && p.nonObjectProblems > 0 &&
		p.nonObjectProblems == len(p.out.Problems)
	slices.SortStableFunc(p.out.Problems, func(a, b member.Problem) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), strings.Compare(a.Field, b.Field),
			strings.Compare(a.Message, b.Message))
	})
	return p.out
}

func (p *parser) parsePiece(text textChunk) *fault {
	if len(text.text) > maxObject {
		if done, f := p.parseLarge(text); done {
			return f
		}
	}
	roots, f := p.parseTrees(text)
	if len(roots) == 0 && f == nil && text.line == 1 {
		p.document-- // Comments before the first separator do not count as a document.
	}
	for i, root := range roots {
		p.document += min(i, 1)
		if !isNull(root) {
			p.parseNode(root, typeMeta{})
		}
	}
	return f
}

// parseLarge tries to handle a large document without building its whole syntax tree. It parses a list item by item,
// and skips an object of a kind that Fleetgate does not read. The boolean result reports whether the document was
// handled.
func (p *parser) parseLarge(text textChunk) (done bool, f *fault) {
	t, fits := text.typeMeta(), len(text.text) <= maxTextSize
	anchors := !text.isJSON && (bytes.Contains(text.text, []byte(": &")) || bytes.Contains(text.text, []byte("- &")))
	if t.isList() && !(fits && anchors) { // items that share anchors can only be parsed together
		items := text.splitItems()
		return len(items) > 0, p.parseSplitItems(items, t)
	}
	wanted := p.Raw && (len(p.Kinds) == 0 || slices.Contains(p.Kinds, t.kind))
	if k, mistake := findKind(t); fits || wanted || t.kind == "" || k != nil || mistake != nil {
		return false, nil
	}
	p.out.Skipped = append(p.out.Skipped, Skipped{Group: t.group(), Ref: member.Ref{Kind: t.kind}, Document: p.document,
		Line: text.line})
	return true, nil
}

func (p *parser) parseSplitItems(items []textChunk, list typeMeta) *fault {
	for _, item := range items {
		roots, f := p.parseTrees(item)
		if f != nil {
			return f
		}
		if !item.isJSON {
			roots = roots[0].Content
		}
		for _, root := range roots {
			p.parseNode(root, list)
		}
	}
	return nil
}

// parseTrees returns the YAML syntax trees of a document or list item. It fails if the text is too large before or
// after its aliases are expanded.
func (p *parser) parseTrees(text textChunk) ([]*yaml.Node, *fault) {
	if len(text.text) > maxTextSize {
		return nil, cmp.Or(text.jsonSyntaxFault, textTooLarge(text))
	}
	roots, f := text.parse()
	p.sizes = nodeSizeCache{}
	p.aliasBudget += maxAliasGrowth * int64(len(text.text))
	for _, root := range roots {
		p.aliasBudget -= p.sizes.of(root)
		if p.aliasBudget < 0 {
			return nil, aliasExpansionFault(root.Line)
		}
	}
	p.aliasBudget = min(p.aliasBudget, maxObject) // Later documents must not inherit a large unused budget.
	return roots, f
}

// parseNode parses an object, or the items of a list. If the node is itself a list item, the second argument is the
// apiVersion and kind of the enclosing list.
func (p *parser) parseNode(root *yaml.Node, list typeMeta) {
	root = resolveAlias(root)
	t := typeMetaOf(root)
	if t == (typeMeta{}) && list.isList() && root.Kind == yaml.MappingNode { // API servers omit the type of list items.
		t = typeMeta{list.apiVersion, strings.TrimSuffix(list.kind, "List")}
	}
	k, mistake := findKind(t)
	items := lookup(root, "items")
	switch second := duplicateKindKey(root); {
	case second != nil:
		p.refuse(nil, root, fault{line: second.Line, field: "kind",
			message: `the document has two kinds. Put a line "---" between its objects`})
	case t.apiVersion == "" || t.kind == "":
		p.refuseNonObject(root, t)
	case t.isList() && items != nil:
		p.parseItems(root, items, t)
	case len(p.Kinds) > 0 && !slices.Contains(p.Kinds, t.kind):
	case p.Raw:
		p.keepRaw(root, t)
	case (k != nil || strings.HasPrefix(t.kind, "ENC[")) && isEncrypted(root):
		p.skipEncrypted(root, t)
	case mistake != nil:
		p.refuseKind(root, t.kind, *mistake)
	case k == nil:
		p.skipObject(root, t)
	default:
		p.parseObject(k, root, t.apiVersion)
	}
}

// duplicateKindKey detects objects that were concatenated without a "---" separator. It returns the repeated "kind" key
// if the repetition may hide an object that Fleetgate reads, because kubectl would apply only the last object.
// Otherwise it returns nil.
func duplicateKindKey(root *yaml.Node) *yaml.Node {
	first := ""
	for i := 0; root.Kind == yaml.MappingNode && i+1 < len(root.Content); i += 2 {
		if root.Content[i].Value != "kind" {
			continue
		}
		kind := root.Content[i+1].Value
		if strings.HasSuffix(first, "List") || kindCalled(first) != nil && kind != first {
			return root.Content[i]
		}
		first = kind
	}
	return nil
}

func (p *parser) parseItems(root, items *yaml.Node, list typeMeta) {
	if items.Kind != yaml.SequenceNode && !isNull(items) {
		p.refuse(nil, root, fault{field: "items",
			message: "wrong type: it must be of type array. Write a list of objects"})
		return
	}
	for _, item := range items.Content {
		p.parseNode(item, list)
	}
}
