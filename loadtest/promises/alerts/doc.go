// SPDX-License-Identifier: Apache-2.0

// Package alerts tests the Helm chart's alerting rules with promtool, and checks that they match the manual. It
// contains only tests.
package alerts
