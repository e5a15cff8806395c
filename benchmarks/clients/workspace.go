package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// A workspace is a temporary folder in which the tests of a suite are built. Edited files are
// copies, which the go command reads through an overlay; the originals are not modified.
type workspace struct {
	dir     string
	overlay map[string]string // the copy, by the path of the original
}

// A binary is a package's tests, ready to run.
type binary struct {
	path  string // of the program
	dir   string // its working directory
	pkg   string
	flags []string
}

func (w *workspace) build(ctx context.Context, s suite) ([]binary, error) {
	// Use copies, so that the module's own files are not modified.
	for _, name := range []string{"go.mod", "go.sum"} {
		b, err := os.ReadFile(name)
		if err != nil {
			return nil, fmt.Errorf("start this in its own folder: %w", err)
		}
		if err := os.WriteFile(filepath.Join(w.dir, name), b, 0o600); err != nil {
			return nil, err
		}
	}
	if s.module != "" {
		if err := w.copy(ctx, s.module); err != nil {
			return nil, err
		}
	}
	for _, e := range s.client.edits {
		if err := w.apply(ctx, e); err != nil {
			return nil, err
		}
	}
	packages, err := w.list(ctx, s.packages...)
	if err != nil {
		return nil, err
	}
	var built []binary
	for _, p := range packages {
		if len(p.TestGoFiles)+len(p.XTestGoFiles) == 0 {
			continue
		}
		if s.client.test != "" {
			if err := w.put(filepath.Join(p.Dir, "murmuration_test.go"), "package "+p.Name+"_test\n"+s.client.test); err != nil {
				return nil, err
			}
		}
		b := binary{path: filepath.Join(w.dir, fmt.Sprintf("%d.test", len(built))), dir: p.Dir, pkg: p.ImportPath}
		if _, err := w.command(ctx, "test", "-c", "-o", b.path, p.ImportPath); err != nil {
			return nil, err
		}
		built = append(built, b)
	}
	return built, nil
}

// copy copies a module into the workspace, and adds a replace directive for it.
func (w *workspace) copy(ctx context.Context, module string) error {
	out, err := w.command(ctx, "mod download", "-json", module)
	if err != nil {
		return err
	}
	var m struct{ Path, Dir string }
	if err := json.Unmarshal([]byte(out), &m); err != nil {
		return err
	}
	to := filepath.Join(w.dir, "module")
	if err := os.CopyFS(to, os.DirFS(m.Dir)); err != nil {
		return err
	}
	_, err = w.command(ctx, "mod edit", "-require="+module, "-replace="+m.Path+"="+to)
	return err
}

// apply edits a copy of a file.
func (w *workspace) apply(ctx context.Context, e edit) error {
	found, err := w.list(ctx, e.library)
	if err != nil {
		return err
	}
	original := filepath.Join(found[0].Dir, e.file)
	now := original
	if edited, ok := w.overlay[original]; ok {
		now = edited
	}
	text, err := os.ReadFile(now)
	if err != nil {
		return err
	}
	edited, err := e.in(string(text))
	if err != nil {
		return err
	}
	return w.put(original, edited)
}

// in returns the text of a file after the edit.
func (e edit) in(text string) (string, error) {
	if n := strings.Count(text, e.old); n != 1 {
		return "", fmt.Errorf("%s/%s has this %d times instead of once, so its edit in suites.go must change: %q", e.library, e.file, n, e.old)
	}
	return strings.Replace(text, e.old, e.new, 1), nil
}

// put makes the go command read text in place of a file.
func (w *workspace) put(file, text string) error {
	if strings.HasPrefix(file, w.dir) {
		return os.WriteFile(file, []byte(text), 0o600)
	}
	copied, ok := w.overlay[file]
	if !ok {
		copied = filepath.Join(w.dir, fmt.Sprintf("%d.go", len(w.overlay)))
		w.overlay[file] = copied
	}
	if err := os.WriteFile(copied, []byte(text), 0o600); err != nil {
		return err
	}
	list, err := json.Marshal(map[string]any{"Replace": w.overlay})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(w.dir, "overlay.json"), list, 0o600)
}

type listed struct {
	ImportPath, Dir, Name     string
	TestGoFiles, XTestGoFiles []string
}

func (w *workspace) list(ctx context.Context, patterns ...string) ([]listed, error) {
	out, err := w.command(ctx, "list", append([]string{"-json=ImportPath,Dir,Name,TestGoFiles,XTestGoFiles"}, patterns...)...)
	if err != nil {
		return nil, err
	}
	var all []listed
	for d := json.NewDecoder(strings.NewReader(out)); d.More(); {
		var p listed
		if err := d.Decode(&p); err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no package matches %s", strings.Join(patterns, " "))
	}
	return all, nil
}

// command runs the go command with the workspace's go.mod and overlay, and returns its output.
func (w *workspace) command(ctx context.Context, verb string, args ...string) (string, error) {
	flags := strings.Fields(verb)
	switch verb {
	case "mod download":
	case "mod edit":
		args = append(args, filepath.Join(w.dir, "go.mod"))
	default:
		flags = append(flags, "-mod=mod", "-modfile="+filepath.Join(w.dir, "go.mod"))
		if len(w.overlay) > 0 {
			flags = append(flags, "-overlay="+filepath.Join(w.dir, "overlay.json"))
		}
	}
	cmd := exec.CommandContext(ctx, "go", append(flags, args...)...)
	var complaints strings.Builder
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("go %s %s: %w\n%s", verb, strings.Join(args, " "), err, complaints.String())
	}
	return string(out), nil
}
