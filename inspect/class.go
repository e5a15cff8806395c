package inspect

// Class is the criticality of a call. When only some first attempts may be sent to an endpoint,
// those of higher classes are admitted first. The zero Class is Critical, the default.
type Class int8

// The classes, the highest first. Package retry/priority gives a call its class.
const (
	CriticalPlus Class = iota - 1
	Critical
	SheddablePlus
	Sheddable
)

// String returns the name of the class, such as "critical-plus".
func (c Class) String() string {
	if c < CriticalPlus || c > Sheddable {
		return "unknown"
	}
	return [...]string{"critical-plus", "critical", "sheddable-plus", "sheddable"}[c-CriticalPlus]
}
