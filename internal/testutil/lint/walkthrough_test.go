//go:build unix

package lint

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestFollowREADME follows the README's install steps and runs its example.
func TestFollowREADME(t *testing.T) {
	testenv.ThoroughOnly(t)
	_, section, _ := strings.Cut(read(t, "README.md"), "\n## Wrap your http.Client\n")
	section, _, _ = strings.Cut(section, "\n## ")
	// The checksum database is not needed, because the versions are those that the library requires.
	page{"README.md", section}.walkthrough(t).follow(t, "GOSUMDB=off")
}

// TestFollowTutorial follows the tutorial.
func TestFollowTutorial(t *testing.T) {
	testenv.SlowOnly(t, "takes a minute, builds other libraries and listens on fixed ports")
	w := page{"docs/tutorial.md", read(t, "docs/tutorial.md")}.walkthrough(t)
	testenv.Timed(t, func(t testing.TB) { w.follow(t) })
}

// walkthrough is what a page tells its reader to do and to expect.
type walkthrough struct {
	script string
	output []string // expected before each checkpoint; "…" matches any text within a line
}

const checkpoint = "--- checkpoint ---"

var saveAs = regexp.MustCompile("as `(\\w+\\.go)`:\\s*$")

// walkthrough turns a page into a script. Shell blocks are run, Go blocks are saved under the name
// that precedes them, and text blocks are output of the commands since the previous one.
func (p page) walkthrough(t *testing.T) (w walkthrough) {
	t.Helper()
	blocks, _ := p.fences(t)
	lines := strings.SplitAfter(p.text, "\n")
	for _, f := range blocks {
		switch f.language {
		case "sh":
			w.script += f.code
		case "go":
			name := saveAs.FindStringSubmatch(strings.Join(lines[:f.line-2], ""))
			if name == nil {
				t.Fatalf("%s does not say where to save this block:\n%s", p.file, f.code)
			}
			w.script += fmt.Sprintf("cat > %s <<'EOF'\n%sEOF\n", name[1], f.code)
		case "text":
			w.script += "echo '" + checkpoint + "'\n"
			w.output = append(w.output, f.code)
		}
	}
	if len(w.output) == 0 {
		t.Fatalf("%s shows no output", p.file)
	}
	return w
}

// follow runs the script from the root of the repository, and compares the output.
func (w walkthrough) follow(t testing.TB, env ...string) {
	const stopJobs = "trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT\n"
	shell := exec.CommandContext(t.Context(), "bash", "-ec", stopJobs+w.script)
	shell.Dir = "../../.."
	shell.Env = append(append(shell.Environ(), env...), "TMPDIR="+t.TempDir())
	out, err := shell.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	printed := strings.Split(string(out), checkpoint)
	for i, want := range w.output {
		for line := range strings.Lines(want) {
			pattern := "(?m)^" + strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*")
			if !regexp.MustCompile(pattern).MatchString(printed[i]) {
				t.Errorf("the page shows\n%sbut its commands print\n%s", line, printed[i])
			}
		}
	}
}
