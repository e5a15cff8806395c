package keychain

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"runtime"
)

// maxSize is the size in bytes of the largest key file. A key takes about 100 bytes even as PEM;
// the rest allows for comments, other PEM blocks and UTF-16.
const maxSize = 16 << 10

var errTooLarge = fmt.Errorf("the file is too large to be a key file: the limit is %d kB", maxSize>>10)

// ReadFile returns the content of a key file, and whether every user of this host can read the file.
// Callers should warn about an exposed key but still use it, so that existing deployments keep
// running. Errors are of type *fs.PathError.
//
// The file may be a pipe or a device, for which Read waits as long as necessary. These have no
// size, so the limit applies to the bytes that are read.
func ReadFile(name string) (content []byte, exposed bool, err error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, false, err
	}
	defer func() { _ = f.Close() }()
	if content, err = io.ReadAll(io.LimitReader(f, maxSize+1)); err != nil {
		return nil, false, err
	}
	if len(content) > maxSize {
		return nil, false, &fs.PathError{Op: "read", Path: name, Err: errTooLarge}
	}
	s, err := f.Stat()
	hasModeBits := runtime.GOOS != "windows"
	if err == nil && hasModeBits {
		exposed = s.Mode().IsRegular() && s.Mode().Perm()&0o004 != 0
	}
	return content, exposed, nil
}
