package roster

import "github.com/murmuration-go/murmuration/internal/model/quorum"

// ServiceFilter is a Bloom filter of service names, with two bits for each. Unlike a list of marks,
// it holds any number of names in the few bytes that the metadata have left. The zero value is empty.
type ServiceFilter [16]byte

// Add adds a service.
func (f *ServiceFilter) Add(service string) {
	h := quorum.Mix(quorum.Hash(service))
	for _, bit := range [...]uint64{h, h >> 32} {
		f[bit/8%uint64(len(f))] |= 1 << (bit % 8)
	}
}

// MayHave reports true for every service that was added, and by chance for some others.
func (f *ServiceFilter) MayHave(service string) bool {
	with := *f
	with.Add(service)
	return with == *f
}
