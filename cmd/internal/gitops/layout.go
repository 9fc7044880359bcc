package gitops

import (
	"bytes"
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// fluxGroup is the API group of Flux's Kustomizations, which apply a directory of the repository.
const fluxGroup = "kustomize.toolkit.fluxcd.io"

// kustomization holds the fields of a kustomization.yaml that show which files are manifests, patches or other inputs,
// and the fields that add or change objects.
type kustomization struct {
	Namespace                           string
	Resources, Bases, Components        []string
	Patches, PatchesJSON6902            []any // maps with a path or a patch
	PatchesStrategicMerge               []any // paths or patches
	Replacements, Transformers, Vars    []any
	NamePrefix, NameSuffix              string
	ConfigMapGenerator, SecretGenerator []struct {
		Name, Namespace string
		Files           []string // PATH or KEY=PATH
	}
	HelmCharts []struct {
		Name, Namespace, ValuesFile string
		AdditionalValuesFiles       []string
	}
}

func hasKustomizationName(path string) bool {
	return slices.Contains([]string{"kustomization.yaml", "kustomization.yml", "Kustomization"}, filepath.Base(path))
}

// repoLayout records the role of each file in a repository. All its map keys are absolute paths.
type repoLayout struct {
	files                 Files
	kustomizations        map[string]*kustomization          // by directory
	includers             map[string][]includer              // by file or directory
	patches               map[string][]patch                 // by directory
	auxiliaryFiles        map[string]bool                    // patches, Helm values, and the input files of generators
	targetNamespacesCache map[string]includerDirsByNamespace // cached results of targetNamespacesOf
	usesFlux              bool                               // Flux applies the repository, and may substitute variables
}

// includer is a kustomization that lists a file or a directory, or a Flux Kustomization that applies a directory.
type includer struct {
	dir       string // "" for Flux
	namespace string
}

func newLayout(files Files) *repoLayout {
	l := &repoLayout{files: Files{}, kustomizations: map[string]*kustomization{}, includers: map[string][]includer{},
		patches: map[string][]patch{}, auxiliaryFiles: map[string]bool{},
		targetNamespacesCache: map[string]includerDirsByNamespace{}}
	dirs := map[string]bool{}
	for name, f := range files {
		path := absPath(name)
		l.files[path] = f
		for _, dir := range parentDirs(path) {
			dirs[dir] = true
		}
		if k := (&kustomization{}); hasKustomizationName(path) && hasKustomizeAPIVersion(f.Data) &&
			yaml.Unmarshal(f.Data, k) == nil {
			l.addKustomization(filepath.Dir(path), k)
		}
	}
	for dir, k := range l.kustomizations {
		l.addPatches(dir, k)
	}
	for name, f := range files {
		if f.Found && bytes.Contains(f.Data, []byte(fluxGroup)) {
			l.addFluxKustomizations(manifest.Parse(name, f.Data, "Kustomization").Skipped, dirs)
		}
	}
	return l
}

// hasKustomizeAPIVersion reports whether a file has kustomize's apiVersion, or none. The file name is not enough,
// because people also store Flux Kustomizations in kustomization.yaml.
func hasKustomizeAPIVersion(data []byte) bool {
	var head struct{ APIVersion string }
	return yaml.Unmarshal(data, &head) == nil &&
		(head.APIVersion == "" || strings.HasPrefix(head.APIVersion, "kustomize.config.k8s.io/"))
}

// parentDirs returns the ancestor directories of a path, nearest first.
func parentDirs(path string) (dirs []string) {
	for ; filepath.Dir(path) != path; path = filepath.Dir(path) {
		dirs = append(dirs, filepath.Dir(path))
	}
	return dirs
}

func (l *repoLayout) addKustomization(dir string, k *kustomization) {
	l.kustomizations[dir] = k
	for _, name := range slices.Concat(k.Resources, k.Bases, k.Components) {
		path := filepath.Join(dir, name)
		l.includers[path] = append(l.includers[path], includer{dir, k.Namespace})
	}
	var inputs []string
	for _, change := range slices.Concat(k.patches(), k.Replacements, k.Transformers) {
		inputs = append(inputs, changeFilePath(change))
	}
	for _, g := range slices.Concat(k.ConfigMapGenerator, k.SecretGenerator) {
		for _, file := range g.Files {
			inputs = append(inputs, file[strings.IndexByte(file, '=')+1:])
		}
	}
	for _, chart := range k.HelmCharts {
		inputs = append(append(inputs, chart.ValuesFile), chart.AdditionalValuesFiles...)
	}
	for _, name := range inputs {
		l.auxiliaryFiles[filepath.Join(dir, name)] = true
	}
}

func (k *kustomization) patches() []any {
	return slices.Concat(k.Patches, k.PatchesJSON6902, k.PatchesStrategicMerge)
}

// changeFilePath returns the file of a patch, a replacement or a transformer.
func changeFilePath(change any) string {
	if path, ok := change.(string); ok {
		return path
	}
	return stringAt(change, "path")
}

// addFluxKustomizations records the target namespace of each Flux Kustomization for the directories that it may apply:
// every directory whose path ends with its spec.path. A suffix is compared because spec.path is relative to the
// repository's root, which may lie above the directories that were read.
func (l *repoLayout) addFluxKustomizations(objects []manifest.Skipped, dirs map[string]bool) {
	for _, o := range objects {
		if o.Group != fluxGroup {
			continue
		}
		l.usesFlux = true
		path, namespace := filepath.Join("/", stringAt(o.Spec, "path")), stringAt(o.Spec, "targetNamespace")
		if namespace == "" || strings.Contains(namespace, "${") {
			continue
		}
		for dir := range dirs {
			if strings.HasSuffix(dir, path) && dir != "/" {
				l.includers[dir] = append(l.includers[dir], includer{namespace: namespace})
			}
		}
	}
}

// includerDirsByNamespace has an entry for each namespace in which a file's objects end up. The value lists the
// directories of the kustomizations that include the file for that namespace, directly or indirectly. The key "" means
// that the objects keep their own namespace. A base that several overlays use can have several entries.
type includerDirsByNamespace map[string][]string

func (p includerDirsByNamespace) namespaces() []string { return slices.Sorted(maps.Keys(p)) }

// targetNamespacesOf returns the namespaces in which the objects of a file or of a kustomization's directory end up. If
// nested kustomizations each set a namespace, the outermost one wins.
func (l *repoLayout) targetNamespacesOf(path string) includerDirsByNamespace {
	if known, ok := l.targetNamespacesCache[path]; ok {
		return known
	}
	l.targetNamespacesCache[path] = includerDirsByNamespace{"": nil} // stops the recursion if kustomizations form a cycle
	found := includerDirsByNamespace{}
	for _, in := range l.includersOf(path) {
		for outer, dirs := range l.targetNamespacesOf(in.dir) {
			namespace := cmp.Or(outer, in.namespace)
			all := slices.Concat(found[namespace], dirs, []string{in.dir})
			slices.Sort(all)
			found[namespace] = slices.Compact(all)
		}
	}
	if len(found) > 0 {
		l.targetNamespacesCache[path] = found
	}
	return l.targetNamespacesCache[path]
}

// includersOf returns the kustomizations that include a path. Flux includes everything below a directory that has no
// kustomization.yaml, so a path that is not listed directly may inherit the includers of such a parent directory.
func (l *repoLayout) includersOf(path string) []includer {
	if direct := l.includers[path]; len(direct) > 0 || path == "" {
		return direct
	}
	for _, dir := range parentDirs(path) {
		if l.kustomizations[dir] != nil {
			return nil
		}
		if len(l.includers[dir]) > 0 {
			return l.includers[dir]
		}
	}
	return nil
}

// isAuxiliary reports whether a kustomization reads a file, but not as a manifest.
func (l *repoLayout) isAuxiliary(path string) bool {
	return l.auxiliaryFiles[path] && len(l.includers[path]) == 0
}

// isChartTemplate reports whether a file is a template of a Helm chart.
func (l *repoLayout) isChartTemplate(path string) bool {
	return slices.ContainsFunc(parentDirs(path), func(dir string) bool {
		_, chart := l.files[filepath.Join(filepath.Dir(dir), "Chart.yaml")]
		return chart && filepath.Base(dir) == "templates"
	})
}

// stringAt returns the string at a path of nested maps, or "".
func stringAt(value any, path ...string) string {
	for _, name := range path {
		fields, _ := value.(map[string]any)
		value = fields[name]
	}
	text, _ := value.(string)
	return text
}
