package main

import (
	"bytes"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
)

// backupDesk is a working directory with a backup, its passphrase, and faulty files.
type backupDesk struct{ *testing.T }

func newBackupDesk(t *testing.T) backupDesk {
	d := backupDesk{t}
	good := d.read("../internal/backup/testdata/format1.backup")
	passphrase := d.read("../internal/backup/testdata/passphrase")
	t.Chdir(t.TempDir())
	for name, content := range map[string]string{"good": good, "short": good[:len(good)-1], "passphrase": passphrase,
		"wrong": "wrong", "empty": "\n", "used/file": "", "other/seal.key": "another key"} {
		d.write(name, content)
	}
	return d
}

func (d backupDesk) read(file string) string {
	d.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		d.Fatal(err)
	}
	return string(b)
}

func (d backupDesk) write(file, content string) {
	d.Helper()
	os.MkdirAll(filepath.Dir(file), 0o700)
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		d.Fatal(err)
	}
}

// files returns all directories, and all files with their content.
func (d backupDesk) files() map[string]string {
	all := map[string]string{}
	filepath.WalkDir(".", func(path string, e fs.DirEntry, _ error) error {
		all[path] = ""
		if !e.IsDir() {
			all[path] = d.read(path)
		}
		return nil
	})
	return all
}

// run runs a command, checks its exit code and a text in its output, and returns its standard output.
func (d backupDesk) run(line string, code int, says string) string {
	d.Helper()
	var out, errs bytes.Buffer
	got := run(d.Context(), strings.Fields(line), terminal{in: strings.NewReader(""), out: &out, err: &errs,
		now: time.Now, getenv: func(string) string { return "" }})
	if all := out.String() + errs.String(); got != code || !strings.Contains(all, says) {
		d.Errorf("%s: exit code %d, want %d and %q in:\n%.2000s", line, got, code, says, all)
	}
	return out.String()
}

// keeps is like run, and checks that no file changes.
func (d backupDesk) keeps(line string, code int, says string) {
	d.Helper()
	before := d.files()
	d.run(line, code, says)
	if !maps.Equal(before, d.files()) {
		d.Errorf("%s has changed files", line)
	}
}

func TestRestoreRefusesBeforeItWrites(t *testing.T) {
	d := newBackupDesk(t)
	const good, into = "restore good --passphrase-file passphrase", " --yes --data-dir data --keys-dir keys"
	d.keeps("restore short --passphrase-file passphrase"+into, exitFindings, "truncated or altered")
	d.keeps("restore wrong --passphrase-file passphrase"+into, exitFindings, "not a backup")
	d.keeps("restore good --passphrase-file wrong"+into, exitFailed, "does not decrypt")
	d.keeps("restore good --passphrase-file empty"+into, exitUsage, "is empty")
	d.keeps("restore good --identity-file wrong"+into, exitUsage, "age-keygen")
	d.keeps("restore good"+into, exitUsage, "--passphrase-file")
	d.keeps(good, exitUsage, "name the new installation")
	d.keeps(good+" --state new --keys-only", exitUsage, "requires --context")
	d.keeps(good+" --data-dir data --keys-dir keys", exitUsage, "use --yes")
	d.keeps(good+" --yes --data-dir used --keys-dir keys", exitFailed, "in use")
	d.keeps(good+" --yes --state used", exitFailed, "in use")
	d.keeps(good+" --yes --data-dir data --keys-dir other", exitFailed, "differs from the key")
	d.run(good+into, exitFine, "The backup is restored")
	if info, err := os.Stat("keys/seal.key"); err != nil || info.Mode() != 0o600 {
		t.Errorf("the seal key: %v, %v", info, err)
	}
	d.keeps(good+into, exitFailed, "in use")
}

func TestStoreCheck(t *testing.T) {
	d := newBackupDesk(t)
	d.keeps("store check good --passphrase-file passphrase", exitFine, "good is intact")
	d.keeps("store check good --passphrase-file passphrase -o json", exitFine, `"rollbacks": 1`)
	d.keeps("store check good", exitUsage, "is encrypted")
	d.keeps("store check good --passphrase-file wrong", exitFailed, "does not decrypt")
	d.keeps("store check short --passphrase-file passphrase", exitFindings, "truncated or altered")
	d.keeps("store check wrong", exitFindings, "not a store")
	d.keeps("store check used", exitFailed, "--data-dir")

	d.write("restored/store.restore.new/store.db", "what a killed restore has left")
	d.run("restore good --passphrase-file passphrase --yes --data-dir restored", exitFine, "")
	intact := d.read("restored/store.restore/store.db")
	d.write("data/store/store.db", intact)
	d.keeps("store check data", exitFine, "data is intact")
	d.keeps("store check data/store/store.db", exitFine, "is intact")
	d.write("data/raft/group.json", `{"version": 99}`)
	d.keeps("store check data", exitFailed, "data: data/raft: the data directory was written by a newer version")
	d.write("data/raft/group.json", `{"vers`)
	d.keeps("store check data", exitFindings, "data is damaged")
	d.write("data/store/store.db", strings.ReplaceAll(intact, "nginx-route", "nginx-rOute"))
	d.keeps("store check data/store/store.db", exitFindings, "does not match its checksum")
}

func TestBackupReplacesItsFileOnlyWhenComplete(t *testing.T) {
	d := newBackupDesk(t)
	b, err := decryptFlags{passphraseFile: "passphrase"}.openBackup(strings.NewReader(d.read("good")))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	var archive strings.Builder
	b.Keys = nil
	if b.Archive(&archive) != nil {
		t.Fatal("cannot write the archive")
	}
	serve := func(status int, body string) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			io.WriteString(w, body)
		}))
		t.Cleanup(s.Close)
		return s.URL
	}
	id, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	d.write("identity", id.String())
	from := " --recipient " + id.Recipient().String() + " --server "
	whole, behind := serve(200, archive.String()), serve(503, "no leader")

	d.keeps("backup good --server "+whole, exitUsage, "always encrypted")
	d.keeps("backup good --recipient "+id.String()+" --server "+whole, exitUsage, "must be a public key")
	d.keeps("backup missing/file"+from+whole, exitUsage, "the directory of the backup")
	d.keeps("backup good --keys-dir missing"+from+whole, exitUsage, "reading the keys")
	d.keeps("backup good"+from+behind, exitFailed, "no leader")
	d.keeps("backup good"+from+serve(403, "forbidden")+","+whole, exitFailed, "forbidden")
	d.keeps("backup good"+from+serve(200, archive.String()[:archive.Len()/2]), exitFailed, "no backup was written")
	d.keeps("backup good"+from+serve(200, strings.ReplaceAll(archive.String(), "nginx-route", "nginx-rOute")),
		exitFailed, "checksums")

	d.run("backup good --keys-dir other"+from+behind+","+whole, exitFine, "The backup is in good.")
	d.run("store check good --identity-file identity", exitFine, "seal.key")
	if info, err := os.Stat("good"); err != nil || info.Mode() != 0o600 {
		t.Errorf("the backup: %v, %v", info, err)
	}
	d.write("piped", d.run("backup -"+from+whole, exitFine, "the backup has no keys"))
	d.run("store check piped --identity-file identity", exitFine, "is intact")
	d.run("backup used"+from+whole, exitFine, "The backup is in used/fleetgate-2")
}

func TestBackupReplacesNoOtherFile(t *testing.T) {
	newBackupDesk(t).keeps("backup passphrase --passphrase-file passphrase", exitUsage, "is not a backup")
}

func TestPassphraseIsReadAsAnEditorShowsIt(t *testing.T) {
	d := newBackupDesk(t)
	text, wide := strings.TrimSpace(d.read("passphrase"))+"\r\n", "\xff\xfe"
	for _, c := range []byte(text) {
		wide += string([]byte{c, 0})
	}
	for _, saved := range []string{"\ufeff" + text, wide} {
		d.write("saved", saved)
		d.run("store check good --passphrase-file saved", exitFine, "")
	}
}
