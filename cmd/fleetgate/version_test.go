package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestVersionNamesTheReplicas(t *testing.T) {
	replica := replicaWith(t, `"version": "v1.2.3+0123456789ab"`)
	code, stdout, _ := runHere(t, "version", "--server", replica, "--timeout", "1h")
	if code != exitFine || !regexp.MustCompile(`(?m)^a +v1\.2\.3\+0123456789ab$`).MatchString(stdout) {
		t.Errorf("exit code %d:\n%s", code, stdout)
	}
	if _, stdout, _ := runHere(t, "version", "--server", replica, "--client"); strings.Contains(stdout, "REPLICA") {
		t.Errorf("--client asked the replicas:\n%s", stdout)
	}
}

func TestVersionSucceedsWithoutReplicas(t *testing.T) {
	code, stdout, stderr := runHere(t, "version", "--server", hungReplica(t))
	if code != exitFine || !strings.HasPrefix(stdout, "fleetgate ") || !strings.Contains(stderr, "are unknown") {
		t.Errorf("exit code %d:\n%s%s", code, stdout, stderr)
	}
}

func TestPluginUsesTheCurrentContext(t *testing.T) {
	for _, c := range []struct {
		plugin   bool
		server   string
		forwards bool
	}{{false, "", false}, {true, "", true}, {true, "replica.example:9901", false}} {
		a := &replicaClient{terminal: terminal{plugin: c.plugin}, server: c.server}
		if a.remote() != c.forwards || a.forwards() != c.forwards {
			t.Errorf("%+v: remote %t, forwards %t", c, a.remote(), a.forwards())
		}
	}
}
