package roster

import (
	"hash/fnv"
	"slices"
	"strings"
)

const (
	// markSize is the size in bytes of a mark, which is a short hash of a name. Two names collide
	// with a probability of 1 in 65,536, and are then treated as one.
	markSize = 2
	// maxMarks is the number of marks that fit into the metadata.
	maxMarks = 32
)

// MaxSwitchovers is the maximum number of services for which a member can have an active/passive
// group.
const MaxSwitchovers = maxMarks

// HasMark reports whether the result of UsesOf for several names includes that for one name.
func HasMark(marks, mark string) bool {
	for ; len(marks) >= markSize; marks = marks[markSize:] {
		if marks[:markSize] == mark {
			return true
		}
	}
	return false
}

// UsesOf returns the marks of the names of services and quotas, or "" if there are too many.
func UsesOf(names []string) string {
	all := make([]string, len(names))
	for i, name := range names {
		h := fnv.New32a()
		_, _ = h.Write([]byte(name))
		sum := h.Sum32()
		all[i] = string([]byte{byte(sum>>8 ^ sum>>24), byte(sum ^ sum>>16)})
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) > maxMarks {
		return ""
	}
	return strings.Join(all, "")
}

// UnrelatedPrograms returns the sorted names of the members' programs that are unrelated to this
// one. Two programs are related if they use the same service or quota, or if one uses a service
// with the other's name, which the other presumably serves. The relation is transitive. A program
// counts as related if any of its replicas has not published what it uses.
func UnrelatedPrograms(members []Member, program, own string) (unrelated []string) {
	if own == "" {
		return nil
	}
	marks := map[string]string{program: own} // by program
	for name, all := range marksByProgram(members) {
		marks[name] += string(all)
	}
	with := map[string][]string{} // programs by mark
	for name, all := range marks {
		all += UsesOf([]string{"service " + name})
		marks[name] = all
		for i := 0; i+markSize <= len(all); i += markSize {
			with[all[i:i+markSize]] = append(with[all[i:i+markSize]], name)
		}
	}
	related := map[string]bool{program: true, "": true}
	queue := []string{program}
	for ; len(queue) > 0; queue = queue[1:] {
		all := marks[queue[0]]
		for i := 0; i+markSize <= len(all); i += markSize {
			for _, name := range with[all[i:i+markSize]] {
				if !related[name] {
					related[name] = true
					queue = append(queue, name)
				}
			}
			delete(with, all[i:i+markSize])
		}
	}
	for _, m := range members {
		if m.Uses == "" {
			related[m.Program] = true
		}
	}
	for name := range marks {
		if !related[name] {
			unrelated = append(unrelated, name)
		}
	}
	slices.Sort(unrelated)
	return unrelated
}

// marksByProgram returns the marks that the other members publish. Most replicas of a program have
// the same ones, and these are listed once.
func marksByProgram(members []Member) map[string][]byte {
	type variant struct{ program, uses string }
	seen := map[variant]bool{}
	marks := map[string][]byte{}
	for i := range members {
		m := &members[i]
		v := variant{m.Program, m.Uses}
		if m.Self || m.Uses == "" || seen[v] {
			continue
		}
		seen[v] = true
		marks[m.Program] = append(marks[m.Program], m.Uses...)
	}
	return marks
}
