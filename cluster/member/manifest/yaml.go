package manifest

import (
	"encoding/base64"
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fleetgate/fleetgate/cluster/suggest"
)

// fault is a mistake at a position of a document, before the object that it belongs to is known.
type fault struct {
	line    int
	field   string
	message string

	value       string // the value that the message quotes, "" = none
	unknown     bool   // the field is unknown, so its value does not matter
	wantsObject bool   // the value must be an object, and is not
}

func (f *fault) Error() string { return f.message }

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// converter converts nodes to the values that encoding/json would return, but with int64 for integers, as in API
// servers. The caller has measured the node, so its aliases are harmless.
type converter struct {
	lenient   bool // leave out what is at fault, and let the last of two equal keys win
	kustomize bool // see Options.Kustomize
}

func (c converter) convert(n *yaml.Node, path string, depth int) (any, *fault) {
	if depth > maxDepth {
		return nil, &fault{line: n.Line, message: fmt.Sprintf(
			"the document is nested more than %d levels deep. Flatten it", maxDepth)}
	}
	switch n = resolveAlias(n); n.Kind {
	case yaml.MappingNode:
		return c.convertMap(n, path, depth)
	case yaml.SequenceNode:
		list := make([]any, 0, len(n.Content))
		for i, item := range n.Content {
			v, f := c.convert(item, path+"["+strconv.Itoa(i)+"]", depth+1)
			if f != nil && !c.lenient {
				return nil, f
			}
			list = append(list, v)
		}
		return list, nil
	default:
		return c.scalar(n, path)
	}
}

// convertMap converts a map. A key may be repeated with the same value, as the labels of many charts are. With another
// value it is a fault: kubectl would drop the first in silence, and kustomize and Flux refuse it.
func (c converter) convertMap(n *yaml.Node, path string, depth int) (any, *fault) {
	out := make(map[string]any, len(n.Content)/2)
	lines := make(map[string]int, len(n.Content)/2)
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, val := resolveAlias(n.Content[i]), n.Content[i+1]
		child := joinPath(path, key.Value)
		v, f := c.convert(val, child, depth+1)
		first, twice := lines[key.Value]
		switch {
		case f != nil:
		case key.Kind != yaml.ScalarNode:
			f = &fault{line: key.Line, field: path,
				message: "a key is not a string. Write the key as a plain string; if the file is a template, render it first"}
		case isMerge(key):
			f = c.merge(out, v, val.Line, path)
		case twice && !c.lenient && !reflect.DeepEqual(out[key.Value], v):
			f = &fault{line: key.Line, field: child,
				message: fmt.Sprintf("the field is already set in line %d. Remove one of the two", first)}
		default:
			out[key.Value], lines[key.Value] = v, key.Line
		}
		if f != nil && !c.lenient {
			return nil, f
		}
	}
	return out, nil
}

func isMerge(key *yaml.Node) bool { return key.Value == "<<" && key.ShortTag() == "!!merge" }

// merge adds the fields of a merge key (<<). Of several maps, the first wins. As in kubectl, and unlike in the YAML
// specification, they replace the fields above the merge key.
func (c converter) merge(out map[string]any, value any, line int, path string) *fault {
	sources, ok := value.([]any)
	if !ok {
		sources = []any{value}
	}
	if c.kustomize {
		sources = append([]any{maps.Clone(out)}, sources...)
	}
	for _, source := range slices.Backward(sources) {
		m, ok := source.(map[string]any)
		if !ok {
			return &fault{line: line, field: path,
				message: "a merge key (<<) refers to a value that is not a map. Refer to an anchor of a map"}
		}
		maps.Copy(out, m)
	}
	return nil
}

// lookup returns the value that the converter would give to a key of a map, or nil. n may be nil.
func lookup(n *yaml.Node, key string) *yaml.Node {
	if n == nil || resolveAlias(n).Kind != yaml.MappingNode {
		return nil
	}
	pairs := resolveAlias(n).Content
	for i := len(pairs) - 2; i >= 0; i -= 2 {
		name, value := resolveAlias(pairs[i]), resolveAlias(pairs[i+1])
		if name.Value == key {
			return value
		}
		if !isMerge(name) {
			continue
		}
		sources := []*yaml.Node{value}
		if value.Kind == yaml.SequenceNode {
			sources = value.Content
		}
		for _, source := range sources {
			if found := lookup(source, key); found != nil {
				return found
			}
		}
	}
	return nil
}

// textOf returns the text of a node if it is a string. n may be nil.
func textOf(n *yaml.Node) string {
	if n == nil || n.Kind != yaml.ScalarNode || n.ShortTag() != "!!str" {
		return ""
	}
	return n.Value
}

func resolveAlias(n *yaml.Node) *yaml.Node {
	for n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n
}

// scalar converts a scalar. Dates stay strings, as in JSON. yes, no, on and off are booleans, as in kubectl: a manifest
// that works here must not fail there.
func (c converter) scalar(n *yaml.Node, path string) (any, *fault) {
	const explicit = yaml.SingleQuotedStyle | yaml.DoubleQuotedStyle | yaml.LiteralStyle | yaml.FoldedStyle |
		yaml.TaggedStyle
	if n.Style&explicit == 0 && !c.kustomize {
		if b, ok := oldBooleans[n.Value]; ok {
			return b, nil
		}
	}
	switch n.ShortTag() {
	case "!!null":
		return nil, nil
	case "!!bool":
		var b bool
		return decodeScalar(n, path, &b, func() any { return b })
	case "!!int":
		var i int64
		return decodeScalar(n, path, &i, func() any { return i })
	case "!!float":
		var f float64
		v, wrong := decodeScalar(n, path, &f, func() any { return f })
		if wrong == nil && (math.IsNaN(f) || math.IsInf(f, 0)) {
			return nil, &fault{line: n.Line, field: path,
				message: "the value is not a finite number. Write a number, or quote it if it is a string"}
		}
		if wrong == nil && f == math.Trunc(f) && math.Abs(f) < 1<<53 { // kubectl sends 80.0 as 80
			return int64(f), nil
		}
		return v, wrong
	case "!!binary":
		raw, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(n.Value), ""))
		if err != nil {
			return nil, &fault{line: n.Line, field: path,
				message: "the value is tagged !!binary, but is not valid base64. Correct it, or remove the tag"}
		}
		return string(raw), nil
	default:
		return n.Value, nil
	}
}

var oldBooleans = map[string]bool{
	"y": true, "Y": true, "yes": true, "Yes": true, "YES": true, "on": true, "On": true, "ON": true,
	"n": false, "N": false, "no": false, "No": false, "NO": false, "off": false, "Off": false, "OFF": false,
}

func decodeScalar(n *yaml.Node, path string, into any, get func() any) (any, *fault) {
	if err := n.Decode(into); err != nil {
		return nil, &fault{line: n.Line, field: path, message: fmt.Sprintf(
			"the number %q is out of range. Write a smaller number, or quote it if it is a string", n.Value)}
	}
	return get(), nil
}

// joinPath formats field paths as API servers do: a key that contains a dot, a slash or a bracket is put in brackets.
func joinPath(path, key string) string {
	switch {
	case strings.ContainsAny(key, ".[]/"):
		return path + "[" + key + "]"
	case path == "":
		return key
	default:
		return path + "." + key
	}
}

var pathPart = regexp.MustCompile(`\[[^\]]*\]|[^.\[]+`)

// lineOf returns the line of a field. If the field is missing, it returns the line of the deepest existing part of its
// path.
func lineOf(root *yaml.Node, path string) int {
	_, line := nodeAt(root, path)
	return line
}

// nodeAt returns the deepest existing part of a path, and its line.
func nodeAt(root *yaml.Node, path string) (node *yaml.Node, line int) {
	node, line = root, root.Line
	for _, part := range pathPart.FindAllString(path, -1) {
		next, at := child(resolveAlias(node), strings.Trim(part, "[]"))
		if next == nil {
			break
		}
		node, line = next, at
	}
	return resolveAlias(node), line
}

// child returns the value of a map key or list item, and the line where it begins.
func child(n *yaml.Node, part string) (*yaml.Node, int) {
	switch n.Kind {
	case yaml.MappingNode:
		for i := 0; i+1 < len(n.Content); i += 2 {
			if n.Content[i].Value == part {
				return n.Content[i+1], n.Content[i].Line
			}
		}
	case yaml.SequenceNode:
		if i, err := strconv.Atoi(part); err == nil && i >= 0 && i < len(n.Content) {
			return n.Content[i], n.Content[i].Line
		}
	}
	return nil, 0
}

// unknownField returns the fault for a field that the schema does not have.
func unknownField(root *yaml.Node, path string, known []string) fault {
	name := path[strings.LastIndexAny(path, ".]")+1:]
	remedy := "Remove it"
	if slices.Contains(known, "anyOf") && strings.HasPrefix(name, "value") { // without it, any value would match
		remedy = "Write the values as a list, like anyOf: [a, b]"
	} else if guess := suggest.Nearest(name, known); guess != "" {
		remedy = fmt.Sprintf("Did you mean %q?", guess)
	} else if len(known) > 0 {
		remedy = "Remove it; known here: " + strings.Join(slices.Sorted(slices.Values(known)), ", ")
	}
	return fault{line: lineOf(root, path), field: path, message: "unknown field. " + remedy, unknown: true}
}
