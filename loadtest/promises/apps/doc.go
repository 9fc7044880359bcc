// SPDX-License-Identifier: Apache-2.0

// Package apps checks that the fix for a rare fault does not harm ordinary traffic. Its tests run real applications
// with their own clients in three ways: directly, through the last release and through this code, on a new and on an
// old kernel. They compare the outcome, the bytes and the time of each flow.
package apps
