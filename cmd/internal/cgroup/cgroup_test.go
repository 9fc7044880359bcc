package cgroup

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestMemoryLimit(t *testing.T) {
	for _, c := range []struct {
		file, text string
		want       int64
	}{
		{"memory.max", "268435456\n", 256 << 20}, {"memory.max", "max\n", 0},
		{"memory/memory.limit_in_bytes", "268435456\n", 256 << 20},
		{"memory/memory.limit_in_bytes", "9223372036854771712\n", 0}, {"other", "1", 0},
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, c.file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755),
			os.WriteFile(file, []byte(c.text), 0o644)); err != nil {
			t.Fatal(err)
		}
		if got := MemoryLimit(dir); got != c.want {
			t.Errorf("%s %q: %d, want %d", c.file, c.text, got, c.want)
		}
	}
}

func TestAvailable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "meminfo")
	if got := AvailableMemory(file); got != defaultAvailableMemory {
		t.Errorf("without the file: %d", got)
	}
	if err := os.WriteFile(file, []byte("MemFree:  1 kB\nMemAvailable:   2048 kB\nBuffers: 3 kB\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if got := AvailableMemory(file); got != 2<<20 {
		t.Errorf("got %d", got)
	}
}
