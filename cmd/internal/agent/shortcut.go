// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"crypto/rand"
	"embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file gives Envoy its shortcut: see resource.ShortcutVariable. Lua has an interpreter for each worker and no
// state that they share, so the agent provides a file in memory. It has a stamp, the tickets of logins, and the buckets
// of rate limits. Only the pages in use take memory.

//go:embed lua/*.lua
var scripts embed.FS

// A class of limits has bucketRows rows of rowLength buckets. With 50,000 clients, one row in 5,000 overflows.
const bucketRows, rowLength, bucketBytes = 8192, 16, 32

// The parts of the memory begin at these offsets.
const (
	ticketsAt = 4096
	bucketsAt = ticketsAt + ticketSlots*slotBytes
)

// shortcut is the script of one Envoy, and its memory.
type shortcut struct {
	script string // the path
	memory *os.File
}

// openShortcut writes the script into a directory.
func openShortcut(dir string) (*shortcut, error) {
	memory, path, err := sharedMemory()
	if err != nil {
		return nil, err
	}
	s, stamp := &shortcut{filepath.Join(dir, "shortcut.lua"), memory}, rand.Text()
	size := bucketsAt + len(resource.BucketClasses())*bucketRows*rowLength*bucketBytes
	text := fmt.Appendf(nil, "local shared = {path = %q, stamp = %q, secret = %q, size = %d,\n"+
		"  tickets = %d, slotBytes = %d, buckets = %d, rows = %d, rowLength = %d, results = %q, taken = %q,\n"+
		"  answers = 'envoy.filters.http.ext_authz', flags = 'envoy.filters.http.rbac'}\n%s",
		path, stamp, rand.Text(), size, ticketsAt, slotBytes, bucketsAt, bucketRows, rowLength,
		resource.ShortcutNamespace, resource.ShortcutTaken, resource.LuaSHA256)
	for _, name := range []string{"memory", "login", "limits", "request"} {
		part, _ := scripts.ReadFile("lua/" + name + ".lua") // It is embedded.
		text = append(text, part...)
	}
	_, err = memory.WriteString(stamp)
	if err = errors.Join(err, memory.Truncate(int64(size))); err == nil {
		err = atomicfile.WriteUnsynced(s.script, text, 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, memory.Close())
	}
	return s, nil
}

// close does nothing for nil. An Envoy that has mapped the memory keeps it.
func (s *shortcut) close() error {
	if s == nil {
		return nil
	}
	return errors.Join(os.RemoveAll(s.script), s.memory.Close())
}

// Environment returns the variables that Envoy must get in addition, as NAME=VALUE.
func (a *Agent) Environment() []string {
	if a.shortcut == nil {
		return nil
	}
	return []string{resource.ShortcutVariable + "=" + a.shortcut.script}
}
