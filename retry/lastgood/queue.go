package lastgood

// queue is a doubly linked list whose items bring their own links. Unlike with container/list,
// moving an item to another queue allocates nothing. The zero queue is empty.
type queue[T any] struct {
	ends link[T] // comes before the first link and after the last
	len  int
}

// link is the place of an item in at most one queue.
type link[T any] struct {
	item       T
	prev, next *link[T]
}

func (l *link[T]) isQueued() bool { return l.next != nil }

// front returns the first item of a queue that is not empty.
func (q *queue[T]) front() T { return q.ends.next.item }

// push adds an item at the back, using a link that is in no queue.
func (q *queue[T]) push(l *link[T], item T) {
	last := q.ends.prev
	if last == nil {
		last = &q.ends
	}
	*l = link[T]{item: item, prev: last, next: &q.ends}
	last.next = l
	q.ends.prev = l
	q.len++
}

// remove takes out a link that is in q.
func (q *queue[T]) remove(l *link[T]) {
	l.prev.next = l.next
	l.next.prev = l.prev
	l.prev, l.next = nil, nil
	q.len--
}

func (q *queue[T]) moveToBack(l *link[T]) {
	q.remove(l)
	q.push(l, l.item)
}
