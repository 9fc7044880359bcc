// SPDX-License-Identifier: Apache-2.0

// Package bundle collects diagnostics for a bug report into an archive. A bundle is needed most when something is down,
// so a failure never stops the collection. Instead, the archive lists the missing files and the reasons.
package bundle

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/internal/redact"
)

// Bundle holds the collected files. Its methods may be called concurrently.
type Bundle struct {
	mu                 sync.Mutex
	files              map[string][]byte
	missingFileReasons []string
}

// unsafeNameChars matches the characters that must not appear in a file name. File names contain untrusted text from
// clusters and replicas.
var unsafeNameChars = regexp.MustCompile(`[^\w.-]|^\.`)

// safePath replaces the unsafe characters in each part, and joins the parts into a path.
func safePath(parts ...string) string {
	for i, p := range parts {
		parts[i] = unsafeNameChars.ReplaceAllString(p, "_")
	}
	return path.Join(parts...)
}

// add adds a text file, and redacts any secrets that it recognizes. If err is not nil, it records the file as missing.
func (b *Bundle) add(name string, content []byte, err error) {
	if err != nil {
		content = []byte(escape.Line(name + ": " + err.Error()))
	}
	content = redact.Text(content)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.files == nil {
		b.files = map[string][]byte{}
	}
	if err != nil {
		b.missingFileReasons = append(b.missingFileReasons, string(content))
	} else {
		b.files[name] = content
	}
}

// AddJSON adds a value as a JSON file. If err is not nil, it records the file as missing.
func (b *Bundle) AddJSON(name string, value any, err error) {
	var text []byte
	if err == nil {
		text, err = json.MarshalIndent(value, "", "  ")
	}
	b.add(name, append(text, '\n'), err)
}

// Contents returns the number of collected files, and one line for each missing file.
func (b *Bundle) Contents() (files int, missing []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.files), slices.Sorted(slices.Values(b.missingFileReasons))
}

// Write writes a compressed tar archive with one directory.
func (b *Bundle) Write(w io.Writer, now time.Time) error {
	if _, missing := b.Contents(); len(missing) > 0 {
		b.add("missing.txt", []byte(strings.Join(missing, "\n")+"\n"), nil)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	for _, name := range slices.Sorted(maps.Keys(b.files)) {
		err := archive.WriteHeader(&tar.Header{Name: "fleetgate-bundle/" + name, Mode: 0o600, ModTime: now,
			Size: int64(len(b.files[name]))})
		if err == nil {
			_, err = archive.Write(b.files[name])
		}
		if err != nil {
			return fmt.Errorf("writing %s: %w", name, err)
		}
	}
	return errors.Join(archive.Close(), compressed.Close())
}
