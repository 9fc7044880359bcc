package dev

import (
	"os"
	"path/filepath"
	"strings"
)

// Layout locates the files of a state directory that a backup contains, and that a restore writes.
type Layout string

// KeyFile returns the file of one of the group's keys.
func (l Layout) KeyFile(name string) string {
	if strings.HasPrefix(name, "seal") {
		return filepath.Join(string(l), name)
	}
	return filepath.Join(string(l), "pki", name)
}

// KeyFiles returns the files of all keys of the group.
func (l Layout) KeyFiles() (files []string, err error) {
	for _, dir := range []string{filepath.Clean(string(l)), filepath.Join(string(l), "pki")} {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			if file := filepath.Join(dir, e.Name()); file == l.KeyFile(e.Name()) && e.Name()[0] != '.' {
				files = append(files, file)
			}
		}
	}
	return files, nil
}

// Marker returns the file with the group's ID.
func (l Layout) Marker() string { return filepath.Join(string(l), "founded") }

// DataDir returns the data directory of the first replica.
func (l Layout) DataDir() string { return filepath.Join(string(l), "replica-1", "data") }
