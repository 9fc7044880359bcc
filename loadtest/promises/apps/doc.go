// SPDX-License-Identifier: Apache-2.0

// Package apps keeps ordinary traffic from paying for the cure of a rare fault. Its tests run real applications with
// their own clients directly, through the last release and through this code, on a new and on an old kernel. They
// compare the outcome, the bytes and the time of each flow.
package apps
