package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/fleetgate/fleetgate/cluster/store"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func decrypt(k Key, file []byte) (*Backup, error) {
	archive, err := k.Decrypt(bufio.NewReader(bytes.NewReader(file)))
	if err != nil {
		return nil, err
	}
	return Open(archive)
}

// fixture opens a backup in format 1. The file must never be written again.
func fixture(t *testing.T) *Backup {
	t.Helper()
	b, err := decrypt(must(NewKey("testdata/passphrase", "")), must(os.ReadFile("testdata/format1.backup")))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return b
}

func TestFormat1OpensWhole(t *testing.T) {
	b := fixture(t)
	s := b.Summary
	summary := fmt.Sprintf("group %s, level %d, index %d, %d records, %d changes, %d rollback, taken %s by %s\n",
		s.Group, s.Level, s.Index, s.Records, s.History, s.Rollbacks, b.Created.Format(time.RFC3339), b.Version)
	if want := string(must(os.ReadFile("testdata/format1.txt"))); summary != want {
		t.Errorf("got  %swant %s", summary, want)
	}
	want := []string{"peers-ca.crt", "peers-ca.key", "proxies-ca.crt", "proxies-ca.key", "seal.key"}
	if got := slices.Sorted(maps.Keys(b.Keys)); !slices.Equal(got, want) {
		t.Errorf("keys: %v", got)
	}
}

// keyPair returns a Lock and its Key, read from files as age-keygen writes them.
func keyPair(t *testing.T) (Encrypter, Key) {
	id, file := must(age.GenerateX25519Identity()), filepath.Join(t.TempDir(), "identity")
	if err := os.WriteFile(file, []byte("# a comment\n"+id.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return must(NewEncrypter("", []string{id.Recipient().String()}, "")), must(NewKey("", file))
}

func encrypted(t *testing.T, l Encrypter, write func(io.Writer) error) []byte {
	t.Helper()
	var out bytes.Buffer
	if err := l.Encrypt(&out, write); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func TestFileIsRefused(t *testing.T) {
	lock, key := keyPair(t)
	b := fixture(t)
	file := encrypted(t, lock, b.Archive)
	again, err := decrypt(key, file)
	if err != nil || !maps.EqualFunc(again.Keys, b.Keys, bytes.Equal) ||
		!bytes.Equal(must(io.ReadAll(again.Store())), must(io.ReadAll(b.Store()))) || again.Close() != nil {
		t.Fatalf("the intact file does not give back its content: %v", err)
	}
	refuses := func(what string, key Key, file []byte, want ...error) {
		t.Helper()
		if _, err := decrypt(key, file); !slices.ContainsFunc(want, func(w error) bool { return errors.Is(err, w) }) {
			t.Errorf("%s: got %v, want %v", what, err, want)
		}
	}
	for at := 0; at < len(file); at += min(1+at/4, max(1, (len(file)-at)/2)) { // dense at both ends
		refuses("truncated", key, file[:at], ErrDamaged, ErrNotBackup)
		altered := bytes.Clone(file)
		altered[at] ^= 1
		refuses("altered", key, altered, ErrDamaged, ErrNotBackup, ErrWrongKey) // the header holds the wrapped key
	}
	refuses("extended", key, append(bytes.Clone(file), 0), ErrDamaged)
	_, other := keyPair(t)
	refuses("another identity", other, file, ErrWrongKey)
	refuses("a passphrase for an identity", must(NewKey("testdata/passphrase", "")), file, ErrWrongKey)
	refuses("another passphrase", must(NewKey("backup_test.go", "")), must(os.ReadFile("testdata/format1.backup")),
		ErrWrongKey)
	refuses("a bare store", key, must(io.ReadAll(b.Store())), ErrNotBackup)
	var text bytes.Buffer
	w := must(age.Encrypt(&text, lock.recipients...))
	io.WriteString(w, "the file of another program")
	w.Close()
	refuses("another file of age", key, text.Bytes(), ErrNotBackup)

	var unfinished bytes.Buffer
	fails := func(w io.Writer) error { return errors.Join(b.Archive(w), io.ErrClosedPipe) }
	if lock.Encrypt(&unfinished, fails) == nil {
		t.Error("Encrypt hides the error")
	}
	refuses("its writer failed at the end", key, unfinished.Bytes(), ErrDamaged)
}

type member struct {
	tar.Header
	content []byte
}

func members(t *testing.T, b *Backup) (out []member) {
	var archive bytes.Buffer
	if err := b.Archive(&archive); err != nil {
		t.Fatal(err)
	}
	r := tar.NewReader(&archive)
	for h, err := r.Next(); err == nil; h, err = r.Next() {
		h.Format = tar.FormatUnknown // the writer chooses one that fits the changed header
		out = append(out, member{*h, must(io.ReadAll(r))})
	}
	return out
}

func TestArchiveIsRefused(t *testing.T) {
	b := fixture(t)
	set := func(i int, content string) func([]member) []member {
		return func(m []member) []member {
			m[i].content, m[i].Size = []byte(content), int64(len(content))
			return m
		}
	}
	for name, c := range map[string]struct {
		change func([]member) []member
		want   error
		says   string
	}{
		"another archive":  {func(m []member) []member { return m[2:] }, ErrNotBackup, ""},
		"another manifest": {set(0, `{"kind":"Other","format":1}`), ErrNotBackup, ""},
		"a newer format":   {set(0, `{"kind":"FleetgateBackup","format":2,"created":7}`), ErrNewerFormat, "format 2"},
		"no format":        {set(0, `{"kind":"FleetgateBackup"}`), ErrDamaged, "malformed"},
		"a key's path":     {set(1, `{"../key":"AA=="}`), ErrDamaged, "malformed"},
		"other keys":       {set(1, `{}`), ErrDamaged, "checksums"},
		"an altered store": {func(m []member) []member { m[2].content[9000] ^= 1; return m }, ErrDamaged, "checksums"},
		"no checksums":     {func(m []member) []member { return m[:3] }, ErrDamaged, "EOF"},
		"one more member":  {func(m []member) []member { return append(m, m[0]) }, ErrDamaged, "continues"},
		"a member's path":  {func(m []member) []member { m[2].Name = "../store.db"; return m }, ErrDamaged, "in place"},
		"a huge store":     {func(m []member) []member { m[2].Size = 10 << 30; return m[:3] }, ErrDamaged, "in place"},
		"a link": {func(m []member) []member {
			m[2] = member{Header: tar.Header{Name: storeFile, Typeflag: tar.TypeSymlink, Linkname: "other"}}
			return m
		}, ErrDamaged, "in place"},
	} {
		var archive bytes.Buffer
		w := tar.NewWriter(&archive)
		for _, m := range c.change(members(t, b)) {
			if err := w.WriteHeader(&m.Header); err != nil {
				t.Fatal(name, err)
			}
			w.Write(m.content)
		}
		w.Close()
		if _, err := Open(&archive); !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got %v, want %v with %q", name, err, c.want, c.says)
		}
	}
}

// The checksums of an archive cannot tell that its store was damaged, or empty, before they were computed.
func TestStoreIsRefused(t *testing.T) {
	b := fixture(t)
	b.storeCopy.WriteAt(bytes.ReplaceAll(must(io.ReadAll(b.Store())), []byte("nginx-route"), []byte("nginx-rOute")), 0)
	db := must(store.Open(t.TempDir(), store.Options{}))
	defer db.Close()
	for b, want := range map[*Backup]error{b: store.ErrCorrupt, must(Take(db)): ErrNotBackup} {
		var archive bytes.Buffer
		if err := errors.Join(b.Archive(&archive), b.Close()); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(&archive); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
