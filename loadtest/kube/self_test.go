// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
)

func TestExamplesNameTheCommandThatWasTyped(t *testing.T) {
	for path, want := range map[string]string{
		"bin/kube":                       "bin/kube",
		"/tmp/go-build123/b001/exe/kube": "go run ./loadtest/kube",
		"/cache/0a/" + strings.Repeat("0a", 32) + "-d/kube": "go run ./loadtest/kube",
	} {
		if got := commandFor(path); got != want {
			t.Errorf("%s: got %q, want %q", path, got, want)
		}
	}
}
