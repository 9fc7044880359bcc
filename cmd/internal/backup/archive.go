// Package backup reads and writes backups. A backup is a tar archive with a store and the keys of its group. Replicas
// send and receive that archive over TLS. In a file it is compressed, and encrypted with age, because routes can
// contain credentials too. "The backup format" in deploy/docs/internals.md describes the format.
package backup

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"
)

// formatVersion is the version of the archive's layout. The store in it has its own.
const formatVersion = 1

// The members of an archive, in their order. The manifest comes first in all versions.
const (
	manifestFile = "manifest.json"
	keysFile     = "keys.json"
	storeFile    = "store.db"
	sumsFile     = "SHA256SUMS"
)

// Size limits in bytes: for the store, and for each other member.
const maxStore, maxSmall = 8 << 30, 4 << 20

// Reasons why a backup is refused.
var (
	ErrDamaged = errors.New("the backup is truncated or altered")
	ErrForeign = errors.New("this is not a backup of Fleetgate")
	ErrNewer   = errors.New("the backup was written by a newer version")
	ErrLocked  = errors.New("the passphrase or identity does not decrypt the backup")
)

// Header is everything in a backup except the store.
type Header struct {
	Created time.Time         `json:"created"`
	Version string            `json:"version"` // version of the replica that made the backup
	Keys    map[string][]byte `json:"-"`       // by file name; opaque to this package
}

type manifest struct {
	Kind   string `json:"kind"`
	Format int    `json:"format"`
	Header
}

const manifestKind = "FleetgateBackup"

// Write writes an archive with a store's file of the given size.
func Write(w io.Writer, h Header, store io.Reader, size int64) error {
	if size > maxStore {
		return fmt.Errorf("the store has %d MiB, and a backup holds at most %d", size>>20, maxStore>>20)
	}
	out := &writer{tar: tar.NewWriter(w), time: h.Created}
	out.addJSON(manifestFile, manifest{manifestKind, formatVersion, h})
	out.addJSON(keysFile, h.Keys)
	out.add(storeFile, store, size)
	sums := bytes.Clone(out.sums)
	out.add(sumsFile, bytes.NewReader(sums), int64(len(sums)))
	if out.err != nil {
		return out.err
	}
	return out.tar.Close()
}

// writer adds members to an archive until the first error.
type writer struct {
	tar  *tar.Writer
	time time.Time
	sums []byte
	err  error
}

func (w *writer) addJSON(name string, v any) {
	b, err := json.Marshal(v)
	w.err = errors.Join(w.err, err)
	w.add(name, bytes.NewReader(b), int64(len(b)))
}

func (w *writer) add(name string, content io.Reader, size int64) {
	if w.err != nil {
		return
	}
	w.err = w.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size, ModTime: w.time})
	if w.err != nil {
		return
	}
	sum := sha256.New()
	_, w.err = io.CopyN(io.MultiWriter(w.tar, sum), content, size)
	w.sums = appendSum(w.sums, sum.Sum(nil), name)
}

// appendSum appends a line as sha256sum prints it.
func appendSum(sums, sum []byte, name string) []byte { return fmt.Appendf(sums, "%x  %s\n", sum, name) }

// Read reads an archive to its end. It passes the store's file to use, which must read all of it. What use has read is
// verified only if Read returns nil.
func Read(r io.Reader, use func(h Header, store io.Reader, size int64) error) error {
	r = source{r}
	in := &reader{tar: tar.NewReader(r)}
	h, err := in.header()
	if err != nil {
		return err
	}
	if err := in.next(storeFile, maxStore, func(store io.Reader, size int64) error {
		return use(h, store, size)
	}); err != nil {
		return err
	}
	want := in.sums
	got, err := in.small(sumsFile)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("%w: its content does not match its checksums", ErrDamaged)
	}
	if _, err := in.tar.Next(); err == nil {
		return fmt.Errorf("%w: it continues after its checksums", ErrDamaged)
	} else if !errors.Is(err, io.EOF) {
		return damaged(err)
	}
	_, err = io.CopyN(io.Discard, r, maxSmall) // compression and encryption verify their ends only now
	if errors.Is(err, io.EOF) {
		return nil
	}
	return errors.Join(ErrDamaged, err)
}

// reader reads the members of an archive in their order. It never uses a name from the archive.
type reader struct {
	tar  *tar.Reader
	sums []byte
}

func (r *reader) header() (Header, error) {
	var m manifest
	raw, err := r.small(manifestFile)
	switch {
	case errors.Is(err, tar.ErrHeader), errors.Is(err, errUnexpected):
		return m.Header, ErrForeign
	case err != nil:
		return m.Header, err
	}
	malformed := json.Unmarshal(raw, &m) // a newer format may use other types
	switch {
	case m.Kind != manifestKind:
		return m.Header, ErrForeign
	case m.Format > formatVersion:
		return m.Header, fmt.Errorf("%w (format %d, this build supports %d): use version %q, or a newer one",
			ErrNewer, m.Format, formatVersion, m.Version)
	case malformed != nil || m.Format < 1:
		return m.Header, fmt.Errorf("%w: %s is malformed", ErrDamaged, manifestFile)
	}
	if raw, err = r.small(keysFile); err != nil {
		return m.Header, err
	}
	if json.Unmarshal(raw, &m.Keys) != nil || !validNames(m.Keys) { // the error may quote a key
		return m.Header, fmt.Errorf("%w: %s is malformed", ErrDamaged, keysFile)
	}
	return m.Header, nil
}

var errUnexpected = errors.New("unexpected member")

// next passes the next member to use, if it is a file with the given name and at most limit bytes.
func (r *reader) next(name string, limit int64, use func(content io.Reader, size int64) error) error {
	h, err := r.tar.Next()
	if err != nil {
		return damaged(err)
	}
	if h.Name != name || h.Typeflag != tar.TypeReg || h.Size > limit {
		return damaged(fmt.Errorf("%w %q of %d bytes in place of %s", errUnexpected, h.Name, h.Size, name))
	}
	sum := sha256.New()
	err = use(io.TeeReader(source{r.tar}, sum), h.Size)
	r.sums = appendSum(r.sums, sum.Sum(nil), name)
	return err
}

func (r *reader) small(name string) (b []byte, err error) {
	err = r.next(name, maxSmall, func(content io.Reader, _ int64) (err error) {
		b, err = io.ReadAll(content)
		return err
	})
	return b, err
}

// source turns read errors into ErrDamaged, so that they differ from those of the destination of a copy.
type source struct{ io.Reader }

func (s source) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = damaged(err)
	}
	return n, err
}

// damaged returns the error for a backup that cannot be read. Errors of the operating system say nothing about it.
func damaged(err error) error {
	if errors.Is(err, ErrDamaged) || errors.As(err, new(*fs.PathError)) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}
