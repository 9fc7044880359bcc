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
	Patched bool // a kustomization may patch the object
}

// RawContents holds the unvalidated objects that a set of files declares, for callers that read kinds other than
// Fleetgate's.
type RawContents struct {
	Objects   []RawObject
	Problems  []member.Problem
	Templates []string // chart templates, which only Helm can render
	Encrypted []string // files that git-crypt has locked
}

// LoadRaw returns the objects of the given kinds, without validating them. It assigns their namespaces as Load does.
func (files Files) LoadRaw(defaultNamespace string, kinds []string) RawContents {
	var out RawContents
	layout := newLayout(files)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, path := files[name], absPath(name)
		switch {
		case f.TooLarge:
			out.Problems = append(out.Problems, manifest.TooLarge(name, manifest.MaxFile))
		case hasKustomizationName(path) && hasKustomizeAPIVersion(f.Data):
		case f.Found && bytes.HasPrefix(f.Data, []byte("\x00GITCRYPT")):
			out.Encrypted = append(out.Encrypted, name)
		case f.Found && layout.isChartTemplate(path):
			out.Templates = append(out.Templates, name)
		case !f.Found || !layout.isAuxiliary(path):
			out.parse(layout, name, f, manifest.Options{Raw: true, Kinds: kinds, Namespace: defaultNamespace})
		}
	}
	out.Problems = slices.Compact(out.Problems)
	return out
}

// parse parses a file once for each namespace that its objects are placed in.
func (c *RawContents) parse(l *repoLayout, name string, f File, base manifest.Options) {
	path := absPath(name)
	listed := !f.Found || len(l.includers[path]) > 0
	placed := l.targetNamespacesOf(path)
	for _, namespace := range placed.namespaces() {
		o := base
		o.Namespace, o.Override = cmp.Or(namespace, base.Namespace), namespace != ""
		o.Kustomize = len(l.includersOf(path)) > 0
		file := o.Parse(name, f.Data)
		if !listed && (file.Foreign || file.Broken && !mayDeclareKinds(f.Data, o.Kinds)) {
			return
		}
		c.Problems = append(append(c.Problems, file.Problems...), misspeltKinds(name, f.Data, o.Kinds)...)
		for _, raw := range file.Raw {
			c.Objects = append(c.Objects, RawObject{raw, name, l.isPatched(raw.Ref, placed[namespace])})
		}
	}
}

var kindLineRegexp = regexp.MustCompile(`^kind: +["']?([^\s"']+)`)

// misspeltKinds returns a problem for each object whose kind is a misspelling of one of kinds. The object would
// otherwise be skipped as unrelated.
func misspeltKinds(name string, text []byte, kinds []string) (problems []member.Problem) {
	number := 0
	for line := range bytes.Lines(text) {
		number++
		m := kindLineRegexp.FindSubmatch(line)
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

// mayDeclareKinds guesses whether unparsable text was meant to declare one of the kinds. Zero bytes are a sign of
// UTF-16.
func mayDeclareKinds(text []byte, kinds []string) bool {
	return bytes.Contains(text, []byte{0}) || bytes.Contains(text, []byte("apiVersion")) &&
		slices.ContainsFunc(kinds, func(kind string) bool { return bytes.Contains(text, []byte(kind)) })
}
