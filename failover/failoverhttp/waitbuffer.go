package failoverhttp

import "sync/atomic"

// waitMemoryBytes is the size of a memoryBudget.
const waitMemoryBytes = 64 << 20

// The budgets are shared by all Transports, because a PerHost has one for each host. They are
// separate, so that large error pages cannot keep a proxy from watching its clients.
var requestMemory, responseMemory memoryBudget

// memoryBudget bounds the memory in which waiting calls keep bodies. It is safe for concurrent use.
type memoryBudget struct{ used atomic.Int64 }

// take reserves n bytes, and reports whether they were available.
func (m *memoryBudget) take(n int64) bool {
	for {
		used := m.used.Load()
		if n > waitMemoryBytes-used {
			return false
		}
		if m.used.CompareAndSwap(used, used+n) {
			return true
		}
	}
}

// waitBuffer holds a body for a waiting call. It is not safe for concurrent use.
type waitBuffer struct {
	budget    *memoryBudget
	allowance int64 // capacity that is not charged to the budget
	limit     int64 // maximum capacity

	data    []byte
	charged int64
}

// space returns the unused capacity, after growing the buffer if there is none. The result is empty
// if the limit or the budget prevents that.
func (b *waitBuffer) space() []byte {
	const minGrowthBytes = 512
	if size := int64(len(b.data)); len(b.data) == cap(b.data) && size < b.limit {
		next := min(size+max(size/2, minGrowthBytes), b.limit)
		if size < b.allowance {
			next = min(next, b.allowance)
		} else if b.budget.take(next - size) {
			b.charged += next - size
		} else {
			return nil
		}
		b.data = append(make([]byte, 0, next), b.data...)
	}
	return b.data[len(b.data):cap(b.data)]
}

// extend adds the first n bytes of space to the data.
func (b *waitBuffer) extend(n int) { b.data = b.data[:len(b.data)+n] }

// refund returns the buffer's share of the budget. The data remains valid.
func (b *waitBuffer) refund() {
	b.budget.used.Add(-b.charged)
	b.charged = 0
}
