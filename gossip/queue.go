package gossip

import (
	"container/list"
	"sync"
	"time"
)

// maxQueued limits the queued values of all members together.
const maxQueued = 64 << 10

// queue holds the values to broadcast. Under load, memberlist's TransmitLimitedQueue
// sends the newest first, so frequently updated values starve the others. In this
// queue, an updated value keeps its position and the oldest goes first. Values of one
// writer also share its ID in a packet.
type queue struct {
	mu sync.Mutex
	// tiers[i] holds the values that have been sent i times, oldest first.
	tiers []*list.List
	items map[register]*queued
}

type register struct{ id, key string }

type queued struct {
	register
	entry
	tier    int
	element *list.Element // the value's element in queue.tiers[tier]
}

func newQueue() *queue { return &queue{items: map[register]*queued{}} }

// add queues a value at the end of the given tier. If the same key is already queued in that tier
// or a lower one, add updates the queued value in place. It never replaces a newer version.
func (q *queue) add(id, key string, e entry, tier int) { q.insert(id, key, e, tier, false) }

// addFirst puts a value at the front of the queue.
func (q *queue) addFirst(id, key string, e entry) { q.insert(id, key, e, 0, true) }

func (q *queue) insert(id, key string, e entry, tier int, front bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := register{id, key}
	if old := q.items[r]; old != nil {
		if e.version < old.version {
			return
		}
		if old.tier <= tier && !front {
			old.entry = e
			return
		}
		q.remove(old.element)
	}
	if len(q.items) >= maxQueued {
		q.evict()
	}
	it := &queued{register: r, entry: e, tier: tier}
	q.items[r] = it
	q.push(it, front)
}

func (q *queue) push(it *queued, front bool) {
	for len(q.tiers) <= it.tier {
		q.tiers = append(q.tiers, list.New())
	}
	l := q.tiers[it.tier]
	if front {
		it.element = l.PushFront(it)
	} else {
		it.element = l.PushBack(it)
	}
}

func (q *queue) remove(el *list.Element) {
	it := el.Value.(*queued)
	q.tiers[it.tier].Remove(el)
	delete(q.items, it.register)
}

// evict drops the value that was sent most often and longest ago.
func (q *queue) evict() {
	for t := len(q.tiers) - 1; t >= 0; t-- {
		if el := q.tiers[t].Front(); el != nil {
			q.remove(el)
			return
		}
	}
}

// drop removes all values of one member.
func (q *queue) drop(id string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for r, it := range q.items {
		if r.id == id {
			q.remove(it.element)
		}
	}
}

func (q *queue) len() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.items)
}

func (q *queue) has(id, key string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.items[register{id, key}] != nil
}

// maxSkip limits how many oversized values are skipped while filling a packet.
const maxSkip = 32

// take returns a message of at most limit bytes, or nil if no queued value fits. Each value in it
// moves up one tier, and is removed once it has been sent the given number of times.
func (q *queue) take(limit, transmits, protocol int, now time.Time) []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.items) == 0 {
		return nil
	}
	var (
		room   = limit - maxHeader
		picked = make([]*list.Element, 0, 64)
		counts = map[string]int{}
		order  = make([]string, 0, 16)
		skips  int
	)
	for t := range q.tiers {
		for el := q.tiers[t].Front(); el != nil && skips < maxSkip; {
			it, next := el.Value.(*queued), el.Next()
			cost := entryLen(it.key, it.entry)
			if counts[it.id] == 0 {
				cost += groupLen(it.id)
			}
			switch {
			case t >= transmits:
				q.remove(el) // sent often enough, because the cluster has shrunk
			case cost > room:
				skips++
			default:
				room -= cost
				if counts[it.id]++; counts[it.id] == 1 {
					order = append(order, it.id)
				}
				picked = append(picked, el)
			}
			el = next
		}
	}
	if len(picked) == 0 {
		return nil
	}
	b := appendHeader(make([]byte, 0, limit-room), protocol)
	for _, id := range order {
		b = appendGroup(b, id, counts[id])
		for _, el := range picked {
			if it := el.Value.(*queued); it.id == id {
				b = appendEntry(b, it.key, it.entry, now)
			}
		}
	}
	for _, el := range picked {
		it := el.Value.(*queued)
		if it.tier+1 >= transmits {
			q.remove(el)
			continue
		}
		q.tiers[it.tier].Remove(el)
		it.tier++
		q.push(it, false)
	}
	return b
}
