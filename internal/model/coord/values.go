package coord

import (
	"encoding/binary"
	"hash/fnv"
	"math"
)

// Values are the encoded settings of one part of the policy, ready to be hashed. The same
// values in the same sequence give the same hash in every process and release.
//
// Zero values are left out. A later release can therefore add a value without appearing
// different from older members, provided that zero stands for what the older ones do. A default
// that is another number would not work. No value may change its name, its unit or its place in
// the sequence.
type Values []byte

// ValuesOf starts the values of a part. Several parts may have the same name.
func ValuesOf(part string) Values { return make(Values, 0, usualSize).Text("part", part) }

// usualSize is enough for the values of most parts.
const usualSize = 128

// Number adds a number; a duration is in nanoseconds.
func (v Values) Number(name string, n float64) Values {
	if n == 0 {
		return v
	}
	return binary.BigEndian.AppendUint64(v.text(name), math.Float64bits(n))
}

// Flag adds a value for true, and nothing for false.
func (v Values) Flag(name string, yes bool) Values {
	if !yes {
		return v
	}
	return v.Number(name, 1)
}

// Text adds a string, unless it is empty.
func (v Values) Text(name, s string) Values {
	if s == "" {
		return v
	}
	return v.text(name).text(s)
}

func (v Values) text(s string) Values { return append(binary.AppendUvarint(v, uint64(len(s))), s...) }

// Hash returns the 64-bit FNV-1a hash of the values.
func (v Values) Hash() uint64 {
	h := fnv.New64a()
	_, _ = h.Write(v)
	return h.Sum64()
}

// PolicyHashes holds a hash of each part of a policy, to show where two policies differ. A hash is
// 0 if the policy has no such part.
type PolicyHashes struct {
	All      uint32 // all settings
	Group    uint32 // the endpoints and the retry settings
	Budget   uint32 // the retry budget
	Breakers uint32 // the endpoints' breakers
}
