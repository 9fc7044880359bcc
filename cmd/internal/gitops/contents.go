package gitops

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// Contents holds the objects that a set of files declares, and the problems found in the files.
type Contents struct {
	Objects  []member.Object     // the valid objects, as directory.Decode returns them
	Problems []member.Problem    // sorted by file and line
	Refused  map[member.Ref]bool // objects that are declared, but are invalid or in Deferred
	// SourcePositions maps each object in Objects to the FILE:LINE of its declaration. It omits namespaces that are
	// used but not declared.
	SourcePositions map[member.Ref]string
	Experimental    []member.Ref       // objects that only the CRDs of the experimental channel accept
	ForeignPolicies []manifest.Skipped // policies of other implementations; their problems are in Problems
	Deferred        []Deferred
	Unrendered      []Unrendered

	SkippedKinds map[string]int // number of skipped objects of each unrelated kind
	SkippedFiles []string       // files that are not manifests
	Charts       int            // number of Helm charts that the manifests install

	creators             []objectCreator
	mayHaveFluxVariables bool // Flux may substitute variables in the manifests
}

// Deferred is an object that is complete only after a tool has decrypted it, patched it, or substituted its variables.
type Deferred struct {
	Ref      member.Ref // zero if the object's name is encrypted too
	Why      string
	Problems []member.Problem // the problems to report if the object is needed in its present form
}

// Unrendered is a file that may add or change routes, but whose effect is unknown without running Helm or kustomize.
type Unrendered struct {
	File    string
	Message string // ends with the remedy
}

// loader builds Contents.
type loader struct {
	Contents
	layout           *repoLayout
	defaultNamespace string
	seenHashes       map[string]bool // hashes of the objects loaded so far
}

// Load parses and validates the files. The argument is the default namespace, for objects whose manifest, kustomization
// and Flux Kustomization set none; "" means "default".
func (files Files) Load(defaultNamespace string) *Contents {
	l := &loader{layout: newLayout(files), defaultNamespace: defaultNamespace, seenHashes: map[string]bool{},
		Contents: Contents{Refused: map[member.Ref]bool{}, SkippedKinds: map[string]int{},
			SourcePositions: map[member.Ref]string{}}}
	l.mayHaveFluxVariables = l.layout.usesFlux
	parsed := map[string]manifest.File{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if file, ok := l.load(name, files[name]); ok {
			parsed[name] = file
			for _, e := range file.Entries {
				l.SourcePositions[e.Ref] = cmp.Or(l.SourcePositions[e.Ref], fmt.Sprintf("%s:%d", name, e.Line))
			}
		} else {
			l.SkippedFiles = append(l.SkippedFiles, name)
		}
	}
	l.Objects, l.Problems = directory.Merge(parsed)
	// Remove duplicate problems: a kustomize base is parsed once for each target namespace.
	l.Problems = slices.Compact(l.Problems)
	return &l.Contents
}

// load parses a file, and reports whether it is a manifest.
func (l *loader) load(name string, f File) (manifest.File, bool) {
	path := absPath(name)
	switch {
	case f.TooLarge:
		return manifest.File{Problems: []member.Problem{manifest.TooLarge(name, manifest.MaxFile)}}, true
	case hasKustomizationName(path) && l.layout.kustomizations[filepath.Dir(path)] != nil:
		l.addKustomization(name, filepath.Dir(path))
	case !f.Found:
		return l.parse(name, f)
	case l.layout.isChartTemplate(path):
		if bytes.Contains(f.Data, []byte("gateway.networking.")) || bytes.Contains(f.Data, []byte("parentRefs")) {
			l.Unrendered = append(l.Unrendered, Unrendered{name,
				"it is a template of a chart: check the output of helm template"})
		}
	case !l.layout.isAuxiliary(path):
		return l.parse(name, f)
	}
	return manifest.File{}, false
}

// parse parses a file once for each namespace that its objects are placed in.
func (l *loader) parse(name string, f File) (all manifest.File, isManifest bool) {
	path := absPath(name)
	listed := !f.Found || len(l.layout.includers[path]) > 0
	placed := l.layout.targetNamespacesOf(path)
	for _, namespace := range placed.namespaces() {
		file := manifest.Options{Namespace: cmp.Or(namespace, l.defaultNamespace), Override: namespace != "",
			Kustomize: len(l.layout.includersOf(path)) > 0}.Parse(name, f.Data)
		if !listed && (file.Foreign || file.Broken && !mayBeManifest(f.Data)) {
			return all, false
		}
		maps.Copy(l.Refused, file.Refused)
		all.Entries = append(all.Entries, l.dropDuplicates(l.deferPatchedRoutes(name, file.Entries, placed[namespace]))...)
		all.Problems = append(all.Problems, l.addSkipped(file)...)
	}
	return all, true
}

// mayBeManifest guesses whether unparsable text was meant as a manifest. Zero bytes are a sign of UTF-16.
func mayBeManifest(text []byte) bool {
	return bytes.Contains(text, []byte("apiVersion")) || routingKindRegexp.Match(text) || bytes.Contains(text, []byte{0})
}

// deferPatchedRoutes returns the entries without the routes that a kustomization in one of the directories may patch,
// and adds those routes to Deferred. Without its patched hostnames or parents, a route from a kustomize base would seem
// to be unattached, or to conflict with the route of another overlay.
func (l *loader) deferPatchedRoutes(name string, entries []manifest.Entry, dirs []string) []manifest.Entry {
	return slices.DeleteFunc(entries, func(e manifest.Entry) bool {
		if !strings.HasSuffix(e.Ref.Kind, "Route") || !l.layout.isPatched(e.Ref, dirs) {
			return false
		}
		const why = "a kustomization patches it"
		l.Deferred = append(l.Deferred, Deferred{e.Ref, why, []member.Problem{{File: name, Document: e.Document,
			Line: e.Line, Object: e.Ref.String(), Message: why + ". Use the output of kubectl kustomize"}}})
		return true
	})
}

// dropDuplicates removes the objects that are identical to one loaded earlier. Such a duplicate is no error, because
// kubectl just applies it again, to no effect.
func (l *loader) dropDuplicates(entries []manifest.Entry) (out []manifest.Entry) {
	for _, e := range entries {
		if l.seenHashes[e.Hash] {
			continue
		}
		l.seenHashes[e.Hash] = true
		out = append(out, e)
		if e.Experimental {
			l.Experimental = append(l.Experimental, e.Ref)
		}
	}
	return out
}

// addSkipped records the skipped objects of a file. It returns the file's problems, without those that will disappear
// once SOPS has decrypted the file or Flux has substituted its variables.
func (l *loader) addSkipped(file manifest.File) []member.Problem {
	solved := map[member.Problem]bool{}
	for _, s := range file.Skipped {
		switch {
		case s.Why == manifest.Unrelated:
			l.SkippedKinds[s.Ref.Kind]++
			l.addCreator(s)
		case s.Why == manifest.ForeignPolicy:
			l.ForeignPolicies = append(l.ForeignPolicies, s)
		case s.Why == manifest.Encrypted || l.mayHaveFluxVariables:
			l.Deferred = append(l.Deferred, Deferred{s.Ref, whyDeferred(s), s.Problems})
			for _, p := range s.Problems {
				solved[p] = true
			}
		}
	}
	return slices.DeleteFunc(file.Problems, func(p member.Problem) bool { return solved[p] })
}

func whyDeferred(s manifest.Skipped) string {
	if s.Why == manifest.Encrypted {
		return "it is encrypted with SOPS"
	}
	return "it has variables for Flux in " + s.Problems[0].Field
}

func (l *loader) addKustomization(name, dir string) {
	if fields := l.layout.fieldsAffectingRouting(dir); len(fields) > 0 {
		l.Unrendered = append(l.Unrendered, Unrendered{name, fmt.Sprintf(
			"kustomize was not run for its %s: check the output of kubectl kustomize", strings.Join(fields, ", "))})
	}
	k := l.layout.kustomizations[dir]
	l.Charts += len(k.HelmCharts)
	for _, outer := range l.layout.targetNamespacesOf(dir).namespaces() {
		l.addGenerators(name, k, func(own string) string {
			return cmp.Or(outer, k.Namespace, own, l.defaultNamespace, "default")
		})
	}
}
