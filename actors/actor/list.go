package actor

// list is an intrusive, circular, doubly linked list, so an element is removed without a search. An
// empty list takes one word.
type list[T any] struct{ head *elem[T] }

// elem is an element of at most one list. Its owner sets its value.
type elem[T any] struct {
	prev, next *elem[T] // nil while in no list
	value      T
}

func (l *list[T]) empty() bool { return l.head == nil }

// push appends e, which must be in no list.
func (l *list[T]) push(e *elem[T]) {
	if l.head == nil {
		e.prev, e.next = e, e
		l.head = e
		return
	}
	first, last := l.head, l.head.prev
	e.prev, e.next = last, first
	last.next, first.prev = e, e
}

// remove takes e out of l and reports whether it was in it.
func (l *list[T]) remove(e *elem[T]) bool {
	if e.next == nil {
		return false
	}
	if e.next == e {
		l.head = nil
	} else {
		e.prev.next, e.next.prev = e.next, e.prev
		if l.head == e {
			l.head = e.next
		}
	}
	e.prev, e.next = nil, nil
	return true
}

// pop removes the oldest element; the list must not be empty.
func (l *list[T]) pop() T {
	e := l.head
	l.remove(e)
	return e.value
}

// drain removes all elements and returns their values in order.
func (l *list[T]) drain() (all []T) {
	for !l.empty() {
		all = append(all, l.pop())
	}
	return all
}
