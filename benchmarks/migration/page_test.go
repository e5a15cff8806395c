package migration

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const (
	page          = "../../docs/migration.md"
	maxBlockLines = 10
)

var (
	goBlock        = regexp.MustCompile("(?s)```go\n(.*?)```")
	exactTransport = regexp.MustCompile(`(?s)\nfunc newExactTransport(.*?)\n}\n`)
)

func readFile(name string) string { return string(must(os.ReadFile(name))) }

func TestBlocksAreThoseOfThePage(t *testing.T) {
	var blocks []string
	for _, match := range goBlock.FindAllStringSubmatch(readFile(page), -1) {
		block := match[1]
		if n := strings.Count(block, "\n"); n > maxBlockLines {
			t.Errorf("this block has %d lines; want at most %d:\n%s", n, maxBlockLines, block)
		}
		blocks = append(blocks, block)
	}
	if len(blocks) != len(libraries) {
		t.Errorf("the page has %d blocks; want one for each of %d libraries", len(blocks), len(libraries))
	}
	if want := strings.Join(blocks, "\n"); !strings.HasSuffix(readFile("blocks_test.go"), "\n\n"+want) {
		t.Errorf("blocks_test.go must end with the blocks of the page:\n%s", want)
	}
}

func TestExactTransportHasOnlyLinesOfThePage(t *testing.T) {
	unaligned := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	text := unaligned(readFile(page))
	for line := range strings.Lines(exactTransport.FindStringSubmatch(readFile("exact_test.go"))[1]) {
		if !strings.Contains(text, unaligned(line)) {
			t.Errorf("the page lacks this line of newExactTransport: %s", line)
		}
	}
}
