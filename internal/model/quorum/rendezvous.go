package quorum

// Aggregators is the number of aggregators of each service.
const Aggregators = 3

// Hash is the 64-bit FNV-1a hash.
func Hash(s string) uint64 {
	h := uint64(14695981039346656037)
	for i := range len(s) {
		h ^= uint64(s[i])
		h *= 1099511628211
	}
	return h
}

// Mix is the output function of SplitMix64 (Steele, Lea and Flood, 2014) without its increment. It
// is a bijection that maps adjacent numbers far apart.
func Mix(z uint64) uint64 {
	z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9
	z = (z ^ (z >> 27)) * 0x94d049bb133111eb
	return z ^ (z >> 31)
}

// Member is a member's name with its hash, which is computed once per change of the list.
type Member struct {
	Name string
	hash uint64
}

// List prepares names for Top.
func List(names []string) []Member {
	l := make([]Member, len(names))
	for i, n := range names {
		l[i] = Member{n, Hash(n)}
	}
	return l
}

// Top returns the aggregators of a service: the names of up to Aggregators members that rank
// highest by rendezvous hashing (Thaler and Ravishankar, 1998), best first. A member's score is
// Mix(Hash(member) xor Hash(service)), and ties are broken by name.
//
// All members with the same list select the same aggregators. When a member joins or leaves, the
// aggregators change only for the services for which it ranks high. If an aggregator crashes, the
// next member in the ranking takes its place.
func Top(members []Member, service string) []string {
	type ranked struct {
		name  string
		score uint64
	}
	outranks := func(a, b ranked) bool {
		return a.score > b.score || a.score == b.score && a.name < b.name
	}
	var top [Aggregators]ranked
	n := 0
	h := Hash(service)
	for _, m := range members {
		r := ranked{m.Name, Mix(m.hash ^ h)}
		i := n // insert after all that rank higher
		for i > 0 && outranks(r, top[i-1]) {
			i--
		}
		if i == Aggregators {
			continue
		}
		n = min(n+1, Aggregators)
		copy(top[i+1:n], top[i:n-1])
		top[i] = r
	}
	names := make([]string, n)
	for i := range names {
		names[i] = top[i].name
	}
	return names
}
