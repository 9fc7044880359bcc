package main

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/fleetgate/fleetgate"

// internal lists the packages of this module that each package imports. A package comes before the ones that it
// imports, so the leaves are last.
var internal = map[string][]string{
	"cmd/internal/policytest/rfc8441": {},

	"cmd/fleetgate": {"cmd/internal/bundle", "translate/format",
		"cmd/internal/convert", "cmd/internal/convert/envoygateway", "cmd/internal/convert/nginx",
		"cmd/internal/accesslog", "cmd/internal/plan",
		"cluster/atomicfile", "cluster/fleet", "cluster/group", "cluster/installation",
		"cluster/kubeclient", "cluster/member", "cluster/pki", "cluster/registration", "cluster/scope",
		"cluster/store", "cluster/suggest", "cmd/api", "cmd/client", "cmd/dev", "cmd/internal/backup",
		"cmd/internal/escape", "cmd/internal/gitops", "cmd/proxy", "cmd/replica", "cmd/rollout", "cmd/table",
		"cmd/translation", "translate/explain", "translate/kinds", "translate/record", "xds",
		"cmd/internal/jsonpath",
		"cmd/internal/console"},
	"cmd/internal/backup": {"cluster/atomicfile", "cluster/store"},
	"cmd/internal/escape": {},
	"cmd/internal/redact": {"xds/resource"},
	"cmd/internal/bundle": {"cluster/installation", "cmd/api", "cmd/client", "cmd/internal/escape",
		"cmd/internal/redact", "translate/record"},
	"cmd/internal/agent": {"translate/address", "translate/credential", "translate/envoy", "translate/jwks",
		"translate/login", "xds", "xds/resource"},
	"cmd/internal/crashlog": {"cluster/atomicfile", "cmd/supervisor", "xds"},
	"cmd/dev": {"cmd/internal/crashlog",
		"cluster/atomicfile", "cluster/fleet/v1alpha1", "cluster/member", "cluster/member/directory",
		"cluster/pki", "cluster/seal", "cluster/store", "cmd/api", "cmd/client", "cmd/internal/agent",
		"cmd/internal/escape", "cmd/supervisor", "cmd/table", "deploy", "translate/record", "xds", "xds/resource"},
	"cmd/translation": {"cluster/member", "cluster/suggest", "cmd/api", "cmd/internal/gitops", "translate",
		"translate/assemble", "translate/event", "translate/record", "xds/resource"},
	"cmd/internal/gitops": {"cluster/member", "cluster/member/directory", "cluster/member/manifest"},
	"cmd/replica/internal/planner": {"cluster/contain",
		"cmd/api", "cmd/internal/accesslog", "cmd/internal/plan", "cmd/translation",
		"translate", "translate/assemble", "translate/envoy", "translate/event", "translate/explain", "translate/kinds",
		"translate/record", "xds/resource"},
	"cmd/internal/plan": {"cluster/member", "cmd/api", "cmd/internal/accesslog", "cmd/internal/escape",
		"cmd/internal/gitops", "translate/event", "translate/explain"},
	"cmd/internal/accesslog": {},
	"cmd/rollout":            {"cluster/member", "cmd/api", "translate/format"},
	"cmd/replica": {"cluster/contain",
		"cmd/replica/internal/coming",
		"cluster/atomicfile", "cluster/edge", "cluster/enroll", "cluster/fleet", "cluster/group",
		"cluster/handshake", "cluster/installation", "cluster/kubeclient", "cluster/member",
		"cmd/internal/plan", "cmd/replica/internal/planner",
		"cluster/member/directory", "cluster/member/kube", "cluster/pki", "cluster/registration", "cluster/retry",
		"cluster/scope", "cluster/seal", "cluster/status", "cluster/store", "cluster/xbackend", "cmd/api",
		"cmd/internal/backup", "cmd/internal/escape", "cmd/loopback", "cmd/replica/internal/admin",
		"cmd/replica/internal/converge", "cmd/replica/internal/keyset", "cmd/replica/internal/loop",
		"cmd/replica/internal/metrics", "cmd/replica/internal/propagation", "cmd/replica/internal/registry",
		"cmd/replica/internal/serving", "shard", "translate", "translate/assemble", "translate/event",
		"translate/format", "translate/record", "xds",
		"cmd/internal/console", "cmd/replica/internal/survey", "cmd/replica/internal/standing",
		"cmd/replica/internal/crashes"},
	"cmd/replica/internal/admin": {"cluster/contain", "cmd/replica/internal/crashes",
		"cmd/internal/redact",
		"cluster/atomicfile", "cluster/group", "cluster/installation", "cluster/store",
		"cmd/api", "cmd/loopback", "cmd/replica/internal/converge", "cmd/replica/internal/propagation", "translate",
		"translate/assemble", "translate/changes", "translate/explain", "translate/format", "translate/record",
		"xds"},
	"cmd/replica/internal/serving": {"cluster/contain", "cmd/replica/internal/standing",
		"cluster/atomicfile", "cluster/group", "cluster/pki", "cluster/seal",
		"cluster/store", "cmd/replica/internal/loop", "shard", "translate", "translate/assemble", "translate/envoy",
		"translate/event", "translate/format", "translate/record", "xds", "xds/resource"},
	"cmd/replica/internal/converge": {"cluster/contain",
		"cluster/enroll", "cluster/group", "cluster/status", "cluster/store", "cmd/api",
		"cmd/replica/internal/loop", "cmd/replica/internal/serving", "shard", "translate", "translate/assemble",
		"cmd/replica/internal/planner", "translate/changes", "translate/format", "translate/record", "xds"},
	"cmd/replica/internal/registry": {"cluster/contain",
		"cluster/fleet", "cluster/group", "cluster/installation", "cluster/kubeclient",
		"cluster/member", "cluster/member/directory", "cluster/member/kube", "cluster/member/provision",
		"cluster/pki", "cluster/registration", "cluster/scope", "cluster/seal", "cluster/status", "cluster/store",
		"cluster/xbackend", "cmd/api", "cmd/replica/internal/converge", "cmd/replica/internal/loop",
		"cmd/replica/internal/serving", "shard", "translate", "translate/event", "translate/format",
		"translate/record", "xds"},
	"cmd/replica/internal/survey": {"cluster/contain",
		"cluster/status", "cluster/store", "cmd/api", "cmd/replica/internal/loop",
		"translate", "translate/assemble", "translate/explain", "translate/record", "xds"},
	"cmd/internal/console": {"cmd/client", "cmd/loopback"},
	"cmd/replica/internal/replicatest": {"cluster/member/directory", "cluster/store", "translate", "translate/event",
		"translate/record", "xds", "xds/resource"},
	"cmd/replica/internal/coming": {"cluster/store", "cmd/api", "translate", "translate/assemble", "translate/format",
		"translate/record"},
	"cluster/contain": {},
	"cmd/replica/internal/standing": {"cluster/edge", "cluster/group", "cluster/store", "cmd/replica/internal/loop",
		"xds"},
	"cmd/replica/internal/crashes": {"cluster/store", "cmd/api", "cmd/replica/internal/loop", "translate",
		"translate/format", "translate/record", "xds"},
	"cmd/replica/internal/loop": {"cluster/group"},
	"cmd/replica/internal/metrics": {"cluster/pki", "cluster/store", "cmd/api", "translate", "translate/format",
		"translate/record", "xds"},
	"cmd/replica/internal/propagation": {"cluster/contain",
		"cluster/status", "cluster/store", "cmd/api", "translate/record"},
	"cmd/replica/internal/keyset": {"cluster/pki", "cluster/seal"},
	"cmd/proxy": {"cmd/internal/crashlog",
		"cluster/atomicfile", "cluster/enroll", "cluster/pki", "cmd/internal/agent", "cmd/loopback",
		"cmd/internal/traffic", "cmd/supervisor", "translate/address", "translate/envoy", "xds", "xds/resource"},
	"cmd/internal/traffic": {},

	"cmd/client":     {"cmd/api"},
	"cmd/loopback":   {},
	"cmd/supervisor": {"cluster/retry"},
	"cmd/table":      {"cmd/internal/escape"},
	"cmd/api": {"xds/resource",
		"cluster/scope", "cluster/store", "shard", "translate/assemble", "translate/explain",
		"translate/record", "xds"},
	"shard": {"cluster/retry", "cluster/store", "translate", "translate/event", "translate/format", "translate/kinds",
		"translate/record"},
	"cluster/status": {"cluster/contain",
		"cluster/member", "translate/assemble", "translate/record"},
	"cluster/group": {"cluster/atomicfile", "cluster/group/internal/peer", "cluster/pki", "cluster/store",
		"translate/format", "cluster/group/internal/logmeta", "cluster/internal/boltfile"},
	"cluster/group/internal/logmeta": {"cluster/internal/boltfile"},
	"cluster/group/internal/peer":    {"cluster/handshake", "cluster/pki", "cluster/store"},
	"cluster/member/kube": {"cluster/contain",
		"cluster/kubeclient", "cluster/member", "cluster/scope",
		"cluster/policy/v1alpha1", "translate/event", "translate/kinds"},
	"translate": {"translate/internal/restrict",
		"cluster/fleet/v1alpha1", "translate/address", "translate/envoy", "translate/event",
		"cluster/policy/v1alpha1", "translate/format", "translate/internal/attach", "translate/internal/feature",
		"translate/kinds", "translate/record", "translate/smallset", "xds/resource"},
	"translate/kinds": {"cluster/fleet/v1alpha1", "cluster/policy/v1alpha1", "translate/event",
		"translate/record"},
	"translate/internal/feature": {"cluster/policy/v1alpha1", "translate/credential", "translate/envoy",
		"translate/jwks", "translate/login", "translate/record", "xds/resource"},
	"cluster/policy/v1alpha1":     {},
	"cmd/internal/policytest":     {}, // it contains only tests
	"translate/internal/restrict": {"translate/envoy", "translate/record"},
	"translate/internal/attach":   {"translate/record"},
	"translate/assemble": {"translate/format", "translate/internal/restrict",
		"translate/envoy", "translate/parallel", "translate/record", "translate/smallset",
		"xds/resource"},
	"translate/envoy":      {"xds/resource"},
	"cluster/sim":          {}, // a simulation, which contains only tests
	"cluster/pki":          {"cluster/atomicfile"},
	"cluster/seal":         {"cluster/atomicfile"},
	"cluster/installation": {"cluster/fleet", "cluster/kubeclient", "cluster/scope"},
	"cluster/registration": {"cluster/kubeclient", "cluster/scope", "deploy"},
	"cluster/member/directory": {"cluster/atomicfile", "cluster/member", "cluster/member/manifest",
		"cluster/store", "translate/event"},
	"cluster/store": {"cluster/atomicfile", "cluster/scope", "translate/format", "translate/parallel", "translate/record",
		"translate/smallset", "cluster/internal/boltfile"},
	"cluster/internal/boltfile": {},
	"translate/changes":         {"translate/envoy", "translate/record"},
	"translate/explain":         {"translate/assemble", "translate/envoy", "translate/record", "xds/resource"},
	"translate/record":          {"translate/format"},
	"translate/format":          {},
	"translate/smallset":        {},
	"translate/parallel":        {},
	"cluster/member/manifest": {"translate/event",
		"cluster/fleet/v1alpha1", "cluster/member", "translate/kinds",
		"cluster/policy/v1alpha1", "cluster/suggest", "deploy"},
	"cluster/suggest":         {},
	"cluster/member":          {"translate/event"},
	"deploy":                  {},
	"deploy/image":            {"deploy/internal/program"},
	"deploy/internal/release": {"deploy/image", "deploy/internal/program"},
	"deploy/internal/program": {},
	"cmd/image":               {"deploy/image"},
	"cluster/member/provision": {"cluster/enroll", "cluster/fleet", "cluster/fleet/v1alpha1",
		"cluster/kubeclient", "cluster/scope", "cluster/xbackend"},
	"cluster/edge": {"cluster/contain",
		"cluster/atomicfile", "cluster/retry", "cluster/store", "translate/format", "translate/record",
		"xds"},
	"cluster/enroll":         {"cluster/atomicfile", "cluster/pki", "cluster/retry", "xds"},
	"cluster/fleet":          {"cluster/fleet/v1alpha1", "cluster/workqueue"},
	"cluster/xbackend":       {"cluster/fleet/v1alpha1", "cluster/workqueue"},
	"cluster/workqueue":      {"cluster/retry"},
	"cluster/retry":          {},
	"cluster/fleet/v1alpha1": {"translate/event"},
	"cluster/atomicfile":     {},
	"xds":                    {"cluster/handshake", "translate/format", "xds/resource"},
	"cluster/handshake":      {},
	"cluster/kubeclient": {"cluster/contain",
		"cluster/scope", "translate/address"},
	"cluster/scope":     {},
	"translate/address": {},
	"translate/jwks":    {},
	"translate/login":   {"translate/address"},
	"xds/resource":      {},
	"translate/event":   {},

	"cluster/fleet/v1alpha1/internal/crd": {"cluster/fleet/v1alpha1"},
	"translate/credential":                {},

	"cmd/internal/convert/envoygateway": {"cluster/member/manifest", "cmd/internal/convert", "translate/explain"},
	"cmd/internal/convert/nginx":        {"cluster/suggest", "cmd/internal/convert", "translate/envoy"},

	"cmd/internal/convert": {"translate/event",
		"cluster/member/manifest", "cmd/internal/escape", "cmd/internal/gitops"},
	"cmd/internal/jsonpath": {},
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
		"cluster/member/provision", "cluster/registration", "cluster/workqueue", "cmd/internal/jsonpath"},
		"the rest knows objects, not API servers"},
	{"k8s.io/apiextensions-apiserver", []string{"cluster/member/manifest"}, "API servers validate all other objects"},
	{"go.etcd.io/bbolt", []string{"cluster/store", "cluster/group/internal/logmeta"}, "others see a store, not a file"},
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
}

// impure lists packages that pure packages must not import directly.
var impure = []string{"context", "log", "log/slog", "os", "net/http", "math/rand", "math/rand/v2", "crypto/rand"}

var pure = []string{"translate", "translate/address", "translate/assemble", "translate/envoy", "translate/record",
	"translate/internal/attach", "translate/internal/feature", "xds/resource"}

var badNames = []string{"util", "utils", "common", "helpers", "types", "models"}

type goPackage struct{ imports, deps []string }

// goList returns the imports of all packages, without those of test files.
func goList(t *testing.T) map[string]goPackage {
	t.Helper()
	cmd := exec.Command("go", "list", "-e", "-f", "{{.ImportPath}}|{{join .Imports \" \"}}|{{join .Deps \" \"}}",
		"./...")
	cmd.Dir = filepath.Join("..", "..")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	packages := map[string]goPackage{}
	for _, line := range strings.Split(strings.TrimSpace(string(out)), "\n") {
		f := strings.Split(line, "|")
		packages[strings.TrimPrefix(f[0], module+"/")] = goPackage{imports: strings.Fields(f[1]),
			deps: strings.Fields(f[2])}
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
		checkInternal(t, name, p)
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

func checkInternal(t *testing.T, name string, p goPackage) {
	if ofHarness(name) {
		return
	}
	allowed, known := internal[name]
	if !known {
		t.Errorf(
			"package %s is not in the layers: add it to the list here, and say in its package comment what it holds",
			name)
	}
	for _, d := range p.imports {
		if rel, ours := strings.CutPrefix(d, module+"/"); ours && !slices.Contains(allowed, rel) {
			t.Errorf("%s imports %s, which is against the direction of the list here", name, rel)
		}
	}
	for _, a := range allowed {
		if !slices.Contains(p.imports, module+"/"+a) {
			t.Errorf("%s no longer imports %s: remove it from the list here", name, a)
		}
	}
}

// TestPurePackagesHaveNoWorld: pure packages turn objects into records, with the same result on every replica and at
// any time.
func TestPurePackagesHaveNoWorld(t *testing.T) {
	packages := goList(t)
	clock := regexp.MustCompile(`\btime\.(Now|Since|Until|Sleep|After|NewTimer|NewTicker)\b`)
	for _, name := range pure {
		for _, d := range packages[name].imports {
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
				strings.Contains(file, "/atomicfile/") {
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
