package actor

const (
	ringInitialCapacity  = 4 // capacity of the first allocation
	ringRetainedCapacity = 4 // capacity that a frequently used ring retains when it becomes empty
)

// ring is a FIFO queue that grows by doubling, so its number of slots is a power of two. The zero ring
// is empty and holds no memory. Its owner enforces any size limit.
type ring[T any] struct {
	buf  []T
	head uint32 // slot of the oldest element
	n    uint32 // number of elements
}

func (r *ring[T]) len() int { return int(r.n) }

func (r *ring[T]) push(v T) {
	if int(r.n) == len(r.buf) {
		r.grow()
	}
	r.buf[(r.head+r.n)&uint32(len(r.buf)-1)] = v
	r.n++
}

// pop removes the oldest element; the ring must not be empty. The slot is cleared so
// that it keeps nothing alive.
func (r *ring[T]) pop() T {
	var zero T
	v := r.buf[r.head]
	r.buf[r.head] = zero
	r.head = (r.head + 1) & uint32(len(r.buf)-1)
	r.n--
	return v
}

// release frees the memory of an empty ring if its capacity exceeds the given number of slots.
func (r *ring[T]) release(keep int) {
	if r.n == 0 && len(r.buf) > keep {
		*r = ring[T]{}
	}
}

func (r *ring[T]) grow() {
	buf := make([]T, max(ringInitialCapacity, 2*len(r.buf)))
	k := copy(buf, r.buf[r.head:])
	copy(buf[k:], r.buf[:r.head])
	r.buf, r.head = buf, 0
}
