package policytest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

// TestKeysInQueriesAreNotLogged, even if the request is refused before its key is looked at.
func TestKeysInQueriesAreNotLogged(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "access.log")
	r := start(t, route("a")+route("b")+opaqueSecret("keys", "ana", "a-long-enough-key")+policy("AccessPolicy", "a",
		"HTTPRoute/a", nobody+", authentication: {apiKey: {secretRef: {name: keys}, from: [{query: key}]}}"),
		options{accessLog: file, flags: []string{"--file-flush-interval-msec", "20"}})
	r.answers("403", "GET a.example/orders?key=a-long-enough-key")
	r.answers("200", "GET b.example/other?page=2")
	var log []byte
	r.until("both requests are logged", func() bool {
		log, _ = os.ReadFile(file)
		return strings.Count(string(log), "\n") == 2
	})
	if text := string(log); !strings.Contains(text, "GET /orders HTTP") || !strings.Contains(text, "/other?page=2") {
		t.Errorf("the log has\n%s", text)
	}
}

// TestPolicyWithoutChecksSaysSo: otherwise a line that is commented out would open a route.
func TestPolicyWithoutChecksSaysSo(t *testing.T) {
	for fields, valid := range map[string]bool{"authentication: null": false, "rateLimits: []": false,
		"public: false": false, "public: true, " + nobody: false, "public: true": true} {
		file := manifest.Parse("policy.yaml", []byte(policy("AccessPolicy", "a", "HTTPRoute/a", fields)))
		if valid != (len(file.Problems) == 0) {
			t.Errorf("%s: %+v", fields, file.Problems)
		}
	}
}

// TestMistypedSecretsAreNotQuoted by the errors of a file.
func TestMistypedSecretsAreNotQuoted(t *testing.T) {
	for _, data := range []string{"{password: *hunter2}", "{password:hunter2}"} {
		file := manifest.Parse("secret.yaml", []byte("apiVersion: v1\nkind: Secret\nmetadata: {name: s}\nstringData: "+
			data))
		if len(file.Problems) == 0 || strings.Contains(file.Problems[0].String(), "hunter2") {
			t.Errorf("%s: %+v", data, file.Problems)
		}
	}
}
