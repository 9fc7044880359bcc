package gitops

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// RawObject is an object that is not validated.
type RawObject struct {
	manifest.Raw
	File    string
	Patched bool // a kustomization may change it
}

// RawContents is what files declare, for a reader of other kinds than Fleetgate's.
type RawContents struct {
	Objects   []RawObject
	Problems  []member.Problem
	Templates []string // files of charts, which only Helm can read
	Encrypted []string // files that git-crypt has locked
}

// LoadRaw returns the objects of some kinds. It places them into namespaces as Load does.
func (files Files) LoadRaw(namespace string, kinds []string) RawContents {
	var out RawContents
	layout := newLayout(files)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, path := files[name], absolute(name)
		switch {
		case f.TooLarge:
			out.Problems = append(out.Problems, manifest.TooLarge(name, manifest.MaxFile))
		case isKustomization(path) && isKustomize(f.Data):
		case f.Found && bytes.HasPrefix(f.Data, []byte("\x00GITCRYPT")):
			out.Encrypted = append(out.Encrypted, name)
		case f.Found && layout.isTemplate(path):
			out.Templates = append(out.Templates, name)
		case !f.Found || !layout.isInput(path):
			out.parse(layout, name, f, manifest.Options{Raw: true, Kinds: kinds, Namespace: namespace})
		}
	}
	out.Problems = slices.Compact(out.Problems)
	return out
}

// parse parses a file once for each namespace that it is put into.
func (c *RawContents) parse(l *layout, name string, f File, base manifest.Options) {
	path := absolute(name)
	listed := !f.Found || len(l.includers[path]) > 0
	placed := l.placementsOf(path)
	for _, namespace := range placed.namespaces() {
		o := base
		o.Namespace, o.Override = cmp.Or(namespace, base.Namespace), namespace != ""
		o.Kustomize = len(l.includersOf(path)) > 0
		file := o.Parse(name, f.Data)
		if !listed && (file.Foreign || file.Broken && !mayDeclare(f.Data, o.Kinds)) {
			return
		}
		c.Problems = append(append(c.Problems, file.Problems...), misspeltKinds(name, f.Data, o.Kinds)...)
		for _, raw := range file.Raw {
			c.Objects = append(c.Objects, RawObject{raw, name, l.isPatched(raw.Ref, placed[namespace])})
		}
	}
}

var kindLine = regexp.MustCompile(`^kind: +["']?([^\s"']+)`)

// misspeltKinds finds objects that would be skipped as unrelated, although they are meant as one of the kinds.
func misspeltKinds(name string, text []byte, kinds []string) (problems []member.Problem) {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		m := kindLine.FindSubmatch(line)
		if m == nil || slices.Contains(kinds, string(m[1])) {
			continue
		}
		plain := strings.TrimRight(norm.NFKC.String(string(m[1])), ".,;")
		if i := slices.IndexFunc(kinds, func(kind string) bool { return strings.EqualFold(kind, plain) }); i >= 0 {
			problems = append(problems, member.Problem{File: name, Line: number,
				Message: fmt.Sprintf("there is no kind %s. Write %s", m[1], kinds[i])})
		}
	}
	return problems
}

// mayDeclare judges a text that cannot be parsed. Zero bytes are a sign of UTF-16.
func mayDeclare(text []byte, kinds []string) bool {
	return bytes.Contains(text, []byte{0}) || bytes.Contains(text, []byte("apiVersion")) &&
		slices.ContainsFunc(kinds, func(kind string) bool { return bytes.Contains(text, []byte(kind)) })
}
