package wire

import "hash/fnv"

// ProgramOf returns the number that identifies a program in verdicts. It is never 0. It is 1 for
// the empty name, which stands for members that do not announce their program.
func ProgramOf(name string) uint32 {
	if name == "" {
		return 1
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(name))
	return max(h.Sum32(), 2)
}

// Concerns reports whether the verdict applies to the members that run a program.
func (row *VerdictRow) Concerns(program string) bool {
	return row.Program == ProgramOf(program)
}
