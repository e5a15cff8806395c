// Package criticality says which calls go first where not all may go: those of higher classes, and of their users those whose turn it is.
package criticality

// Class says how much a call matters. Where only a part of the first attempts may go to an endpoint, those of
// higher classes go first. The zero Class is that of callers that say nothing.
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

// Of returns the place of a class in arrays with an element for each, the highest first.
func Of(c Class) int { return int(c - CriticalPlus) }

var classNames = [Classes]string{"critical-plus", "critical", "sheddable-plus", "sheddable"}

func (c Class) String() string {
	if c < CriticalPlus || c > Sheddable {
		return "unknown"
	}
	return classNames[Of(c)]
}

// ParseClass returns the class with a name.
func ParseClass(name string) (c Class, ok bool) {
	for i, n := range classNames {
		if n == name {
			return CriticalPlus + Class(i), true
		}
	}
	return Critical, false
}
