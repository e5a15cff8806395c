// Package criticality defines the priorities used for load shedding. When only some calls can be
// admitted, higher classes are admitted first and, within a class, users with a lower hash.
package criticality

import "github.com/murmuration-go/murmuration/inspect"

// Classes is the number of classes.
const Classes = int(inspect.Sheddable-inspect.CriticalPlus) + 1

// Of returns the index of a class in per-class arrays, which have the highest class first.
func Of(c inspect.Class) int { return int(c - inspect.CriticalPlus) }

// ParseClass returns the class with the given name, and whether there is one.
func ParseClass(name string) (c inspect.Class, ok bool) {
	for c := inspect.CriticalPlus; c <= inspect.Sheddable; c++ {
		if c.String() == name {
			return c, true
		}
	}
	return inspect.Critical, false
}
