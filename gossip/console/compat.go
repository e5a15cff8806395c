package console

import "github.com/murmuration-go/murmuration/gossip"

// lastOriginalKind is the highest override kind of the first release. The murmurctl of that release
// cannot read a document in which "overrides" has a later kind.
const lastOriginalKind = gossip.RetriesOff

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

// overruled identifies the override that takes precedence over a listed one, if there is any.
type overruled struct {
	By     string `json:"overruled_by,omitempty"` // ID of the override that takes precedence
	Author string `json:"overruled_by_author,omitempty"`
}

// listOverrides splits the overrides into original and later kinds, and marks the overruled ones.
func listOverrides(all []gossip.Override) overrides {
	o := overrides{[]firstOverride{}, []laterOverride{}}
	for _, x := range all {
		var no overruled
		if by := overruledBy(&x, all); by != nil {
			no = overruled{by.ID, by.Author}
		}
		if x.Kind <= lastOriginalKind {
			o.First = append(o.First, firstOverride{x, no})
		} else {
			l := later(x)
			l.overruled = no
			o.Later = append(o.Later, l)
		}
	}
	return o
}

// overrideJSON returns an override in the form that the response to its POST has.
func overrideJSON(o gossip.Override) any {
	if o.Kind <= lastOriginalKind {
		return o
	}
	return later(o)
}
