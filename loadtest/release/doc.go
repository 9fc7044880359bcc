// Package release tests the results of `make release` and `go install` as a user would use them, outside the
// repository. It contains only tests.
package release
