//go:build linux || darwin

package keychain

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
)

// A shell's process substitution passes a key through a pipe, which may also never end.
func TestFIFO(t *testing.T) {
	const key = "0123456789abcdef"
	for _, endless := range []bool{false, true} {
		name := filepath.Join(t.TempDir(), "fifo")
		if err := syscall.Mkfifo(name, 0o600); err != nil {
			t.Fatal(err)
		}
		var writer sync.WaitGroup
		writer.Go(func() {
			w, err := os.OpenFile(name, os.O_WRONLY, 0)
			if err != nil {
				t.Error(err)
				return
			}
			defer w.Close()
			for {
				if _, err := w.WriteString(key); err != nil || !endless {
					return
				}
			}
		})
		content, _, err := ReadFile(name)
		writer.Wait()
		if endless && !errors.Is(err, errTooLarge) || !endless && string(content) != key {
			t.Errorf("endless=%v: got %q, %v", endless, content, err)
		}
	}
}
