package directory

import (
	"os"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// doubted reports whether the latest event of an object said that its existence is unknown.
func (w *world) doubted(key member.Ref) bool {
	last := false
	for _, e := range w.events {
		if e.Kind == key.Kind && e.Namespace == key.Namespace && e.Name == key.Name {
			last = e.Unknown
		}
	}
	return last
}

// TestFileBrokenFromTheFirstIsUnknown: if a file has never been valid since the source first saw it, its objects are
// unknown, not absent, until it is repaired.
func TestFileBrokenFromTheFirstIsUnknown(t *testing.T) {
	everything, b := member.Ref{}, member.Ref{Kind: "Service", Namespace: "shop", Name: "b"}
	bad := strings.Replace(service("b", 1), "port:", "prot:", 1)
	bothWatchers(t, func(t *testing.T, watch func(*eventQueue) (watcher, error)) {
		w := start(t, map[string]string{"a.yaml": service("a", 1), "broken.yaml": "{broken"}, watch)
		w.awaitSynced()
		if !w.doubted(everything) || w.port("a") != 1 {
			t.Fatalf("the first view does not report all objects as unknown because of the invalid file: %v", w.events)
		}
		w.write("broken.yaml", bad)
		w.await("only what the file names is unknown", func() bool { return w.doubted(b) && !w.doubted(everything) })
		w.write("broken.yaml", service("b", 2))
		w.awaitPort("b", 2)
		if w.doubted(b) || w.doubted(everything) {
			t.Errorf("an object is unknown after the file was repaired: %v", w.events)
		}
		w.neverDeleted("b")

		w.write("broken.yaml", bad) // its valid content is now in the backup, which survives a restart
		w.awaitProblem("Service shop/b")
		w.run(watch)
		w.awaitSynced()
		if w.port("b") != 2 || w.doubted(b) {
			t.Errorf("after a restart b is %d, unknown %v", w.port("b"), w.doubted(b))
		}
	})
}

// TestInvalidAccessPolicyIsUnknown: a policy that has never been valid is unknown, whether or not its file was valid
// before.
func TestInvalidAccessPolicyIsUnknown(t *testing.T) {
	t.Parallel()
	policy := func(name, address string) string {
		return "\n---\n{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {namespace: shop, name: " +
			name +
			"}, spec: {addresses: {allow: [" + address + "]}}}\n"
	}
	p := member.Ref{Kind: "AccessPolicy", Namespace: "shop", Name: "p"}
	q := member.Ref{Kind: "AccessPolicy", Namespace: "shop", Name: "q"}
	w := start(t, map[string]string{"a.yaml": service("a", 1), "p.yaml": policy("p", "office")}, newWatcher)
	w.awaitSynced()
	w.write("a.yaml", service("a", 2)+policy("q", "office"))
	w.awaitPort("a", 2)
	if !w.doubted(p) || !w.doubted(q) {
		t.Fatalf("unknown are: in a new file %v, in a file that was valid %v", w.doubted(p), w.doubted(q))
	}
	w.write("a.yaml", service("a", 3)+strings.Replace(policy("q", "192.0.2.1"), "Access", "Acces", 1))
	if w.awaitPort("a", 3); !w.doubted(q) {
		t.Error("a policy whose kind is misspelt is absent")
	}
	w.write("a.yaml", service("a", 2)+policy("q", "192.0.2.1"))
	w.await("the corrected policy", func() bool { return !w.doubted(q) })
}

// TestBrokenFileThatIsDeletedIsAbsent: once a broken file is deleted, its objects are absent, no longer unknown.
func TestBrokenFileThatIsDeletedIsAbsent(t *testing.T) {
	bothWatchers(t, func(t *testing.T, watch func(*eventQueue) (watcher, error)) {
		w := start(t, map[string]string{"broken.yaml": "{broken"}, watch)
		w.awaitSynced()
		w.must(os.Remove(w.path("broken.yaml")))
		w.await("no object is unknown", func() bool { return !w.doubted(member.Ref{}) })
	})
}

// TestFilesForOtherTools: they are no problem, and leave no object in doubt. But a manifest that is overwritten with
// such a file keeps its objects, also after a restart.
func TestFilesForOtherTools(t *testing.T) {
	t.Parallel()
	const values, account = "replicas: 2\n", "---\n{apiVersion: v1, kind: ServiceAccount, metadata: {name: a}}\n"
	w := start(t, map[string]string{"a.yaml": service("a", 1) + account, "values.yaml": values,
		"kustomization.yaml": "resources: [a.yaml]\n"}, newWatcher)
	w.awaitSynced()
	if problems := w.source.Problems(); len(problems) > 0 || w.doubted(member.Ref{}) || w.port("a") != 1 {
		t.Fatalf("problems: %v; events: %v", problems, w.events)
	}
	w.write("a.yaml", values)
	w.awaitProblem("a.yaml:1")
	w.run(newWatcher)
	w.awaitSynced()
	if w.port("a") != 1 {
		t.Errorf("after a restart a is %d", w.port("a"))
	}
}
