package keychain

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

func TestReadFile(t *testing.T) {
	name := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(name, []byte("key"), 0o600); err != nil {
		t.Fatal(err)
	}
	for mode, want := range map[os.FileMode]bool{0o600: false, 0o440: false, 0o644: true} {
		if err := os.Chmod(name, mode); err != nil {
			t.Fatal(err)
		}
		b, exposed, err := ReadFile(name)
		if err != nil || string(b) != "key" || runtime.GOOS != "windows" && exposed != want {
			t.Errorf("with mode %v: %q, %v, %v", mode, b, exposed, err)
		}
	}
	if _, _, err := ReadFile(name + "x"); !os.IsNotExist(err) {
		t.Errorf("of no file: %v", err)
	}
}

func TestSizeLimit(t *testing.T) {
	name := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for size, want := range map[int64]error{maxSize: nil, maxSize + 1: errTooLarge, 64 << 20: errTooLarge} {
		if err := os.Truncate(name, size); err != nil {
			t.Fatal(err)
		}
		if _, _, err := ReadFile(name); !errors.Is(err, want) {
			t.Errorf("a file of %d bytes: got %v, want %v", size, err, want)
		}
	}
}
