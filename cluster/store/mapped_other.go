// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package store

// mapAtOnce is a flag that only Linux has.
const mapAtOnce = 0
