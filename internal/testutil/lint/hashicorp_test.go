package lint

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// hashiCorpUsers are programs that import one of HashiCorp's libraries. Their versions are fixed, so
// that a new release of a library changes neither the result nor the code that the test downloads.
var hashiCorpUsers = []struct {
	name    string
	row     string // text in the program's row of the table in docs/releases.md; "" if it needs none
	imports string
	edits   string // the arguments of go mod edit that select the versions
}{
	{"consul", "Consul's API", "github.com/hashicorp/consul/api", "-require github.com/hashicorp/consul/api@v1.34.5"},
	{"serf", "Serf v0.10", "github.com/hashicorp/serf/serf", "-require github.com/hashicorp/serf@v0.10.4"},
	{"newer serf", "", "github.com/hashicorp/serf/serf", "-require github.com/hashicorp/serf@v0.11.0"},
	{"raft", "Raft v1.7", "github.com/hashicorp/raft", "-require github.com/hashicorp/raft@v1.7.3"},
	{"grafana", "Grafana's fork", "github.com/hashicorp/memberlist", "-require github.com/hashicorp/memberlist@v0.6.0 " +
		"-replace github.com/hashicorp/memberlist=github.com/grafana/memberlist@v0.3.1-0.20260515134459-1798cf41aca7"},
}

// TestBesideHashiCorp adds the library to programs that use HashiCorp's. Each must fail with the
// error that docs/releases.md quotes, and build after the command in its row.
func TestBesideHashiCorp(t *testing.T) {
	if os.Getenv("DOWNLOAD") == "" {
		t.Skip("needs the module proxy; run .ci/soak hashicorp, or set DOWNLOAD=1")
	}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, user := range hashiCorpUsers {
		t.Run(user.name, func(t *testing.T) {
			m := scratchModule{t, t.TempDir()}
			m.mustRun("go mod init example.com/program")
			m.mustRun("go mod edit " + user.edits)
			m.addImport("host.go", user.imports)
			m.mustRun("go mod tidy")

			m.mustRun("go mod edit -require "+module+"@v0.0.0 -replace", module+"="+root)
			m.addImport("client.go", module+"/failover/failoverhttp")
			if user.row != "" {
				quoted, command := hashiCorpRemedy(t, user.row)
				if out, _ := m.run("go mod tidy"); !strings.Contains(out, quoted) {
					t.Errorf("the page quotes %q, but go mod tidy prints:\n%s", quoted, out)
				}
				m.mustRun(command)
			}
			m.mustRun("go mod tidy")
			m.mustRun("go build .")
		})
	}
}

// TestHashiCorpRemediesAreDocumented checks, without the module proxy, that docs/releases.md still
// has what TestBesideHashiCorp reads from it.
func TestHashiCorpRemediesAreDocumented(t *testing.T) {
	for _, user := range hashiCorpUsers {
		if user.row != "" {
			hashiCorpRemedy(t, user.row)
		}
	}
}

// hashiCorpRemedy returns the error that docs/releases.md quotes for HashiCorp's libraries, and the
// command in the table row that contains the given text.
func hashiCorpRemedy(t *testing.T, row string) (quoted, command string) {
	t.Helper()
	text := read(t, "docs/releases.md")
	block := regexp.MustCompile("```text\n(.*hashicorp/.*)\n```").FindStringSubmatch(text)
	if block == nil {
		t.Fatal("docs/releases.md quotes no error about HashiCorp's modules")
	}
	cell := regexp.MustCompile(`(?m)^\|.*` + regexp.QuoteMeta(row) + ".*\\| `(go .*)` \\|$").FindStringSubmatch(text)
	if cell == nil {
		t.Fatalf("docs/releases.md has no command for %s", row)
	}
	return block[1], cell[1]
}

// scratchModule is a user's module in a temporary folder.
type scratchModule struct {
	t   *testing.T
	dir string
}

// addImport writes a file that imports a package.
func (m scratchModule) addImport(file, imported string) {
	m.t.Helper()
	code := fmt.Appendf(nil, "package program\n\nimport _ %q\n", imported)
	if err := os.WriteFile(filepath.Join(m.dir, file), code, 0o600); err != nil {
		m.t.Fatal(err)
	}
}

// run runs a command line, followed by arguments that may contain spaces, and returns its output.
func (m scratchModule) run(line string, more ...string) (string, error) {
	args := append(strings.Fields(line), more...)
	cmd := exec.CommandContext(m.t.Context(), args[0], args[1:]...)
	cmd.Dir = m.dir
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustRun is like run, but ends the test if the command fails.
func (m scratchModule) mustRun(line string, more ...string) {
	m.t.Helper()
	if out, err := m.run(line, more...); err != nil {
		m.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}
