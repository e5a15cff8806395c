package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestSizeOfAClient checks that a program without a cluster links no code that only a cluster
// needs. It logs how much larger the program is than a plain net/http client. Debug information,
// which is not loaded, does not count.
func TestSizeOfAClient(t *testing.T) {
	deps, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "./testdata/group").Output()
	if err != nil {
		t.Fatal(err)
	}
	for dep := range strings.Lines(string(deps)) {
		for _, never := range []string{
			module + "/gossip", module + "/otel", module + "/internal/quota/retryshare", module + "/internal/cluster/member", "github.com/hashicorp", "go.opentelemetry.io", "google.golang.org",
			module + "/internal/monitor/incident/handover", module + "/internal/balancer/subset/assign",
			module + "/internal/monitor/clusterlog",
		} {
			if strings.HasPrefix(dep, never) {
				t.Errorf("a client without a cluster imports %s", dep)
			}
		}
	}
	if !testing.Verbose() && !testenv.Thorough() {
		return // The sizes are only logged, and linking takes seconds.
	}
	size := func(program string) int64 {
		to := filepath.Join(t.TempDir(), program)
		if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", to, "./testdata/"+program).CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		built, err := os.Stat(to)
		if err != nil {
			t.Fatal(err)
		}
		return built.Size()
	}
	t.Logf("a group adds %d bytes", size("group")-size("plain"))
}
