package console

import "github.com/murmuration-go/murmuration/gossip"

// firstKinds is the last kind of override that the first release has. Its murmurctl cannot
// read a document in which "overrides" has a later kind.
const firstKinds = gossip.RetriesOff

// laterOverride is an override of a kind that was added after the first release.
type laterOverride struct {
	gossip.Override
	Kind string `json:"kind"`           // always the number, such as kind-7, which every reader understands
	Name string `json:"name,omitempty"` // empty if this member does not know the kind, and so does not obey it
	overruled
}

func later(o gossip.Override) laterOverride {
	l := laterOverride{Override: o, Kind: o.Kind.Number()}
	if o.Kind.Known() {
		l.Name = o.Kind.String()
	}
	return l
}

// overrides are the overrides in force, in the form that snapshots and api/v1/overrides share.
type overrides struct {
	First []firstOverride `json:"overrides"`
	Later []laterOverride `json:"later_overrides"`
}

type firstOverride struct {
	gossip.Override
	overruled
}

// overruled says that an override has no effect.
type overruled struct {
	By     string `json:"overruled_by,omitempty"` // ID of the override that counts instead
	Author string `json:"overruled_by_author,omitempty"`
}

func toldOverrides(all []gossip.Override) overrides {
	o := overrides{[]firstOverride{}, []laterOverride{}}
	for _, x := range all {
		var no overruled
		if by := overruledBy(&x, all); by != nil {
			no = overruled{by.ID, by.Author}
		}
		if x.Kind <= firstKinds {
			o.First = append(o.First, firstOverride{x, no})
		} else {
			l := later(x)
			l.overruled = no
			o.Later = append(o.Later, l)
		}
	}
	return o
}

// told returns an override in the form in which the answer to its POST has it.
func told(o gossip.Override) any {
	if o.Kind <= firstKinds {
		return o
	}
	return later(o)
}
