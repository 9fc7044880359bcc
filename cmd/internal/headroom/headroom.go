// SPDX-License-Identifier: Apache-2.0

// Package headroom postpones the garbage collections of a program's start, which would double the CPU time of a short
// command. It imports only the runtime, so it is initialized before the packages that allocate.
package headroom

import "runtime"

// size is about what the initialization of all packages and a short command allocate.
const size = 16 << 20

// The next collection is due when the heap has doubled. It frees the block, whose pages are never touched.
func init() {
	block := make([]byte, size)
	runtime.GC()
	runtime.KeepAlive(block)
}
