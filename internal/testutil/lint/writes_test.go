package lint

import (
	"regexp"
	"strings"
	"testing"
)

var (
	// namesWrite matches code that makes a write, or changes which requests are sent again.
	namesWrite = regexp.MustCompile(`(?i:post|put|patch|delete)\b["(]|Method(Post|Put|Patch|Delete)|PostForm|\.(Exec|Begin|Commit)\w*\(|Resend(Status)?\b|Retry(Status|Response|Code)|Idempotency-Key`)

	// sends matches code that sends a request, or runs a function, which may be a write.
	sends = regexp.MustCompile(`\.(Do|Unhedged|Value|RoundTrip|Invoke|NewStream)[(\[]`)

	// harmless matches the code that those patterns mistake for a write. Each alternative ends at the
	// match that it excuses, so that a write elsewhere in the block is still found.
	harmless = regexp.MustCompile(strings.Join([]string{
		`conn\.Resend = func\(method string\) bool \{ return method == "[^"]+/(Get|Check)" \}`,         // marks one read
		`http\.MethodGet, url, nil\)\s+if err != nil \{\s+return err\s+\}\s+resp, err := client\.Do\(`, // sends a GET
		`b := breaker\.New\(.*\nerr := b\.Do\(`,                                                        // A breaker alone repeats nothing.
	}, "|"))
)

func maySendWrite(code string) bool {
	code = harmless.ReplaceAllString(code, "")
	return namesWrite.MatchString(code) || sends.MatchString(code)
}

// TestWritingBlocksRun checks that package lostresponse has an exact copy of each block that can
// send a write. The linter reports a copy that no test calls.
func TestWritingBlocksRun(t *testing.T) {
	const file = "internal/testutil/lint/lostresponse/blocks_test.go"
	unindented := strings.NewReplacer("\t", "").Replace
	copies := unindented(read(t, file))
	found := 0
	for _, p := range allPages(t) {
		all, _ := p.fences(t)
		for _, f := range all {
			if f.language != "go" || !maySendWrite(f.code) {
				continue
			}
			found++
			if !strings.Contains(copies, "\n"+unindented(f.code)) {
				t.Errorf("%s:%d: this block can send a write, so copy it to %s, and run it through a lost response", p.file, f.line, file)
			}
		}
	}
	if found < 6 {
		t.Errorf("only %d blocks that can send a write are found", found)
	}
}

func TestMaySendWrite(t *testing.T) {
	const marksRead = `conn.Resend = func(method string) bool { return method == "/shop.Stock/Get" }`
	for code, want := range map[string]bool{
		`client.Get(url)`:                                 false,
		marksRead:                                         false,
		marksRead + "\nclient.Do(req)":                    true,
		`client.Post(url, "text/plain", body)`:            true,
		`http.NewRequest("PUT", url, body)`:               true,
		`db.ExecContext(ctx, statement)`:                  true,
		`failover.Value(ctx, payments, charge)`:           true,
		`ctx = failovergrpc.WithResend(ctx)`:              true,
		`conn.Resend = func(string) bool { return true }`: true,
	} {
		if got := maySendWrite(code); got != want {
			t.Errorf("maySendWrite(%q) = %t; want %t", code, got, want)
		}
	}
}
