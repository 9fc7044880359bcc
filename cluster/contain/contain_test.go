package contain

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
)

func TestTaskIsStartedAgainUntilItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		attempts := 0
		Keep(t.Context(), slog.New(slog.NewTextHandler(&log, nil)), "counting", func(ctx context.Context) {
			go func() { <-ctx.Done() }() // synctest fails if it is left behind
			attempts++
			if attempts < 3 {
				panic("injected")
			}
		})
		if attempts != 3 || strings.Count(log.String(), "while=counting panic=injected") != 2 {
			t.Errorf("%d attempts, with the log %s", attempts, &log)
		}
	})
}

func TestTaskThatAlwaysPanicsEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	Keep(ctx, slog.New(slog.DiscardHandler), "failing", func(context.Context) { cancel(); panic("injected") })
}

// handlingObjects are the directories whose code runs in a replica, and sees the objects of users or their records.
var handlingObjects = []string{"cmd/replica", "shard", "cluster/member", "cluster/status", "cluster/fleet",
	"cluster/workqueue", "cluster/xbackend", "cluster/edge", "cluster/kubeclient"}

// uncontained names the functions whose goroutines need no guard of their own, and why.
var uncontained = map[string]string{
	"replica.serveAdmin":             "net/http recovers from the panics of handlers",
	"replica.serveCertificates":      "net/http recovers from the panics of handlers",
	"replica.serveXDS":               "package xds guards each stream",
	"admin.sendToReplicas":           "it only sends a call or a proposal, or waits",
	"serving.Run":                    "it only sends a call or a proposal, or waits",
	"serving.unheard":                "it only sends a call or a proposal, or waits",
	"serving.askOwners":              "it only sends a call or a proposal, or waits",
	"keys.gatherReports":             "it only sends a call or a proposal, or waits",
	"shard.reconsider":               "it only sends a call or a proposal, or waits",
	"shard.send":                     "it only sends a call or a proposal, or waits",
	"shard.endOutdated":              "it only sends a call or a proposal, or waits",
	"directory.identifyUnlessStale":  "it only sends a call or a proposal, or waits",
	"shard.requestRelist":            "it only sends a call or a proposal, or waits",
	"standing.complain":              "it only sends a call or a proposal, or waits",
	"replica.Serve":                  "it sees no object",
	"converge.disconnectDeletedPods": "it sees no object",
	"directory.newPortableWatcher":   "it sees no object",
	"directory.newWatcher":           "it sees no object",
	"kube.completeDiscovery":         "it sees no object",
	"kubeclient.start":               "it only passes events on",
	"servingtest.Pipeline":           "only tests use it",
	"replicatest.Begins":             "only tests use it",
	"shard.Run":                      "serving.StandIns uses Keep",
	"shard.start":                    "Manager.runOnce reports a panic as a failure of its shard",
	"kube.start":                     "Link.Reflect uses Keep",
	"provision.followEvents":         "Link.Reflect uses Keep",
	"provision.follow":               "Link.Reflect uses Keep",
	"kube.fetchMissingBackends":      "api.read uses Call",
	"kube.readBackends":              "api.read uses Call",
	"kube.readAll":                   "api.read uses Call",
	"status.run":                     "Writer.process guards each object",
	"fleet.Run":                      "Queue.guarded reports a panic as a failure of its object",
	"workqueue.Work":                 "Queue.guarded reports a panic as a failure of its object",
}

// TestEveryGoroutineIsContained finds each go statement, and each call of a method Go.
func TestEveryGoroutineIsContained(t *testing.T) {
	used := map[string]bool{}
	for _, dir := range handlingObjects {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || filepath.Ext(path) != ".go" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for _, d := range file.Decls {
				if f, ok := d.(*ast.FuncDecl); ok && startsUncontained(f) {
					name := filepath.Base(filepath.Dir(path)) + "." + f.Name.Name
					used[name] = true
					if uncontained[name] == "" {
						t.Errorf("%s starts a goroutine without this package, in %s", name, path)
					}
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for name := range uncontained {
		if !used[name] {
			t.Errorf("remove %s from uncontained", name)
		}
	}
}

func startsUncontained(f *ast.FuncDecl) (found bool) {
	for n := range ast.Preorder(f) {
		_, starts := n.(*ast.GoStmt)
		if call, ok := n.(*ast.CallExpr); ok {
			method, ok := call.Fun.(*ast.SelectorExpr)
			starts = ok && method.Sel.Name == "Go"
		}
		found = found || starts && !usesContain(n)
	}
	return found
}

func usesContain(root ast.Node) bool {
	for n := range ast.Preorder(root) {
		if id, ok := n.(*ast.Ident); ok && id.Name == "contain" {
			return true
		}
	}
	return false
}
