package gitops

import (
	"bytes"
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/kinds"
)

// patch holds enough of a kustomize patch to tell which objects it may change.
type patch struct {
	// text is the patch's entry in the kustomization as YAML, followed by the content of the patch file, if any.
	text       []byte
	hasTarget  bool           // a target selects the objects; otherwise the patch's text names one object
	targetKind *regexp.Regexp // matches the kinds that the target selects
	targetName *regexp.Regexp
}

// addPatches records the patches of a kustomization. l.files must already hold all files.
func (l *repoLayout) addPatches(dir string, k *kustomization) {
	for _, entry := range k.patches() {
		text, _ := yaml.Marshal(entry) // cannot fail: the entry was decoded from YAML
		fields, _ := entry.(map[string]any)
		text = append(text, l.files[filepath.Join(dir, changeFilePath(entry))].Data...)
		l.patches[dir] = append(l.patches[dir], patch{text: text, hasTarget: fields["target"] != nil,
			targetKind: compileSelector(stringAt(entry, "target", "kind")),
			targetName: compileSelector(stringAt(entry, "target", "name"))})
	}
}

// compileSelector compiles a field of a patch target, which is a regular expression for the whole value. A missing or
// invalid expression matches everything.
func compileSelector(expression string) *regexp.Regexp {
	compiled, err := regexp.Compile("^(?:" + cmp.Or(expression, ".*") + ")$")
	if err != nil {
		return regexp.MustCompile("")
	}
	return compiled
}

func (p patch) mayChange(ref member.Ref) bool {
	if p.hasTarget {
		return p.targetKind.MatchString(ref.Kind) && p.targetName.MatchString(ref.Name)
	}
	return bytes.Contains(p.text, []byte(ref.Kind)) && bytes.Contains(p.text, []byte(ref.Name))
}

// isPatched reports whether a kustomization in one of the directories may patch an object.
func (l *repoLayout) isPatched(ref member.Ref, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return slices.ContainsFunc(l.patches[dir], func(p patch) bool { return p.mayChange(ref) })
	})
}

// routingKindRegexp searches unparsed text for the kinds that affect routing.
var routingKindRegexp = regexp.MustCompile(
	`kind"?:.*\b((HTTP|GRPC|TLS|TCP|UDP)Route|Gateway|GatewayClass|ListenerSet|` +
		`ReferenceGrant|BackendTLSPolicy|XBackendTrafficPolicy|EnvoyFleet|` +
		strings.Join(kinds.Names(kinds.OwnEndpoints), "|") + `)\b`)

// fieldsAffectingRouting returns the fields of a directory's kustomization that may affect routing.
func (l *repoLayout) fieldsAffectingRouting(dir string) (fields []string) {
	k := l.kustomizations[dir]
	patched := slices.ContainsFunc(l.patches[dir], func(p patch) bool {
		return p.hasTarget && p.targetKind.MatchString("HTTPRoute") || routingKindRegexp.Match(p.text)
	})
	remote := slices.ContainsFunc(slices.Concat(k.Resources, k.Bases, k.Components), func(name string) bool {
		return !l.wasRead(filepath.Join(dir, name))
	})
	for name, used := range map[string]bool{"patches": patched, "namePrefix": k.NamePrefix != "",
		"nameSuffix": k.NameSuffix != "", "replacements": len(k.Replacements) > 0, "vars": len(k.Vars) > 0,
		"transformers": len(k.Transformers) > 0, "resources from elsewhere": remote} {
		if used {
			fields = append(fields, name)
		}
	}
	slices.Sort(fields)
	return fields
}

func (l *repoLayout) wasRead(path string) bool {
	_, file := l.files[path]
	return file || l.kustomizations[path] != nil
}
