package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// mark is an HTML comment in a page, directly after a command in a code span or an sh fence. It
// gives the command's approximate duration on two cores. On its own line, it means that the
// command's output follows:
//
//	```sh
//	go run ./tiers -reps 2
//	```
//	<!-- figures 40m -->
//	...
//	<!-- end -->
//
// Within a line, it means that the output contains the figures of that sentence:
//
//	The call takes 250 ns (`go test -bench Call .`<!-- figures 20s -->).
type mark struct {
	file       string
	line       int
	command    string
	takes      time.Duration
	quoted     string // the sentence of an inline mark
	begin, end int    // otherwise, the offsets of the output in the file
	repeat     int    // and the number of earlier blocks in the file that have the same command
}

var (
	marks  = regexp.MustCompile("(?:```sh\n([^`]*)```|`([^`]+)`)[^\\w`<]*(<!-- figures ([\\dhms]+) -->)")
	ends   = regexp.MustCompile(`<!-- end[^>]*-->`)
	folded = regexp.MustCompile(`\s*\n\s*`)
	stops  = regexp.MustCompile(`\n\s*- |\n\s*\n|[.!?]\*{0,2}\s`) // between sentences
)

// read finds the marks of a page.
func read(file string) ([]mark, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	text := string(b)
	var found []mark
	var faults []error
	blocks := map[string]int{} // by command
	all := marks.FindAllStringSubmatchIndex(text, -1)
	if n := strings.Count(text, "<!-- figures"); n != len(all) {
		faults = append(faults, fmt.Errorf("%s: %d of %d marks do not follow a command, or do not say how long it takes", file, n-len(all), n))
	}
	for i, at := range all {
		group := func(n int) string { return text[max(at[2*n], 0):max(at[2*n+1], 0)] }
		m := mark{file: file, line: 1 + strings.Count(text[:at[6]], "\n")}
		m.command = strings.TrimSpace(group(1) + folded.ReplaceAllString(group(2), " "))
		if m.takes, err = time.ParseDuration(group(4)); err != nil {
			faults = append(faults, fmt.Errorf("%s:%d: %w", file, m.line, err))
		}
		next := len(text)
		if i+1 < len(all) {
			next = all[i+1][0]
		}
		if text[at[6]-1] != '\n' {
			m.quoted = sentence(text, at[0], at[1])
		} else if end := ends.FindStringIndex(text[at[1]:next]); end != nil {
			m.begin, m.end, m.repeat = at[1], at[1]+end[1], blocks[m.command]
			blocks[m.command]++
		} else {
			faults = append(faults, fmt.Errorf("%s:%d: a mark that begins a line needs an <!-- end -->", file, m.line))
		}
		found = append(found, m)
	}
	return found, errors.Join(faults...)
}

// sentence returns the sentence that contains a mark.
func sentence(text string, begin, end int) string {
	if before := stops.FindAllStringIndex(text[:begin], -1); before != nil {
		begin = before[len(before)-1][1]
	}
	if after := stops.FindStringIndex(text[end:]); after != nil {
		end += after[0] + 1
	}
	return strings.TrimSpace(text[begin:end])
}

// dir returns where the command runs: the root of the page's module, or the page's folder if it is
// in no module.
func (m *mark) dir() string {
	own := filepath.Dir(m.file)
	for dir := own; ; dir = filepath.Join(dir, "..") {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		if at, err := filepath.Abs(dir); err != nil || at == filepath.Dir(at) {
			return own
		}
	}
}

// write replaces the output in the page. It rereads the page, which may have changed, and finds the
// mark by its command and by how many earlier blocks have the same command.
func (m *mark) write(printed string) error {
	now, err := read(m.file)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(m.file)
	if err != nil {
		return err
	}
	for _, n := range now {
		if n.command == m.command && n.quoted == "" && n.repeat == m.repeat {
			block := fmt.Sprintf("\n%s<!-- end, %s -->", markdown(printed), time.Now().Format(time.DateOnly))
			return os.WriteFile(m.file, []byte(string(text[:n.begin])+block+string(text[n.end:])), 0o644)
		}
	}
	return fmt.Errorf("%s has no mark for %s any more", m.file, m.command)
}

var (
	unsaid = regexp.MustCompile("`[^`]*`|<!--.*?-->")
	said   = regexp.MustCompile(`(?:^|[\s(])(\d{1,3}(?:,\d{3})+|\d*\.?\d+)\b`)
	digits = regexp.MustCompile(`\d*\.?\d+`)
)

// missing returns the numbers of a passage that the output lacks, at the passage's precision.
func missing(passage, output string) (l []string) {
	printed := digits.FindAllString(output, -1)
numbers:
	for _, match := range said.FindAllStringSubmatch(unsaid.ReplaceAllString(passage, ""), -1) {
		number := strings.ReplaceAll(match[1], ",", "")
		_, decimals, _ := strings.Cut(number, ".")
		for _, p := range printed {
			if rounded(p, len(decimals)) == rounded(number, len(decimals)) {
				continue numbers
			}
		}
		l = append(l, match[1])
	}
	return l
}

func rounded(number string, decimals int) string {
	x, _ := strconv.ParseFloat(number, 64) // The regular expressions match only numbers.
	return strconv.FormatFloat(x, 'f', decimals, 64)
}
