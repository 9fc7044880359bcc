// Package converting contains only a test, which compares the cost of `fleetgate convert` in this release and in an
// earlier release.
package converting
