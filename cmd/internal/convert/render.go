package convert

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// renderAndValidate serializes the output objects into r.Manifests, validates them, and collects all findings into
// r.Findings.
func (r *Result) renderAndValidate(in *Input, options Options) error {
	var last *Notes
	var stream []byte
	sources := map[string]*Notes{}
	for i, o := range r.outputs {
		options.Progress.Step("writing manifests", i, len(r.outputs))
		name := kindAndName(o.Unstructured)
		switch {
		case o.GetKind() == "Secret":
			return fmt.Errorf("the output would contain %s, which is a bug. Report it", name)
		case sources[name] != nil:
			return fmt.Errorf("the output would contain %s twice. Rename %s, or convert one origin at a time with "+
				"--from", name, o.sourceNotes.object)
		}
		asJSON, asYAML, err := marshalJSONAndYAML(o.Object)
		if err != nil {
			return fmt.Errorf("writing %s: %w", name, err)
		}
		r.Manifests = append(r.Manifests, "---\n"...)
		if o.sourceNotes != last {
			r.Manifests = fmt.Appendf(r.Manifests, "# From %s\n", escapeComment(o.sourceNotes.object))
		}
		r.Manifests, last, sources[name] = append(r.Manifests, asYAML...), o.sourceNotes, o.sourceNotes
		stream = append(append(stream, asJSON...), "\n---\n"...)
	}
	options.Progress.Step("checking manifests", 0, len(r.outputs))
	if err := r.validateOutput(in, options, stream, sources); err != nil {
		return err
	}
	for _, n := range r.notes {
		r.Findings = append(r.Findings, n.findings...)
	}
	return nil
}

// escapeComment escapes text for a YAML comment, so that it stays on one line and has only characters that YAML allows.
func escapeComment(text string) string {
	return strings.Trim(fmt.Sprintf("%+q", escape.Line(text)), `"`)
}

func marshalJSONAndYAML(object Map) (asJSON, asYAML []byte, err error) {
	plain, err := toJSONValue(object)
	if err != nil {
		return nil, nil, err
	}
	if asJSON, err = json.Marshal(plain); err != nil {
		return nil, nil, err
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := encoder.Encode(yamlNode("", plain)); err != nil {
		return nil, nil, err
	}
	err = encoder.Close()
	return asJSON, out.Bytes(), err
}

// toJSONValue converts a value so that it consists only of maps, slices, strings, booleans, numbers and nil. It drops
// null fields.
func toJSONValue(value any) (any, error) {
	switch v := value.(type) {
	case nil, string, bool, int, int64, json.Number:
		return v, nil
	case []any:
		return toJSONList(v)
	case []Map:
		return toJSONList(v)
	case []string:
		return toJSONList(v)
	case Map:
		return toJSONMap(v)
	}
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	var decoded any
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(&decoded); err != nil {
		return nil, err
	}
	return toJSONValue(decoded)
}

func toJSONList[T any](list []T) (_ any, err error) {
	if list == nil {
		return nil, nil
	}
	out := make([]any, len(list))
	for i, item := range list {
		if out[i], err = toJSONValue(item); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func toJSONMap(fields Map) (any, error) {
	if fields == nil {
		return nil, nil
	}
	out := make(Map, len(fields))
	for name, field := range fields {
		plain, err := toJSONValue(field)
		if err != nil {
			return nil, err
		}
		if plain != nil {
			out[name] = plain
		}
	}
	return out, nil
}

// leadingYAMLKeys are written before all other keys, in this order. The remaining keys are sorted.
var leadingYAMLKeys = []string{"apiVersion", "group", "kind", "metadata", "name", "namespace", "sectionName", "labels",
	"type", "gatewayClassName", "parentRef", "parentRefs", "targetRefs", "hostname", "hostnames", "protocol", "scheme",
	"matches", "path", "filters", "backendRefs", "port", "requests", "per"}

func compareYAMLKeys(a, b string) int {
	rank := func(key string) uint { return uint(slices.Index(leadingYAMLKeys, key)) } // -1 (not found) sorts last
	return cmp.Or(cmp.Compare(rank(a), rank(b)), strings.Compare(a, b))
}

// yamlNode returns the YAML node for a decoded JSON value. key is the map key under which the value appears, or "".
func yamlNode(key string, value any) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode}
	switch v := value.(type) {
	case Map:
		n.Kind = yaml.MappingNode
		for _, k := range slices.SortedFunc(maps.Keys(v), compareYAMLKeys) {
			n.Content = append(n.Content, yamlNode("", k), yamlNode(k, v[k]))
		}
	case []any:
		n.Kind = yaml.SequenceNode
		for _, item := range v {
			n.Content = append(n.Content, yamlNode("", item))
		}
	case string:
		return stringNode(v)
	case nil:
		n.Value = "null"
	default:
		n.Value = fmt.Sprint(v)
	}
	if n.Kind != yaml.ScalarNode && fitsOnLine(n) &&
		!slices.Contains([]string{"metadata", "spec", "labels", "annotations", "data"}, key) {
		n.Style = yaml.FlowStyle
	}
	return n
}

// yaml11NonStringPattern matches the strings that kubectl, which reads YAML 1.1, parses as a boolean, a number or a
// merge key.
var yaml11NonStringPattern = regexp.MustCompile(`^(?i:y|n|yes|no|on|off|<<|=|[-+]?[0-9][0-9_:.]*:[0-9_.]+)$`)

// yaml11FirstChars holds the characters with which a match of yaml11NonStringPattern can start. Checking the first
// character lets most strings skip the regular expression.
const yaml11FirstChars = "yYnNoO<=-+0123456789"

func stringNode(s string) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s}
	if len(s) > 0 && strings.Contains(yaml11FirstChars, s[:1]) && yaml11NonStringPattern.MatchString(s) ||
		escape.Text(s) != s {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// fitsOnLine reports whether a map or a list has only scalars, and fits on a line.
func fitsOnLine(n *yaml.Node) bool {
	width := 0
	for _, c := range n.Content {
		if c.Kind != yaml.ScalarNode || strings.Contains(c.Value, "\n") {
			return false
		}
		width += len(c.Value) + 2
	}
	return width <= 90
}
