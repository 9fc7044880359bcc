package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// keyNamePattern matches the key names that a Secret allows, except names of hidden files. It never matches a path.
var keyNamePattern = regexp.MustCompile(`^[-\w][-.\w]{0,252}$`)

func hasValidKeyNames(keys map[string][]byte) bool {
	for name := range keys {
		if !keyNamePattern.MatchString(name) {
			return false
		}
	}
	return true
}

// maxTotalKeySize limits the total size of the keys in bytes, as Kubernetes does for a Secret.
const maxTotalKeySize = 1 << 20

// KeyFiles returns the paths of the files in a key directory. It skips hidden entries, such as the ..data link that
// Kubernetes adds to a mounted Secret.
func KeyFiles(dir string) (files []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name()[0] != '.' {
			files = append(files, filepath.Join(dir, e.Name()))
		}
	}
	return files, err
}

// ReadKeys returns the contents of the files, keyed by base name.
func ReadKeys(files []string) (map[string][]byte, error) {
	keys, total := map[string][]byte{}, int64(0)
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil {
			return nil, err
		}
		name := filepath.Base(file)
		total += info.Size()
		if !info.Mode().IsRegular() || !keyNamePattern.MatchString(name) || total > maxTotalKeySize {
			return nil, fmt.Errorf("%q is not a key: keys are files of at most 1 MiB in all, whose names consist of "+
				"letters, digits, '-', '_' and '.'", file)
		}
		if keys[name], err = os.ReadFile(file); err != nil {
			return nil, err
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("there are no files")
	}
	return keys, nil
}

// CheckKeys returns an error if WriteKeys would overwrite a file with different content.
func CheckKeys(keys map[string][]byte, fileOf func(name string) string) error {
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		old, err := os.ReadFile(fileOf(name))
		if err == nil && !bytes.Equal(old, keys[name]) {
			return fmt.Errorf("%s differs from the key in the backup: name an empty directory", fileOf(name))
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// WriteKeys writes each key to a file that only its owner can read.
func WriteKeys(keys map[string][]byte, fileOf func(name string) string) error {
	for name, content := range keys {
		if err := os.MkdirAll(filepath.Dir(fileOf(name)), 0o700); err != nil {
			return err
		}
		if err := atomicfile.Write(fileOf(name), content, 0o600); err != nil {
			return err
		}
	}
	return nil
}
