// SPDX-License-Identifier: Apache-2.0

package study

import (
	"fmt"
	"iter"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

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
	names := fieldNames(reflect.TypeOf(into).Elem())
	if n.Kind != yaml.MappingNode {
		return p.at(n, "%s takes fields: %s", what, list(slices.Values(names)))
	}
	for i := 0; i < len(n.Content); i += 2 {
		if key := n.Content[i]; !slices.Contains(names, key.Value) {
			return p.at(key, "%s has no field %q: it has %s", what, key.Value, list(slices.Values(names)))
		}
	}
	if err := n.Decode(into); err != nil {
		return fmt.Errorf("%s: %s: %w", p.name, what, err)
	}
	return nil
}

// Set gives a field a value, in YAML, in all steps that have this field.
func (s Study) Set(field, value string) error {
	found := false
	for _, p := range slices.Concat(s.Steps, s.Quick) {
		if !slices.Contains(fieldNames(reflect.TypeOf(p.Step).Elem()), field) {
			continue
		}
		found = true
		if err := yaml.Unmarshal([]byte(field+": "+value), p.Step); err != nil {
			return fmt.Errorf("%s of %s: %w", field, p.Kind, err)
		}
	}
	if !found {
		return fmt.Errorf("no step of %s has a field %q", s.Name, field)
	}
	return nil
}

// fieldNames returns the YAML names of a struct's exported fields.
func fieldNames(t reflect.Type) []string {
	var names []string
	for _, f := range reflect.VisibleFields(t) {
		if !f.IsExported() {
			continue
		}
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if name == "" {
			name = strings.ToLower(f.Name)
		}
		names = append(names, name)
	}
	return names
}

func list(names iter.Seq[string]) string { return strings.Join(slices.Sorted(names), ", ") }
