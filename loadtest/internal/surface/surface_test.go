package surface

import (
	"errors"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const root = "../../.."

// TestNothingReleasedIsGone compares the working tree with every release.
func TestNothingReleasedIsGone(t *testing.T) {
	for _, problem := range problems(t, root) {
		t.Error(problem)
	}
}

// TestLostFieldsOfAnyPackageAreFound hides the fields of the JSON of `fleetgate plan`, whose types are in an internal
// package.
func TestLostFieldsOfAnyPackageAreFound(t *testing.T) {
	m, err := loadModule(t.Context(), root)
	if err != nil {
		t.Fatal(err)
	}
	const path = "cmd/internal/plan"
	p, edited := m.packages[modulePath+path], t.TempDir()
	if err := os.CopyFS(edited, os.DirFS(p.Dir)); err != nil {
		t.Fatal(err)
	}
	replace(t, filepath.Join(edited, "plan.go"), `json:"apiVersion"`, `json:"-"`)
	p.Dir = edited
	m.packages[modulePath+path] = p
	changed, _, err := m.typeCheckSource(path)
	if err != nil {
		t.Fatal(err)
	}
	m.Importer = replacing{m.Importer, changed}
	tree := &Tree{items: map[string]bool{}, module: m}
	releases, err := Releases("released")
	if err = errors.Join(err, tree.addTypes()); err != nil {
		t.Fatal(err)
	}
	var lost []string
	for _, r := range releases {
		for _, item := range r.Items {
			if _, there := tree.items[item]; !there && strings.HasPrefix(item, "json plan/") {
				lost = append(lost, item)
			}
		}
	}
	if want := []string{"json plan/report.apiVersion string"}; !slices.Equal(slices.Compact(lost), want) {
		t.Errorf("lost %q, want %q", lost, want)
	}
}

// replacing imports another version of one package.
type replacing struct {
	types.Importer
	with *types.Package
}

func (r replacing) Import(path string) (*types.Package, error) {
	if path == r.with.Path() {
		return r.with, nil
	}
	return r.Importer.Import(path)
}

// problems returns what the tree in dir has lost since any release without an exception, and the exceptions that
// excuse nothing.
func problems(t *testing.T, dir string) []string {
	releases, err := Releases("released")
	if err != nil {
		t.Fatal(err)
	}
	tree, err := Read(t.Context(), dir, routesOf(releases))
	if err != nil {
		t.Fatal(err)
	}
	var found []string
	used := exceptions(t)
	for _, r := range releases {
		lost, err := tree.BreakingChanges(r)
		if err != nil {
			t.Fatal(err)
		}
		for _, item := range lost {
			name, _, _ := strings.Cut(r.Name+" "+item, ": ")
			name, _, _ = strings.Cut(name, ", method set of")
			if _, excused := used[name]; excused {
				used[name] = true
			} else {
				found = append(found, "released in "+r.Name+", and now gone: "+item)
			}
		}
	}
	for name, excuses := range used {
		if !excuses {
			found = append(found, "not gone, so delete it from released/exceptions.txt: "+name)
		}
	}
	return found
}

func routesOf(releases []Release) []string {
	var routes []string
	for _, r := range releases {
		for _, item := range r.Items {
			if route, ok := strings.CutPrefix(item, "route "); ok && !slices.Contains(routes, route) {
				routes = append(routes, route)
			}
		}
	}
	return routes
}

// exceptions returns the names in released/exceptions.txt, each after its release, kind and package.
func exceptions(t *testing.T) map[string]bool {
	b, err := os.ReadFile("released/exceptions.txt")
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for line := range strings.Lines(string(b)) {
		if where, list, ok := strings.Cut(line, ": "); ok && !strings.HasPrefix(line, "#") {
			for name := range strings.FieldsSeq(list) {
				names[where+" "+name] = false
			}
		}
	}
	return names
}

// edits are replacements in the files that match a pattern, each with the items that it removes, one a line.
var edits = []struct{ files, old, new, lost string }{
	{"cmd/fleetgate/*.go", "newHealthCommand(a),", "",
		"command fleetgate health\nflag fleetgate health --output\nflag fleetgate health -o"},
	{"cmd/fleetgate/*.go", `"fresh"`, `"anew"`, "flag fleetgate dev --fresh"},
	{"cmd/fleetgate/*.go", "return exitNoLeader", "return exitFailed", "exit NoLeader 4"},
	{"cmd/api/*.go", `json:"stateHash"`, `json:"hash"`, "json view.stateHash string"},
	{"cmd/internal/plan/plan.go", `json:"apiVersion"`, `json:"-"`, "json plan/report.apiVersion string"},
	{"cmd/replica/*.go", `/v1/hash"`, `/v1/digest"`, "route GET /v1/hash"},
	{"cmd/replica/internal/metrics/*.go", "fleetgate_xds_streams", "fleetgate_streams",
		"metric fleetgate_xds_streams gauge"},
	{"deploy/chart/*.json", `"className"`, `"class"`, "value .storage.className"},
	{"deploy/crds/fleetgate.io_*", " connectionLimit:", " limit:", "crd EnvoyFleet v1alpha1 .spec.connectionLimit"},
	{"cluster/enroll/*.go", "const Longest", "const Other", "go cluster/enroll Longest: removed"},
	{"cmd/api/*.go", "type ReleaseAnswer struct {", "type ReleaseAnswer struct {\nAdded []string", ""},
}

const removedFile = "deploy/examples/west/route.yaml"

// TestMeasureRemovalsAreFound removes one thing of each kind from a copy of the tree, and adds others. Exactly the
// removals must be reported.
func TestMeasureRemovalsAreFound(t *testing.T) {
	containing(t, filepath.Join(root, removedFile), "")
	for _, edit := range edits {
		containing(t, filepath.Join(root, edit.files), edit.old) // fails if the source has changed in this place
	}
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		t.Skip("compiles a changed copy of the tree: make measure does")
	}
	dir := t.TempDir()
	cp := exec.Command("cp", "-R", "cluster", "cmd", "deploy", "loadtest", "shard", "translate", "xds", "go.mod",
		"go.sum", dir)
	cp.Dir = root
	if out, err := cp.CombinedOutput(); err != nil {
		t.Fatalf("copying the tree: %v\n%s", err, out)
	}
	removed := []string{"file " + removedFile}
	if err := os.Remove(filepath.Join(dir, removedFile)); err != nil {
		t.Fatal(err)
	}
	for _, edit := range edits {
		replace(t, filepath.Join(dir, edit.files), edit.old, edit.new)
		if edit.lost != "" {
			removed = append(removed, strings.Split(edit.lost, "\n")...)
		}
	}
	var got []string
	for _, problem := range problems(t, dir) {
		t.Log(problem)
		_, item, _ := strings.Cut(problem, "now gone: ")
		got = append(got, item)
	}
	slices.Sort(got)
	slices.Sort(removed)
	got = slices.Compact(got)
	if !slices.Equal(got, removed) {
		t.Errorf("reported:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(removed, "\n"))
	}
}

// replace replaces a text in the files that match a pattern, of which at least one must contain it.
func replace(t *testing.T, pattern, old, new string) {
	for file, text := range containing(t, pattern, old) {
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, old, new)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// containing returns the contents of the files that match a pattern and contain a text. There must be one.
func containing(t *testing.T, pattern, text string) map[string]string {
	files, _ := filepath.Glob(pattern)
	found := map[string]string{}
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(b), text) {
			found[file] = string(b)
		}
	}
	if len(found) == 0 {
		t.Fatalf("no file %s contains %q: choose another edit", pattern, text)
	}
	return found
}
