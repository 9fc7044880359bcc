// Package backup reads and writes backups. A backup is a tar archive that holds a replica's store (its database file)
// and the secret keys of its replica group. Replicas send and receive the archive over TLS. A backup file is the
// archive, compressed and encrypted with the age tool. The whole archive is encrypted, not just the keys, because
// stored routes can contain credentials. "The backup format" in deploy/docs/formats.md describes the format.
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

// formatVersion is the version of the archive layout. The store inside the archive is versioned separately.
const formatVersion = 1

// The names of the files in an archive, in their order. The manifest comes first in all format versions.
const (
	manifestFile  = "manifest.json"
	keysFile      = "keys.json"
	storeFile     = "store.db"
	checksumsFile = "SHA256SUMS"
)

// Size limits in bytes: for the store, and for each other file in the archive.
const maxStoreSize, maxMetadataSize = 8 << 30, 4 << 20

// Errors that say why a backup is rejected.
var (
	ErrDamaged     = errors.New("the backup is truncated or altered")
	ErrNotBackup   = errors.New("this is not a backup of Fleetgate")
	ErrNewerFormat = errors.New("the backup was written by a newer version")
	ErrWrongKey    = errors.New("the passphrase or identity does not decrypt the backup")
)

// Header is everything in a backup except the store.
type Header struct {
	Created time.Time `json:"created"`
	Version string    `json:"version"` // version of the replica that made the backup
	// contents of the replica group's key files, by file name; this package does not parse them
	Keys map[string][]byte `json:"-"`
}

type manifest struct {
	Kind   string `json:"kind"`
	Format int    `json:"format"`
	Header
}

const manifestKind = "FleetgateBackup"

// Write writes an archive that contains the header and a store file of the given size.
func Write(w io.Writer, h Header, store io.Reader, size int64) error {
	if size > maxStoreSize {
		return fmt.Errorf("the store has %d MiB, and a backup holds at most %d", size>>20, maxStoreSize>>20)
	}
	out := &archiveWriter{tar: tar.NewWriter(w), modTime: h.Created}
	out.addJSON(manifestFile, manifest{manifestKind, formatVersion, h})
	out.addJSON(keysFile, h.Keys)
	out.add(storeFile, store, size)
	sums := bytes.Clone(out.checksums)
	out.add(checksumsFile, bytes.NewReader(sums), int64(len(sums)))
	if out.err != nil {
		return out.err
	}
	return out.tar.Close()
}

// archiveWriter adds files to a tar archive. After an error, which it keeps in err, it writes nothing more.
type archiveWriter struct {
	tar       *tar.Writer
	modTime   time.Time
	checksums []byte
	err       error
}

func (w *archiveWriter) addJSON(name string, v any) {
	b, err := json.Marshal(v)
	w.err = errors.Join(w.err, err)
	w.add(name, bytes.NewReader(b), int64(len(b)))
}

func (w *archiveWriter) add(name string, content io.Reader, size int64) {
	if w.err != nil {
		return
	}
	w.err = w.tar.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: size, ModTime: w.modTime})
	if w.err != nil {
		return
	}
	sum := sha256.New()
	_, w.err = io.CopyN(io.MultiWriter(w.tar, sum), content, size)
	w.checksums = appendChecksumLine(w.checksums, sum.Sum(nil), name)
}

// appendChecksumLine appends a checksum line in the format of sha256sum.
func appendChecksumLine(sums, sum []byte, name string) []byte {
	return fmt.Appendf(sums, "%x  %s\n", sum, name)
}

// Read reads an archive to its end. It passes the store file to the callback, which must read the whole file. The
// checksums are verified afterward, so the caller may trust the data only if Read returns nil.
func Read(r io.Reader, use func(h Header, store io.Reader, size int64) error) error {
	r = damageReportingReader{r}
	in := &archiveReader{tar: tar.NewReader(r)}
	h, err := in.readHeader()
	if err != nil {
		return err
	}
	if err := in.readMember(storeFile, maxStoreSize, func(store io.Reader, size int64) error {
		return use(h, store, size)
	}); err != nil {
		return err
	}
	want := in.checksums
	got, err := in.readSmallMember(checksumsFile)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("%w: its content does not match its checksums", ErrDamaged)
	}
	if _, err := in.tar.Next(); err == nil {
		return fmt.Errorf("%w: it continues after its checksums", ErrDamaged)
	} else if !errors.Is(err, io.EOF) {
		return wrapDamaged(err)
	}
	_, err = io.CopyN(io.Discard, r, maxMetadataSize) // gzip and age verify their trailers only at EOF.
	if errors.Is(err, io.EOF) {
		return nil
	}
	return errors.Join(ErrDamaged, err)
}

// archiveReader reads the members of an archive in order. It never uses a file name from the archive as a path.
type archiveReader struct {
	tar       *tar.Reader
	checksums []byte
}

func (r *archiveReader) readHeader() (Header, error) {
	var m manifest
	raw, err := r.readSmallMember(manifestFile)
	switch {
	case errors.Is(err, tar.ErrHeader), errors.Is(err, errUnexpectedMember):
		return m.Header, ErrNotBackup
	case err != nil:
		return m.Header, err
	}
	// Check this error after the format version: in a newer format, fields may have other types.
	malformed := json.Unmarshal(raw, &m)
	switch {
	case m.Kind != manifestKind:
		return m.Header, ErrNotBackup
	case m.Format > formatVersion:
		return m.Header, fmt.Errorf("%w (format %d, this build supports %d): use version %q, or a newer one",
			ErrNewerFormat, m.Format, formatVersion, m.Version)
	case malformed != nil || m.Format < 1:
		return m.Header, fmt.Errorf("%w: %s is malformed", ErrDamaged, manifestFile)
	}
	if raw, err = r.readSmallMember(keysFile); err != nil {
		return m.Header, err
	}
	// The JSON error is dropped, because it may quote a key.
	if json.Unmarshal(raw, &m.Keys) != nil || !hasValidKeyNames(m.Keys) {
		return m.Header, fmt.Errorf("%w: %s is malformed", ErrDamaged, keysFile)
	}
	return m.Header, nil
}

var errUnexpectedMember = errors.New("unexpected member")

// readMember passes the next tar entry to the callback. It fails unless the entry is a regular file with the given name
// and at most limit bytes.
func (r *archiveReader) readMember(name string, limit int64, use func(content io.Reader, size int64) error) error {
	h, err := r.tar.Next()
	if err != nil {
		return wrapDamaged(err)
	}
	if h.Name != name || h.Typeflag != tar.TypeReg || h.Size > limit {
		return wrapDamaged(fmt.Errorf("%w %q of %d bytes in place of %s", errUnexpectedMember, h.Name, h.Size, name))
	}
	sum := sha256.New()
	err = use(io.TeeReader(damageReportingReader{r.tar}, sum), h.Size)
	r.checksums = appendChecksumLine(r.checksums, sum.Sum(nil), name)
	return err
}

func (r *archiveReader) readSmallMember(name string) (b []byte, err error) {
	err = r.readMember(name, maxMetadataSize, func(content io.Reader, _ int64) (err error) {
		b, err = io.ReadAll(content)
		return err
	})
	return b, err
}

// damageReportingReader wraps read errors in ErrDamaged, so that the caller of io.Copy can tell them from write errors.
type damageReportingReader struct{ io.Reader }

func (s damageReportingReader) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = wrapDamaged(err)
	}
	return n, err
}

// wrapDamaged wraps err in ErrDamaged. It returns operating system errors unchanged, because they do not mean that the
// backup is damaged.
func wrapDamaged(err error) error {
	if errors.Is(err, ErrDamaged) || errors.As(err, new(*fs.PathError)) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrDamaged, err)
}
