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

// This file sets up the Lua fast path, a script with which Envoy reuses auth results and enforces rate limits without
// calling the agent: see resource.ShortcutVariable. Each Envoy worker has its own Lua interpreter, and the interpreters
// share no state, so the agent provides an in-memory file that they all map. The file holds a random stamp that
// identifies it, the authentication cache, and the rate limit buckets. Only the pages in use take up memory.

//go:embed lua/*.lua
var luaScripts embed.FS

// The size of the rate limit tables. Each class in resource.BucketClasses has a hash table of token buckets, with
// bucketRows rows of bucketsPerRow buckets. Each client hashes to one row. With 50,000 clients, only one row in 5,000
// overflows.
const bucketRows, bucketsPerRow, bucketBytes = 8192, 16, 32

// Offsets of the sections of the shared memory.
const (
	authCacheOffset = 4096
	bucketsOffset   = authCacheOffset + authCacheSlots*authCacheSlotBytes
)

// luaFastPath holds the Lua script and the shared memory of one Envoy.
type luaFastPath struct {
	scriptPath string
	memory     *os.File
}

// createLuaFastPath creates the shared memory and writes the script into dir.
func createLuaFastPath(dir string) (*luaFastPath, error) {
	memory, path, err := sharedMemory()
	if err != nil {
		return nil, err
	}
	s, stamp := &luaFastPath{filepath.Join(dir, "shortcut.lua"), memory}, rand.Text()
	size := bucketsOffset + len(resource.BucketClasses())*bucketRows*bucketsPerRow*bucketBytes
	text := fmt.Appendf(nil, "local shared = {path = %q, stamp = %q, secret = %q, size = %d,\n"+
		"  tickets = %d, slotBytes = %d, buckets = %d, rows = %d, rowLength = %d, results = %q, taken = %q,\n"+
		"  answers = 'envoy.filters.http.ext_authz', flags = 'envoy.filters.http.rbac', marker = 'fleetgate.access'}\n%s",
		path, stamp, rand.Text(), size, authCacheOffset, authCacheSlotBytes, bucketsOffset, bucketRows, bucketsPerRow,
		resource.ShortcutNamespace, resource.ShortcutTaken, resource.LuaSHA256)
	for _, name := range []string{"memory", "login", "limits", "request"} {
		part, _ := luaScripts.ReadFile("lua/" + name + ".lua") // cannot fail: the file is embedded
		text = append(text, part...)
	}
	_, err = memory.WriteString(stamp)
	if err = errors.Join(err, memory.Truncate(int64(size))); err == nil {
		err = atomicfile.WriteUnsynced(s.scriptPath, text, 0o600)
	}
	if err != nil {
		return nil, errors.Join(err, memory.Close())
	}
	return s, nil
}

// close removes the script and closes the memory file. An Envoy that has mapped the memory keeps its mapping. A nil
// receiver does nothing.
func (s *luaFastPath) close() error {
	if s == nil {
		return nil
	}
	return errors.Join(os.RemoveAll(s.scriptPath), s.memory.Close())
}

// Environment returns the additional environment variables for Envoy, as NAME=VALUE.
func (a *Agent) Environment() []string {
	if a.fastPath == nil {
		return nil
	}
	return []string{resource.ShortcutVariable + "=" + a.fastPath.scriptPath}
}
