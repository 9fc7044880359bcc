// SPDX-License-Identifier: Apache-2.0

// Package alerts tests the alerting rules of the chart with promtool, and against the manual. It contains only tests.
package alerts
