// Package criticality defines the priorities used for load shedding. When only some calls can be
// admitted, higher classes are admitted first and, within a class, users with a lower hash.
package criticality

// Class is the criticality of a call. When only some first attempts may be sent to an endpoint,
// those of higher classes are admitted first. The zero Class is Critical, the default.
type Class int8

// The classes, the highest first.
const (
	CriticalPlus Class = iota - 1
	Critical
	SheddablePlus
	Sheddable
)

// Classes is the number of classes.
const Classes = int(Sheddable-CriticalPlus) + 1

// Of returns the index of a class in per-class arrays, which have the highest class first.
func Of(c Class) int { return int(c - CriticalPlus) }

var classNames = [Classes]string{"critical-plus", "critical", "sheddable-plus", "sheddable"}

// String returns the name of the class, such as "critical-plus".
func (c Class) String() string {
	if c < CriticalPlus || c > Sheddable {
		return "unknown"
	}
	return classNames[Of(c)]
}

// ParseClass returns the class with the given name, and whether there is one.
func ParseClass(name string) (c Class, ok bool) {
	for i, n := range classNames {
		if n == name {
			return CriticalPlus + Class(i), true
		}
	}
	return Critical, false
}
