// Package indexheap is a heap whose items know their position, which heap.Fix and heap.Remove need.
package indexheap

// Item is an element of at most one Heap.
type Item[T any] interface {
	// Less reports whether the item belongs nearer to the root than other.
	Less(other T) bool
	SetIndex(i int)
}

// Heap implements heap.Interface. Change it only through package container/heap.
type Heap[T Item[T]] []T

func (h Heap[T]) Len() int           { return len(h) }
func (h Heap[T]) Less(i, j int) bool { return h[i].Less(h[j]) }
func (h Heap[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].SetIndex(i)
	h[j].SetIndex(j)
}

// Push implements heap.Interface.
func (h *Heap[T]) Push(x any) {
	item := x.(T)
	item.SetIndex(len(*h))
	*h = append(*h, item)
}

// Pop implements heap.Interface.
func (h *Heap[T]) Pop() any {
	last := len(*h) - 1
	item := (*h)[last]
	clear((*h)[last:])
	*h = (*h)[:last]
	return item
}
