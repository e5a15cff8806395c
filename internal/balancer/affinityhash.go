package balancer

// This file has the hashes behind key affinity. Never change them: replicas of different releases
// must choose the same endpoint for a key.

// AffinityHash returns the hash of an affinity key or of an endpoint's name. It is never 0. It is
// 64-bit FNV-1a, followed by the finalizer of SplitMix64.
func AffinityHash(s string) uint64 {
	const offsetBasis, prime = 0xcbf29ce484222325, 0x100000001b3
	h := uint64(offsetBasis)
	for i := range len(s) {
		h = (h ^ uint64(s[i])) * prime
	}
	return max(mix(h), 1)
}

// uniformHash combines the hashes of a key and a name into a number that is uniform in (0, 1].
func uniformHash(key, name uint64) float64 { return float64(mix(key+name)>>11+1) / (1 << 53) }

// mix is the finalizer of SplitMix64. Without it, similar strings would get similar ranks.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
