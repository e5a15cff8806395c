package criticality

// UserHash ranks a user within a class: when only some of the class's calls can be admitted, those
// with a low hash are. All calls of a user have the same hash, so they are admitted or refused
// together. 0 means that the call has no user.
type UserHash uint16

const userHashes = 1<<16 - 1 // number of non-zero hashes

// UserHashOf maps a uniformly distributed number to a non-zero UserHash.
func UserHashOf(r uint32) UserHash { return UserHash(r%userHashes) + 1 }

// Unit returns the hash as a number in [0, 1), or r if the hash is 0.
func (t UserHash) Unit(r float64) float64 {
	if t == 0 {
		return r
	}
	return float64(t-1) / userHashes
}
