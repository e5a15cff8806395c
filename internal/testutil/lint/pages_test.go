package lint

import (
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// page is a page of the documentation.
type page struct {
	file string // relative to the root of the repository, with slashes
	text string
}

// allPages reads the README, the folder docs and the pages of the benchmarks.
func allPages(t *testing.T) (all []page) {
	t.Helper()
	for _, pattern := range []string{"README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "docs/*.md", "benchmarks/README.md", "benchmarks/*/*.md"} {
		files, err := fs.Glob(os.DirFS("../../.."), pattern)
		if err != nil || len(files) == 0 {
			t.Fatalf("%d pages are %s: %v", len(files), pattern, err)
		}
		for _, file := range files {
			all = append(all, page{file, read(t, file)})
		}
	}
	return all
}

// read reads a file, given its path from the root of the repository.
func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("..", "..", "..", filepath.FromSlash(file)))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// fence is a block of code on a page.
type fence struct {
	language string
	line     int // line of the page on which the code begins
	code     string
}

// fences returns the blocks of code on a page, and the page without them. The code of a block in
// a list has the indentation of the list removed.
func (p page) fences(t *testing.T) (all []fence, rest string) {
	t.Helper()
	var outside, code strings.Builder
	var open *fence
	indent := ""
	for i, line := range strings.SplitAfter(p.text, "\n") {
		trimmed := strings.TrimSpace(line)
		switch {
		case open == nil && strings.HasPrefix(trimmed, "```"):
			open = &fence{language: strings.TrimPrefix(trimmed, "```"), line: i + 2}
			indent, _, _ = strings.Cut(line, "`")
		case open != nil && trimmed == "```":
			open.code = code.String()
			all, open = append(all, *open), nil
			code.Reset()
		case open != nil:
			code.WriteString(strings.TrimPrefix(line, indent))
		default:
			outside.WriteString(line)
		}
	}
	if open != nil {
		t.Errorf("%s:%d: this block of code does not end", p.file, open.line)
	}
	return all, outside.String()
}

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ +(.+)$`)
	span    = regexp.MustCompile("`[^`]+`")
	unkept  = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)
	// named matches references to documentation pages in comments and strings.
	named = regexp.MustCompile(`\b(?:docs/[a-z-]+\.md|benchmarks/(?:[a-z]+/)?[A-Za-z-]+\.md)(?:#[\w-]+)?`)
)

// anchors returns the anchors that GitHub generates for the headings of a page.
func (p page) anchors(t *testing.T) (all []string) {
	t.Helper()
	_, text := p.fences(t)
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		name := link.ReplaceAllString(m[1], "")
		all = append(all, strings.ReplaceAll(unkept.ReplaceAllString(strings.ToLower(name), ""), " ", "-"))
	}
	return all
}

// TestLinks checks that every link between pages, and every page that the source names, leads to an
// existing file and heading.
func TestLinks(t *testing.T) {
	anchors := map[string][]string{}
	pages := allPages(t)
	for _, p := range pages {
		anchors[p.file] = p.anchors(t)
	}
	check := func(from, to string) {
		file, anchor, _ := strings.Cut(to, "#")
		if _, err := os.Stat(filepath.Join("..", "..", "..", filepath.FromSlash(file))); err != nil {
			t.Errorf("%s leads to %s, which does not exist", from, to)
			return
		}
		if anchor != "" && !slices.Contains(anchors[file], anchor) {
			t.Errorf("%s leads to %s, but the headings there are %q", from, to, anchors[file])
		}
	}
	reached := map[string]bool{"README.md": true}
	for _, p := range pages {
		_, text := p.fences(t)
		for _, m := range link.FindAllStringSubmatch(span.ReplaceAllString(text, ""), -1) {
			switch to := m[1]; {
			case strings.Contains(to, "://"):
			case strings.HasPrefix(to, "#"):
				check(p.file, p.file+to)
			default:
				to = path.Join(path.Dir(p.file), to)
				check(p.file, to)
				if file, _, _ := strings.Cut(to, "#"); path.Base(p.file) == "README.md" {
					reached[file] = true
				}
			}
		}
	}
	for _, file := range slices.Sorted(maps.Keys(anchors)) {
		if !reached[file] {
			t.Errorf("no README.md has a link to %s", file)
		}
	}
	sources(t, func(file, text string) {
		for _, to := range named.FindAllString(text, -1) {
			check(file, to)
		}
	})
}

// TestMapOfTheCode checks that the folders and files named in ARCHITECTURE.md exist, and that the
// page names every public package.
func TestMapOfTheCode(t *testing.T) {
	text := read(t, "ARCHITECTURE.md")
	_, places, found := strings.Cut(text, "\n## Where to change what\n")
	all := regexp.MustCompile("`([a-z]+(?:/[a-z0-9.]+)+)`").FindAllStringSubmatch(places, -1)
	if !found || len(all) < 20 {
		t.Errorf("ARCHITECTURE.md names %d places", len(all))
	}
	for _, m := range all {
		if _, err := os.Stat(filepath.Join("..", "..", "..", filepath.FromSlash(m[1]))); err != nil {
			t.Errorf("ARCHITECTURE.md names %s: %v", m[1], err)
		}
	}
	notPublic := regexp.MustCompile(`^(benchmarks|docs|examples)/|(^|/)(internal|testdata)/|_test\.go$`)
	packages := map[string]bool{}
	sources(t, func(file, _ string) {
		if path.Ext(file) == ".go" && !notPublic.MatchString(file) {
			packages[path.Dir(file)] = true
		}
	})
	for _, name := range slices.Sorted(maps.Keys(packages)) {
		if !strings.Contains(text, "`"+name+"`") {
			t.Errorf("ARCHITECTURE.md does not name the public package %s", name)
		}
	}
}

// sources calls fn with every source file of the repository that people read or users see.
func sources(t *testing.T, fn func(file, text string)) {
	t.Helper()
	err := fs.WalkDir(os.DirFS("../../.."), ".", func(file string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && strings.HasPrefix(d.Name(), ".") && file != ".":
			return fs.SkipDir
		case !d.IsDir() && slices.Contains([]string{".go", ".yaml", ".html", ".js"}, path.Ext(file)):
			fn(file, read(t, file))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
