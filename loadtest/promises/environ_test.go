// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// variable is an environment variable of a test and its subtests.
type variable struct{ test, setting string }

var (
	variablesMu sync.Mutex
	variables   []variable
)

// setenv sets a variable for the programs that a test starts. Unlike t.Setenv, it does not affect other tests, so they
// can run in parallel.
func setenv(t *testing.T, name, value string) {
	variablesMu.Lock()
	defer variablesMu.Unlock()
	variables = append(variables, variable{t.Name(), name + "=" + value})
	t.Cleanup(func() {
		variablesMu.Lock()
		defer variablesMu.Unlock()
		variables = slices.DeleteFunc(variables, func(v variable) bool { return v.test == t.Name() })
	})
}

// environ returns the environment for a program that a test starts. If a name repeats, its last value counts.
func environ(t *testing.T) []string {
	variablesMu.Lock()
	defer variablesMu.Unlock()
	all := os.Environ()
	for _, v := range variables {
		if strings.HasPrefix(t.Name()+"/", v.test+"/") {
			all = append(all, v.setting)
		}
	}
	return all
}

// getenv returns the value that a variable has for the programs of a test.
func getenv(t *testing.T, name string) string {
	for _, setting := range slices.Backward(environ(t)) {
		if value, ok := strings.CutPrefix(setting, name+"="); ok {
			return value
		}
	}
	return ""
}
