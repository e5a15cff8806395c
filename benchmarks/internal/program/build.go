// Package program builds the replica program with any version of the library, and supervises its
// processes.
package program

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
)

// overlaid maps the folders that Build takes from the checkout to their place in the library tree.
var overlaid = map[string]string{
	"benchmarks/internal/replica": "builtwith/replica",
	"internal/testutil/arrival":   "internal/testutil/arrival",
	"internal/testutil/testbed":   "internal/testutil/testbed",
}

// Build compiles the checkout's replica program as if it were part of tree, which is a source tree
// of any version of the library. It also builds the packages of that tree that more lists. The
// compiler reads the values of replace in place of the files that its keys name. The executables
// are written to the folder out; the tree is not modified.
func Build(ctx context.Context, checkout, tree, out string, replace map[string]string, more ...string) error {
	files := map[string]string{}
	for from, to := range overlaid {
		sources, err := filepath.Glob(filepath.Join(checkout, from, "*.go"))
		if len(sources) == 0 {
			return errors.Join(fmt.Errorf("no Go files in %s of %s", from, checkout), err)
		}
		for _, source := range sources {
			files[filepath.Join(tree, to, filepath.Base(source))] = source
		}
	}
	maps.Copy(files, replace)
	text, err := json.Marshal(map[string]any{"Replace": files})
	if err != nil {
		return err
	}
	overlay := filepath.Join(out, "overlay.json")
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		return err
	}
	args := []string{
		"build", "-buildvcs=false", "-ldflags=-s -w", "-overlay", overlay,
		"-o", out + string(filepath.Separator), "./builtwith/replica",
	}
	cmd := exec.CommandContext(ctx, "go", append(args, more...)...)
	cmd.Dir = tree
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, text)
	}
	return nil
}
