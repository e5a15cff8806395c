package main

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// save replaces a file atomically, so that the old content survives a failed write. A path that is
// not a regular file, such as /dev/stdout or a pipe, is written to directly.
func save(path string, content []byte) error {
	mode := fs.FileMode(0o644)
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return create(path, content, mode)
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return os.WriteFile(path, content, mode)
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return err
	}
	next, err := os.CreateTemp(filepath.Dir(path), ".murmurctl-*")
	if errors.Is(err, fs.ErrPermission) { // the file may be writable although its directory is not
		return os.WriteFile(path, content, mode)
	}
	if err != nil {
		return err
	}
	_, err = next.Write(content)
	if err = errors.Join(err, next.Chmod(info.Mode().Perm()), next.Close()); err == nil {
		err = os.Rename(next.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(next.Name()))
	}
	return nil
}

// create writes a new file, and removes it if the write fails.
func create(path string, content []byte, mode fs.FileMode) error {
	err := os.WriteFile(path, content, mode)
	if err != nil {
		_ = os.Remove(path)
	}
	return err
}
