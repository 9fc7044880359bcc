// SPDX-License-Identifier: Apache-2.0

package study

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"
)

// file is the structure of a study file.
type file struct {
	About string      `yaml:"about"`
	Alone bool        `yaml:"alone"`
	Steps []yaml.Node `yaml:"steps"`
	Quick []yaml.Node `yaml:"quick"`
}

// parser converts the YAML nodes of one file to steps.
type parser struct {
	name  string
	kinds Kinds
	needs Need
}

// Parse parses a study file. Errors contain the line, and list the valid alternatives.
func Parse(name string, text []byte, kinds Kinds) (Study, error) {
	p := &parser{name: name, kinds: kinds}
	var root yaml.Node
	if err := yaml.Unmarshal(text, &root); err != nil {
		return Study{}, fmt.Errorf("%s: %w", name, err)
	}
	if len(root.Content) == 0 {
		return Study{}, fmt.Errorf("%s is empty: want about and steps", name)
	}
	var f file
	if err := p.decode(root.Content[0], &f, "a study"); err != nil {
		return Study{}, err
	}
	s := Study{Name: strings.TrimSuffix(path.Base(name), path.Ext(name)), About: f.About, Alone: f.Alone}
	if len(f.Steps) == 0 {
		return Study{}, p.at(root.Content[0], "a study needs steps: a list of %s", list(maps.Keys(kinds)))
	}
	var err error
	if s.Steps, err = p.steps(f.Steps); err != nil {
		return Study{}, err
	}
	if s.Quick, err = p.steps(f.Quick); err != nil {
		return Study{}, err
	}
	s.Needs = p.needs
	return s, nil
}

func (p *parser) at(n *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", p.name, n.Line, fmt.Sprintf(format, args...))
}

func (p *parser) steps(nodes []yaml.Node) ([]Planned, error) {
	var all []Planned
	for i := range nodes {
		step, err := p.step(&nodes[i])
		if err != nil {
			return nil, err
		}
		all = append(all, step)
	}
	return all, nil
}

// step parses `kind: {field: value}`, or `kind` alone.
func (p *parser) step(n *yaml.Node) (Planned, error) {
	name, fields := n, (*yaml.Node)(nil)
	if n.Kind == yaml.MappingNode && len(n.Content) == 2 {
		name, fields = n.Content[0], n.Content[1]
	}
	kind, known := p.kinds[name.Value]
	if name.Kind != yaml.ScalarNode || !known {
		return Planned{}, p.at(name, "%q is not a kind of step: use one of %s", name.Value, list(maps.Keys(p.kinds)))
	}
	step := kind.New()
	if fields != nil && fields.Tag != "!!null" {
		if err := p.decode(fields, step, name.Value); err != nil {
			return Planned{}, err
		}
	}
	p.needs = max(p.needs, kind.Needs)
	return Planned{Kind: name.Value, Step: step}, nil
}

// decode decodes a mapping into the struct to which into points, and rejects unknown fields.
func (p *parser) decode(n *yaml.Node, into any, what string) error {
	fields := fieldTypes(into)
	if n.Kind != yaml.MappingNode {
		return p.at(n, "%s takes fields: %s", what, list(maps.Keys(fields)))
	}
	for pair := range slices.Chunk(n.Content, 2) {
		key, value := pair[0], pair[1]
		t, known := fields[key.Value]
		if !known {
			return p.at(key, "%s has no field %q: it has %s", what, key.Value, list(maps.Keys(fields)))
		}
		if err := check(value, t); err != nil {
			return p.at(value, "%s of %s %v", key.Value, what, err)
		}
	}
	if err := n.Decode(into); err != nil {
		return fmt.Errorf("%s: %s: %w", p.name, what, err)
	}
	return nil
}

// Set gives a field a value, in YAML, in all steps that have this field.
func (s Study) Set(field, value string) error {
	var given yaml.Node
	if err := yaml.Unmarshal([]byte(value), &given); err != nil {
		return fmt.Errorf("%s: %w", field, err)
	}
	found := false
	for _, p := range slices.Concat(s.Steps, s.Quick) {
		t, has := fieldTypes(p.Step)[field]
		if !has {
			continue
		}
		found = true
		for _, n := range given.Content { // An empty value has no node.
			if err := check(n, t); err != nil {
				return fmt.Errorf("%s of %s %w", field, p.Kind, err)
			}
		}
		if err := yaml.Unmarshal([]byte(field+": "+value), p.Step); err != nil {
			return fmt.Errorf("%s of %s: %w", field, p.Kind, err)
		}
	}
	if !found {
		return fmt.Errorf("no step of %s has a field %q", s.Name, field)
	}
	return nil
}

// fieldTypes returns the types of a struct's exported fields, by their YAML names. The argument points to the struct.
func fieldTypes(of any) map[string]reflect.Type {
	types := map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(reflect.TypeOf(of).Elem()) {
		if f.IsExported() {
			name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
			types[cmp.Or(name, strings.ToLower(f.Name))] = f.Type
		}
	}
	return types
}

// valueForms describes the values that fields take.
var valueForms = map[reflect.Type]string{
	reflect.TypeFor[int]():           "one whole number",
	reflect.TypeFor[float64]():       "one number",
	reflect.TypeFor[bool]():          "true or false",
	reflect.TypeFor[string]():        "one text",
	reflect.TypeFor[time.Duration](): "one duration, such as 30s",
	reflect.TypeFor[[]int]():         "a list of whole numbers, such as [10, 100]",
	reflect.TypeFor[[]string]():      "a list of names",
	reflect.TypeFor[[]yaml.Node]():   "a list of steps",
}

// check returns an error if a value does not fit a field of type t. The error's text is meant to follow the field's
// name.
func check(value *yaml.Node, t reflect.Type) error {
	if value.Decode(reflect.New(t).Interface()) == nil {
		return nil
	}
	want := cmp.Or(valueForms[t], t.String())
	switch {
	case value.Kind == yaml.ScalarNode:
		return fmt.Errorf("takes %s, not %q", want, value.Value)
	case value.Kind == yaml.SequenceNode && t.Kind() != reflect.Slice:
		return fmt.Errorf("takes %s, not a list: write the step once for each value", want)
	default:
		return fmt.Errorf("takes %s", want)
	}
}

func list(names iter.Seq[string]) string { return strings.Join(slices.Sorted(names), ", ") }
