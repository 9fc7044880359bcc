// Package release tests what `make release` and `go install` give to a user, outside the repository. It contains only
// tests.
package release
