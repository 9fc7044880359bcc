package main

import (
	"fmt"
	"go/ast"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

const module = "github.com/fleetgate/fleetgate"

// ranks lists the packages of this module from the bottom up. A package may import those of its own rank and of the
// ranks before it. The longest pattern that matches a package decides, and "/..." includes all packages below.
var ranks = []struct {
	name     string
	patterns []string
}{
	{"leaves", []string{"cluster/atomicfile", "cluster/contain", "cluster/fleet/v1alpha1", "cluster/handshake",
		"cluster/policy/v1alpha1", "cluster/retry", "cluster/scope", "cluster/suggest", "cluster/workqueue",
		"cmd/internal/escape", "cmd/internal/rootcause", "cmd/loopback", "cmd/supervisor", "cmd/table", "deploy",
		"translate/address", "translate/credential", "translate/event", "translate/format", "translate/jwks",
		"translate/internal/backendref", "translate/pemfile", "translate/kinds", "translate/login",
		"translate/parallel", "translate/record", "translate/smallset", "xds/resource"}},
	{"the compiler", []string{"translate/..."}},
	{"storage and transport", []string{"cluster/...", "shard/...", "xds/..."}},
	{"the admin API", []string{"cmd/api", "cmd/client"}},
	{"what programs share", []string{"cmd/internal/...", "cmd/rollout", "cmd/translation"}},
	{"the parts of a replica", []string{"cmd/replica/internal/..."}},
	{"servers", []string{"cmd/dev/...", "cmd/proxy/...", "cmd/replica"}},
	{"programs", []string{"cmd/fleetgate/...", "cmd/image", "deploy/..."}},
	{"the harness", []string{"cmd/loadtest", "loadtest/..."}},
}

// rankOf returns the index of a package's rank, or -1 if it has none.
func rankOf(name string) int {
	rank, longest := -1, -1
	for i, r := range ranks {
		for _, pattern := range r.patterns {
			root, below := strings.CutSuffix(pattern, "/...")
			if (name == root || below && within(name, root)) && len(root) > longest {
				rank, longest = i, len(root)
			}
		}
	}
	return rank
}

// confined lists dependencies that only their owners may import, and why.
var confined = []struct {
	dependency string
	owners     []string
	why        string
}{
	{"github.com/hashicorp/raft", []string{"cluster/group", "cluster/group/internal/logmeta"},
		"only one package has to know its pitfalls"},
	{"k8s.io/client-go", []string{"cluster/kubeclient", "cluster/installation", "cluster/member/kube",
		"cluster/member/provision", "cluster/registration", "cluster/workqueue", "cmd/internal/jsonpath",
		"cmd/replica/internal/dns/endpoint", "cmd/replica/internal/podranges"},
		"the rest knows objects, not API servers"},
	{"k8s.io/apiextensions-apiserver", []string{"cluster/member/manifest"}, "API servers validate all other objects"},
	{"go.etcd.io/bbolt", []string{"cluster/store", "cluster/group/internal/logmeta"}, "others see a store, not a file"},
	{"github.com/corazawaf", []string{"cmd/internal/firewall"}, "the rules must never run beside Envoy"},
	{"filippo.io/age", []string{"cmd/internal/backup"}, "others see a backup, not its encryption"},
	{"github.com/spf13/cobra", []string{"cmd/fleetgate"}, "only the command has a command line"},
}

// forbidden lists dependencies that a package must not have, either directly or indirectly.
var forbidden = []struct{ pkg, dependency, why string }{
	{"cluster/store", "github.com/hashicorp/raft",
		"the replicated state machine does not depend on how it is replicated"},
	{"cluster/store", "sigs.k8s.io/gateway-api", "payloads are opaque bytes"},
	{"cluster/store", "k8s.io", "payloads are opaque bytes"},
	{"xds", "k8s.io", "an xDS server need not know what its resources mean"},
	{"xds", "sigs.k8s.io", "an xDS server need not know what its resources mean"},
	{"xds", "github.com/hashicorp/raft", "an xDS server need not know where its resources come from"},
	{"xds", "go.etcd.io/bbolt", "an xDS server need not know where its resources come from"},
	{"translate/envoy", "sigs.k8s.io/gateway-api", "it only builds Envoy messages"},
	{"translate/envoy", "k8s.io", "it only builds Envoy messages"},
	{"cmd/replica", module + "/cmd/translation",
		"the server does not call the offline command: move what both need below cmd/internal"},
}

// impure lists packages that pure packages must not import directly.
var impure = []string{"context", "log", "log/slog", "os", "net/http", "math/rand", "math/rand/v2", "crypto/rand"}

// isPure reports whether a package must give the same result on every replica and at any time.
func isPure(name string) bool { return within(name, "translate") || name == "xds/resource" }

var badNames = []string{"util", "utils", "common", "helpers", "types", "models"}

type goPackage struct {
	imports, deps []string
	synopsis      string // synopsis is the first sentence of the package comment.
}

// goList returns the imports of all packages, without those of test files.
func goList(t *testing.T) map[string]goPackage {
	t.Helper()
	cmd := exec.Command("go", "list", "-e", "-f",
		"{{.ImportPath}}|{{join .Imports \" \"}}|{{join .Deps \" \"}}|{{.Doc}}", "./...")
	cmd.Dir = filepath.Join("..", "..")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	packages := map[string]goPackage{}
	for _, line := range strings.Split(strings.TrimSpace(string(out)), "\n") {
		f := strings.SplitN(line, "|", 4)
		packages[strings.TrimPrefix(f[0], module+"/")] = goPackage{imports: strings.Fields(f[1]),
			deps: strings.Fields(f[2]), synopsis: f[3]}
	}
	return packages
}

func within(dependency, root string) bool {
	return dependency == root || strings.HasPrefix(dependency, root+"/") || strings.HasPrefix(dependency, root+"-") &&
		root == "github.com/hashicorp/raft"
}

// TestLayers checks the direction of imports.
func TestLayers(t *testing.T) {
	packages := goList(t)
	for name, p := range packages {
		if slices.Contains(badNames, path.Base(name)) {
			t.Errorf("%s: a package is named for what it holds, not %q", name, path.Base(name))
		}
		for _, problem := range rankProblems(name, p.imports) {
			t.Error(problem)
		}
		for _, c := range confined {
			if i := slices.IndexFunc(p.imports, func(d string) bool { return within(d, c.dependency) }); i >= 0 &&
				!slices.Contains(c.owners, name) && !ofHarness(name) {
				t.Errorf("%s imports %s, which only %q may: %s", name, p.imports[i], c.owners, c.why)
			}
		}
	}
	for _, f := range forbidden {
		for _, d := range packages[f.pkg].deps {
			if within(d, f.dependency) {
				t.Errorf("%s depends on %s: %s", f.pkg, d, f.why)
			}
		}
	}
}

// ofHarness reports whether a package belongs to the load-test harness, which may import everything.
func ofHarness(name string) bool {
	return strings.HasPrefix(name, "loadtest") || name == "cmd/loadtest"
}

// rankProblems describes the imports of a package that go against the ranks.
func rankProblems(name string, imports []string) (problems []string) {
	own := rankOf(name)
	if own < 0 {
		return []string{name + " has no rank: move it below cmd/internal, or add it to ranks"}
	}
	for _, d := range imports {
		if rel, ours := strings.CutPrefix(d, module+"/"); ours && rankOf(rel) > own {
			problems = append(problems, fmt.Sprintf("%s (%s) imports %s, which has a higher rank (%s): pass in what it "+
				"needs, or move that down", name, ranks[own].name, rel, ranks[rankOf(rel)].name))
		}
	}
	return problems
}

func TestImportsAgainstTheRanksAreFound(t *testing.T) {
	for _, c := range []struct {
		name, imports string
		allowed       bool
	}{
		{"translate", "cluster/policy/v1alpha1", true},
		{"translate", "cluster/store", false},
		{"translate/record", "translate/envoy", false},
		{"cluster/new", "xds", true},
		{"xds", "cmd/api", false},
		{"cluster/registration", "deploy", true},
		{"cluster/registration", "deploy/image", false},
		{"cmd/replica/internal/new", "cmd/replica", false},
		{"cmd/fleetgate", "loadtest/freeport", false},
		{"cmd/new", "translate/record", false},
	} {
		if got := rankProblems(c.name, []string{module + "/" + c.imports}); (len(got) == 0) != c.allowed {
			t.Errorf("%s imports %s: got %q, want allowed = %v", c.name, c.imports, got, c.allowed)
		}
	}
}

// TestDocsOfPackages generates the tables of packages from their comments.
func TestDocsOfPackages(t *testing.T) {
	packages, sections := goList(t), ""
	subject := regexp.MustCompile(`^(Package|Command) \w+ `)
	for i, rank := range ranks {
		table := [][]string{{"package", "what it does"}}
		for _, name := range slices.Sorted(maps.Keys(packages)) {
			if rankOf(name) != i || ofHarness(name) {
				continue
			}
			synopsis := packages[name].synopsis
			if !subject.MatchString(synopsis) {
				t.Errorf("%s needs a package comment that begins with its name", name)
			}
			what := strings.TrimSuffix(subject.ReplaceAllString(synopsis, ""), ".")
			table = append(table, []string{"`" + name + "`", what})
		}
		if len(table) > 1 {
			sections += fmt.Sprintf("\n### Rank %d: %s\n\n%s", i, rank.name, readme.Table(table))
		}
	}
	readme.Generated(t, "../../deploy/docs/architecture.md", "packages", sections)
}

// TestReplicaOnlyWires bounds the code that can reach all parts of a replica. A function that takes a replica counts
// like a method, and no other type may hold one.
func TestReplicaOnlyWires(t *testing.T) {
	const limit = 50
	isReplica := func(f *ast.Field) bool { return baseName(f.Type) == "replica" }
	methods := 0
	for _, file := range parsePackage(t, "cmd/replica") {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if receiverOf(n) == "replica" || slices.ContainsFunc(n.Type.Params.List, isReplica) {
					methods++
				}
			case *ast.TypeSpec:
				s, ok := n.Type.(*ast.StructType)
				if ok && slices.ContainsFunc(s.Fields.List, func(f *ast.Field) bool {
					return isReplica(f) || n.Name.Name == "replica" && len(f.Names) == 0
				}) {
					t.Errorf("%s holds a replica, or embeds a part into it: pass in only what is needed", n.Name)
				}
			}
			return true
		})
	}
	if methods == 0 || methods > limit {
		t.Errorf("replica has %d methods, want 1 to %d: move the work into a part below cmd/replica/internal", methods,
			limit)
	}
}

// TestPurePackagesHaveNoWorld: pure packages turn objects into records, with the same result on every replica and at
// any time.
func TestPurePackagesHaveNoWorld(t *testing.T) {
	packages := goList(t)
	clock := regexp.MustCompile(`\btime\.(Now|Since|Until|Sleep|After|NewTimer|NewTicker)\b`)
	for name, p := range packages {
		if !isPure(name) {
			continue
		}
		for _, d := range p.imports {
			if slices.Contains(impure, d) {
				t.Errorf("%s imports %s: it is pure", name, d)
			}
		}
		files, err := filepath.Glob(filepath.Join("..", "..", name, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("%s has no files: %v", name, err)
		}
		for _, f := range files {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			if found := clock.Find(b); found != nil && !strings.HasSuffix(f, "_test.go") {
				t.Errorf("%s reads the clock with %s: time is a parameter", f, found)
			}
		}
	}
}

// TestFilesAreReplacedByOneFunction: a file that is written or renamed without fsync may exist but be empty after a
// power failure, and an empty key prevents every start.
func TestFilesAreReplacedByOneFunction(t *testing.T) {
	other := regexp.MustCompile(`\bos\.(WriteFile|Rename|Create|Link|Symlink)\(`)
	// synced when it is complete, and removed by each start
	allowed := map[string]string{"../../cluster/group/snapshots.go": `os.Create(a.s.dir.file("snapshot.incoming"))`}
	for _, root := range []string{"cmd", "cluster", "shard", "translate", "xds"} {
		err := filepath.WalkDir(filepath.Join("..", "..", root), func(file string, _ os.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") ||
				strings.Contains(file, "/atomicfile/") || strings.Contains(file, "/replicatest/") { // it is only for tests
				return err
			}
			b, err := os.ReadFile(file)
			for i, line := range strings.Split(string(b), "\n") {
				if exception := allowed[file]; other.MatchString(line) &&
					(exception == "" || !strings.Contains(line, exception)) {
					t.Errorf("%s:%d: %s: use cluster/atomicfile, so that the file outlives a power cut", file, i+1,
						strings.TrimSpace(line))
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
