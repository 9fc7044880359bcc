package replica

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestStateIsClosedToOthers: earlier versions, a restored backup and a permissive umask leave files behind that every
// user may read or replace.
func TestStateIsClosedToOthers(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0))
	dir := t.TempDir()
	data, link := filepath.Join(dir, "data"), filepath.Join(dir, "link")
	for _, sub := range []string{data, filepath.Join(data, "log")} {
		if err := os.Mkdir(sub, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	for _, file := range []string{"group.json", "log/1.wal"} {
		if err := os.WriteFile(filepath.Join(data, file), nil, 0o666); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink(data, link); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		home string
		who  fs.FileMode
	}{{"a pod", thisGroup}, {"", thisUser}} {
		config := Config{DataDir: link, KeysDir: filepath.Join(dir, "keys"), HomeNamespace: c.home}
		if err := config.closeFiles(); err != nil {
			t.Fatal(err)
		}
		if config.DataDir != data {
			t.Errorf("the state is at %s, which may lead elsewhere tomorrow, want %s", config.DataDir, data)
		}
		err := filepath.WalkDir(data, func(file string, e fs.DirEntry, err error) error {
			if info, err := e.Info(); err != nil || info.Mode().Perm()&^c.who != 0 ||
				info.Mode().Perm()&0o600 != 0o600 {
				t.Errorf("home %q: %s has mode %v, %v", c.home, file, info.Mode(), err)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	}
	if os.Geteuid() != 0 {
		return // the rest needs files of another user
	}
	const stranger = 12345
	if err := os.Lchown(link, stranger, stranger); err != nil {
		t.Fatal(err)
	}
	if _, err := ownDirectory(link, thisUser); err == nil || !strings.Contains(err.Error(), "belongs to user 12345") {
		t.Errorf("a stranger's link is followed: %v", err)
	}
}

// TestNoKeysDirOutsideOfAPod: the default of --keys-dir is below /run, where only root may write.
func TestNoKeysDirOutsideOfAPod(t *testing.T) {
	config := Config{DataDir: t.TempDir(), KeysDir: filepath.Join(t.TempDir(), "keys")}
	if err := config.closeFiles(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(config.KeysDir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("--keys-dir was created: %v", err)
	}
}

// TestLostAndFoundIsLeftAlone: on an ext4 volume it belongs to root, and a replica can neither read nor change it.
func TestLostAndFoundIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	theirs, unreadable := filepath.Join(dir, "lost+found"), fs.FileMode(0o007) // a mode that root would change too
	if err := errors.Join(os.Mkdir(theirs, 0), os.Chmod(theirs, unreadable)); err != nil {
		t.Fatal(err)
	}
	_, err := ownDirectory(dir, thisUser)
	if info, _ := os.Stat(theirs); err != nil || info.Mode().Perm() != unreadable {
		t.Errorf("its mode is %v: %v", info.Mode(), err)
	}
}
