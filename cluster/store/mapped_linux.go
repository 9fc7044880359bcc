// SPDX-License-Identifier: Apache-2.0

package store

import "syscall"

// mapAtOnce spares a memory map its page faults. Both the audit and bbolt read every page of a file that is opened.
const mapAtOnce = syscall.MAP_POPULATE
