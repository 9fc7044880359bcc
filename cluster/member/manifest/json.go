package manifest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// JSON has its own parser here, because the YAML parser rejects some valid JSON: surrogate pairs, "\/", and several
// objects in a row.

var (
	newline       = []byte("\n")
	looksLikeJSON = regexp.MustCompile(`^\{\s*"`)
)

// splitJSON yields each JSON object at the start of the given text, and then the remaining text as YAML. It returns
// false as soon as yield returns false.
func splitJSON(p textChunk, yield func(textChunk) bool) bool {
	for {
		object := bytes.TrimLeft(p.text, " \t\r\n")
		if !bytes.HasPrefix(object, []byte("{")) {
			return yield(p)
		}
		line := p.line + bytes.Count(p.text[:len(p.text)-len(object)], newline)
		decoder := json.NewDecoder(bytes.NewReader(object))
		if err := decoder.Decode(&struct{}{}); err != nil {
			if looksLikeJSON.Match(object) {
				p.jsonSyntaxFault = jsonFault(object, line, err)
			}
			return yield(p)
		}
		object, p.text = object[:decoder.InputOffset()], object[decoder.InputOffset():]
		p.line = line + bytes.Count(object, newline)
		if !yield(textChunk{text: object, line: line, isJSON: true}) {
			return false
		}
		if len(bytes.TrimSpace(p.text)) == 0 {
			return true
		}
	}
}

// jsonFault converts a JSON syntax error into a fault. line is the line of the file on which text begins.
func jsonFault(text []byte, line int, err error) *fault {
	before := bytes.TrimSpace(text)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		before = before[:min(max(int(syntax.Offset)-1, 0), len(before))]
	}
	return &fault{line: line + bytes.Count(before, newline),
		message: fmt.Sprintf("invalid JSON: %v. Correct the syntax at or just above this line", err)}
}

// jsonReader reads the JSON tokens of a piece, and tracks their line numbers.
type jsonReader struct {
	*json.Decoder
	textChunk
	countedBytes int // offset up to which newlines have been added to piece.line
}

func newJSONReader(p textChunk) *jsonReader {
	r := &jsonReader{Decoder: json.NewDecoder(bytes.NewReader(p.text)), textChunk: p}
	r.UseNumber()
	return r
}

// lineAt returns the line of an offset. Offsets must not decrease from call to call.
func (r *jsonReader) lineAt(offset int) int {
	r.line += bytes.Count(r.text[r.countedBytes:offset], newline)
	r.countedBytes = offset
	return r.line
}

// parseJSON returns the tree that the YAML parser would return for the same value.
func parseJSON(p textChunk) ([]*yaml.Node, *fault) {
	root, err := newJSONReader(p).readNode()
	if err != nil {
		return nil, jsonFault(p.text, p.line, err)
	}
	return []*yaml.Node{root}, nil
}

func (r *jsonReader) readNode() (*yaml.Node, error) {
	token, err := r.Token()
	if err != nil {
		return nil, err
	}
	n := &yaml.Node{Kind: yaml.ScalarNode, Line: r.lineAt(int(r.InputOffset()))}
	switch token := token.(type) {
	case string:
		n.Tag, n.Style, n.Value = "!!str", yaml.DoubleQuotedStyle, token
	case json.Number:
		n.Value = token.String()
	case bool:
		n.Value = strconv.FormatBool(token)
	case json.Delim:
		n.Kind = yaml.MappingNode
		if token == '[' {
			n.Kind = yaml.SequenceNode
		}
		return n, r.readChildren(n)
	default:
		n.Value = "null"
	}
	return n, nil
}

func (r *jsonReader) readChildren(n *yaml.Node) error {
	for r.More() {
		child, err := r.readNode()
		if err != nil {
			return err
		}
		n.Content = append(n.Content, child)
	}
	_, err := r.Token()
	return err
}

func jsonTypeMeta(text []byte) typeMeta {
	var head struct{ APIVersion, Kind string }
	_ = json.Unmarshal(text, &head) // A field that is not a string stays empty.
	return typeMeta{head.APIVersion, head.Kind}
}

// jsonItems returns the text of each item of a Kubernetes list in JSON. The caller has validated the JSON, so decoding
// errors are ignored.
func jsonItems(p textChunk) []textChunk {
	r := newJSONReader(p)
	_, _ = r.Token()
	for r.More() {
		if key, _ := r.Token(); key == "items" {
			break
		}
		_ = r.Decode(&json.RawMessage{})
	}
	if open, _ := r.Token(); open != json.Delim('[') {
		return nil
	}
	var items []textChunk
	var raw json.RawMessage
	for r.More() && r.Decode(&raw) == nil {
		end := int(r.InputOffset())
		items = append(items, textChunk{text: p.text[end-len(raw) : end], line: r.lineAt(end - len(raw)), isJSON: true})
	}
	return items
}
