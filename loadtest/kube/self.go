// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"regexp"
)

// self is the command with which the user started this program. Examples use it, so that they can be pasted into a
// shell.
var self = commandFor(os.Args[0])

// builtByGoRun matches where `go run` puts the program: in a temporary directory, or in the build cache.
var builtByGoRun = regexp.MustCompile(`/(b\d+/exe|[0-9a-f]{64}-d)/kube$`)

func commandFor(path string) string {
	if builtByGoRun.MatchString(path) {
		return "go run ./loadtest/kube"
	}
	return path
}
