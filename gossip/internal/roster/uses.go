package roster

import (
	"hash/fnv"
	"slices"
	"strings"
)

const (
	useSize  = 2  // bytes of a mark; two names in 65,536 have the same by chance, and then seem to be one
	mostUses = 32 // marks for which metadata have room
)

// MaxSwitchovers is for how many services a member can have an active/passive group.
const MaxSwitchovers = mostUses

// HasMark reports whether the result of UsesOf for several names includes that for one name.
func HasMark(marks, mark string) bool {
	for ; len(marks) >= useSize; marks = marks[useSize:] {
		if marks[:useSize] == mark {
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
	if all = slices.Compact(all); len(all) > mostUses {
		return ""
	}
	return strings.Join(all, "")
}

// Strangers returns the programs among the members, sorted, that have nothing to do with this one: nothing that they use is used by
// this program, by one that has to do with it, or has the name of such a program, which then seems to serve it. A program of which a
// replica has not told what it uses is none.
func Strangers(members []Member, program, own string) (strangers []string) {
	if own == "" {
		return nil
	}
	marks := map[string]string{program: own} // of each program
	for _, m := range members {
		if !m.Self && !strings.HasSuffix(marks[m.Program], m.Uses) { // most replicas of a program use the same
			marks[m.Program] += m.Uses
		}
	}
	with := map[string][]string{} // the programs that have a mark
	for name, all := range marks {
		all += UsesOf([]string{"service " + name})
		marks[name] = all
		for i := 0; i+useSize <= len(all); i += useSize {
			with[all[i:i+useSize]] = append(with[all[i:i+useSize]], name)
		}
	}
	related, queue := map[string]bool{program: true, "": true}, []string{program}
	for ; len(queue) > 0; queue = queue[1:] {
		all := marks[queue[0]]
		for i := 0; i+useSize <= len(all); i += useSize {
			for _, name := range with[all[i:i+useSize]] {
				if !related[name] {
					related[name], queue = true, append(queue, name)
				}
			}
			delete(with, all[i:i+useSize])
		}
	}
	for _, m := range members {
		if m.Uses == "" {
			related[m.Program] = true
		}
	}
	for _, m := range members {
		if !m.Self && !related[m.Program] {
			strangers = append(strangers, m.Program)
		}
	}
	slices.Sort(strangers)
	return slices.Compact(strangers)
}
