package console_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
)

// TestFates checks that the page has one line for endpoints of a service that share a fate.
func TestFates(t *testing.T) {
	t.Parallel()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("needs Node.js")
	}
	dir := t.TempDir()
	for _, name := range []string{"fate.js", "words.js"} {
		b, err := os.ReadFile("web/" + name)
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	run := `import { fates } from "./fate.js"
import * as say from "./words.js"
const all = JSON.parse(process.argv[2])
const troubled = all.map((e) => [e, ...say.state(e)]).filter(([, cls]) => cls !== "good")
console.log(JSON.stringify(fates(troubled, all).map(([, cls, who, words, members]) => [cls, who, words, members.length].join("; "))))`
	for name, text := range map[string]string{"run.js": run, "package.json": `{"type": "module"}`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	e := func(service, name string, phi float64, retries string) gossip.Endpoint {
		e := gossip.Endpoint{Service: service, Name: name, Breaker: "closed"}
		e.Phi, e.Retries = phi, retries
		return e
	}
	named := e("cart", "a", 1, "all")
	named.Because = gossip.Because{Services: "payments", Named: 40, Answered: 41}
	input, err := json.Marshal([]gossip.Endpoint{
		e("orders", "1", .25, "none"), e("orders", "2", .77, "none"), e("orders", "3", .5, "none"), e("orders", "4", .3, "none"),
		e("stock", "1", .5, "none"), e("stock", "2", 1, "all"),
		e("mail", "1", .5, "none"), e("mail", "2", .5, "none"), e("mail", "3", 1, "none"),
		e("bank", "1", 1, "none"), e("bank", "2", 1, "none"), e("bank", "3", 1, "all"),
		named,
	})
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), node, filepath.Join(dir, "run.js"), string(input)).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var got []string
	decode(t, strings.TrimSpace(string(out)), &got)
	if want := []string{
		"bad; orders; ▼ all 4 endpoints dimmed, 25 to 77 %; 4",
		"warn; stock / 1; ▼ dimmed to 50 %, no retries; 1",
		"warn; mail; ▼ all 3 endpoints restricted, the worst to 50 %; 3",
		"warn; bank; ▼ 2 of 3 endpoints get fewer retries or none; 2",
		"warn; cart / a; ↳ its calls to payments fail; 1",
	}; !slices.Equal(got, want) {
		t.Errorf("the page says %q, want %q", got, want)
	}
}
