package dev

import (
	"os"
	"path/filepath"
	"strings"
)

// Layout is the path of a state directory of `fleetgate dev`. Its methods return the paths of the files that a backup
// reads and a restore writes.
type Layout string

// KeyFile returns the path of the file that holds the installation's cryptographic key with the given name.
func (l Layout) KeyFile(name string) string {
	if strings.HasPrefix(name, "seal") {
		return filepath.Join(string(l), name)
	}
	return filepath.Join(string(l), "pki", name)
}

// KeyFiles returns the paths of all of the installation's key files.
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

// Marker returns the path of the file that holds the Raft group's ID.
func (l Layout) Marker() string { return filepath.Join(string(l), "founded") }

// DataDir returns the data directory of the first replica.
func (l Layout) DataDir() string { return filepath.Join(string(l), "replica-1", "data") }
