package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
)

// Versions of the replica program.
const (
	present  = "present"  // with this checkout
	released = "released" // with the released commit
	ahead    = "ahead"    // with this checkout, and a clock that is five minutes ahead
)

// programs builds each version of the replica program when it is first needed.
type programs struct {
	dir, tree string // output folder and checkout
	versions  map[string]func() (string, error)
}

func newPrograms(ctx context.Context) (*programs, error) {
	tree, err := output(ctx, "go", "list", "-m", "-f", "{{.Dir}}", "github.com/murmuration-go/murmuration")
	if err != nil {
		return nil, fmt.Errorf("run it in the folder benchmarks: %w", err)
	}
	dir, err := os.MkdirTemp("", "replicas-")
	if err != nil {
		return nil, err
	}
	p := &programs{dir: dir, tree: tree, versions: map[string]func() (string, error){}}
	for version, sources := range map[string]func(ctx context.Context, dir string) (tree string, replace map[string]string, err error){
		present:  func(context.Context, string) (string, map[string]string, error) { return tree, nil, nil },
		released: p.released,
		ahead:    p.ahead,
	} {
		p.versions[version] = sync.OnceValues(func() (string, error) {
			to := filepath.Join(dir, version)
			if err := os.Mkdir(to, 0o755); err != nil {
				return "", err
			}
			from, replace, err := sources(ctx, to)
			if err != nil {
				return "", err
			}
			return filepath.Join(to, "replica"), program.Build(ctx, tree, from, to, replace)
		})
	}
	return p, nil
}

func (p *programs) remove() { _ = os.RemoveAll(p.dir) }

func (p *programs) released(ctx context.Context, dir string) (string, map[string]string, error) {
	tree := filepath.Join(dir, "tree")
	if err := os.Mkdir(tree, 0o755); err != nil {
		return "", nil, err
	}
	_, err := output(ctx, filepath.Join(p.tree, ".ci", "unpack-released"), tree)
	return tree, nil, err
}

// ahead patches time.Now in the standard library. A preloaded library would have no effect, because
// Go reads the clock from the kernel, and time namespaces do not cover the wall clock.
func (p *programs) ahead(ctx context.Context, dir string) (string, map[string]string, error) {
	root, err := output(ctx, "go", "env", "GOROOT")
	if err != nil {
		return "", nil, err
	}
	source := filepath.Join(root, "src", "time", "time.go")
	text, err := os.ReadFile(source)
	if err != nil {
		return "", nil, err
	}
	const now = "func Now() Time {\n"
	before, after, _ := strings.Cut(string(text), now)
	edited := strings.Replace(after, "runtimeNow()\n", "runtimeNow()\n\tsec += 300\n", 1)
	if edited == after {
		return "", nil, errors.New("this version of Go reads the clock in another way; see time.Now")
	}
	file := filepath.Join(dir, "time.go")
	return p.tree, map[string]string{source: file}, os.WriteFile(file, []byte(before+now+edited), 0o600)
}

func output(ctx context.Context, name string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	text, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%w: %s", err, exit.Stderr)
	}
	return strings.TrimSpace(string(text)), err
}
