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

// patch is a patch of a kustomization, as far as needed to tell which objects it may change.
type patch struct {
	text   []byte         // text of the patch and of its file
	target bool           // the patch selects its objects with a target; otherwise its text names one
	kind   *regexp.Regexp // matches the kinds that the target selects
	name   *regexp.Regexp
}

// addPatches notes the patches of a kustomization. It needs all files.
func (l *layout) addPatches(dir string, k *kustomization) {
	for _, entry := range k.patches() {
		text, _ := yaml.Marshal(entry) // it came from YAML
		fields, _ := entry.(map[string]any)
		text = append(text, l.files[filepath.Join(dir, pathOf(entry))].Data...)
		l.patches[dir] = append(l.patches[dir], patch{text: text, target: fields["target"] != nil,
			kind: selector(field(entry, "target", "kind")), name: selector(field(entry, "target", "name"))})
	}
}

// selector compiles a field of a target, which is a regular expression for the whole value. If it is missing or
// invalid, it selects all.
func selector(expression string) *regexp.Regexp {
	compiled, err := regexp.Compile("^(?:" + cmp.Or(expression, ".*") + ")$")
	if err != nil {
		return regexp.MustCompile("")
	}
	return compiled
}

func (p patch) mayChange(ref member.Ref) bool {
	if p.target {
		return p.kind.MatchString(ref.Kind) && p.name.MatchString(ref.Name)
	}
	return bytes.Contains(p.text, []byte(ref.Kind)) && bytes.Contains(p.text, []byte(ref.Name))
}

// isPatched reports whether a kustomization in one of the directories may patch an object.
func (l *layout) isPatched(ref member.Ref, dirs []string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool {
		return slices.ContainsFunc(l.patches[dir], func(p patch) bool { return p.mayChange(ref) })
	})
}

// routingKinds finds the kinds that decide where a request goes, in a text that is not parsed.
var routingKinds = regexp.MustCompile(`kind"?:.*\b((HTTP|GRPC|TLS|TCP|UDP)Route|Gateway|GatewayClass|ListenerSet|` +
	`ReferenceGrant|BackendTLSPolicy|XBackendTrafficPolicy|EnvoyFleet|` +
	strings.Join(kinds.Names(kinds.OwnEndpoints), "|") + `)\b`)

// changes returns the fields with which the kustomization of a directory may change where requests go.
func (l *layout) changes(dir string) (fields []string) {
	k := l.kustomizations[dir]
	patched := slices.ContainsFunc(l.patches[dir], func(p patch) bool {
		return p.target && p.kind.MatchString("HTTPRoute") || routingKinds.Match(p.text)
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

func (l *layout) wasRead(path string) bool {
	_, file := l.files[path]
	return file || l.kustomizations[path] != nil
}
