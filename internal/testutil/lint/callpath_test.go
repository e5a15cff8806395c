package lint

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestCallPathHasOnePlaceForEachJob checks that only package attempts and the transports inspect the
// error of an attempt, and that only one function joins a wait queue.
func TestCallPathHasOnePlaceForEachJob(t *testing.T) {
	root := os.DirFS("../../..")
	for pattern, allowed := range map[string]string{
		`\b(MarkOf|Unreached)\(\w*[eE]rr\)|attempts\.(MarkOf|Unreached)\(`: `^(internal/attempts|failover/failover(http|grpc))/`,
		`\.Wait\(ctx, .*\.End\(\)`: `^internal/call/wait\.go$`,
	} {
		use, place, found := regexp.MustCompile(pattern), regexp.MustCompile(allowed), false
		err := fs.WalkDir(root, ".", func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(root, path)
			if use.Match(text) {
				if found = true; !place.MatchString(path) {
					t.Errorf("%s matches %s, which only %s may", path, pattern, allowed)
				}
			}
			return err
		})
		if err != nil || !found {
			t.Errorf("no file matches %s: %v", pattern, err)
		}
	}
}
