package history

import (
	"math"
	"time"
)

// Turn identifies a period in which a client needs a connection without a break: a request, a transaction or a pin.
type Turn struct {
	Client uint32
	Serial uint32 // differs between consecutive turns of the client
}

// tick is a time or duration in sample intervals.
type tick int32

const (
	tickLength      = 100 * time.Millisecond
	second     tick = tick(time.Second / tickLength)

	// longTurn is the length from which a turn counts as taking a connection out of the pool.
	longTurn = 10 * second

	// maxClients bounds the memory of a tracker. They fit in a map with 1,024 slots.
	maxClients = 800
)

// horizons is the number of periods for which a round is measured.
const horizons = 3

// horizonLengths has these periods. The first includes every client, and the others add the clients that have repeated.
var horizonLengths = [horizons]tick{longTurn, 60 * second, 600 * second}

// turnTracker measures rounds from samples of the turns in progress.
type turnTracker struct {
	active  map[uint32]activeTurn
	clients map[uint32]client
	// blindUntil is, for each horizon, until when its round lacks a client for which there was no room.
	blindUntil [horizons]tick
}

type activeTurn struct {
	serial      uint32
	began, seen tick
}

func (a activeTurn) length() tick { return min(a.seen-a.began+1, longTurn) }

// lengths finds the mean length of turns, in which each turn counts in proportion to its length.
type lengths struct{ sum, squares float32 }

func (l *lengths) add(length tick) {
	l.sum += float32(length)
	l.squares += float32(length * length)
}

func (l lengths) mean() float32 {
	if l.sum == 0 {
		return 0
	}
	return l.squares / l.sum
}

// client has the ended turns of one client. Its small fields keep a full tracker within the history's memory.
type client struct {
	endedAt    tick    // the end of its latest turn
	repeatedAt tick    // the end of its latest short turn that closely followed another
	repeats    lengths // those turns; older ones fade
	// longest is the turn that covers the most of the last longTurn, and next is the longest turn after that one.
	longest, next pastTurn
}

type pastTurn struct {
	length uint8
	before uint8 // how long before client.endedAt it ended
}

// overlap returns how much of the turn lies within the last longTurn, if the client's latest turn ended idle ago.
func (p pastTurn) overlap(idle tick) tick {
	return max(min(tick(p.length), longTurn-idle-tick(p.before)), 0)
}

func (p *pastTurn) age(by tick) { p.before = uint8(min(tick(p.before)+by, longTurn)) }

// recent returns the client's longest turn within the last longTurn. One that has ended since the previous round counts
// in full, because no round would otherwise see its whole length.
func (c *client) recent(now tick) tick {
	idle := now - c.endedAt
	if idle < tick(roundInterval/tickLength) {
		idle = 0
	}
	return max(c.longest.overlap(idle), c.next.overlap(idle))
}

func (c *client) addTurn(a activeTurn) {
	length := a.length()
	if follows := c.longest.length > 0 && a.began-c.endedAt < longTurn; follows && length < longTurn {
		fade := float32(math.Exp(float64(c.repeatedAt-a.seen) / float64(horizonLengths[horizons-1])))
		c.repeats = lengths{c.repeats.sum * fade, c.repeats.squares * fade}
		c.repeats.add(length)
		c.repeatedAt = a.seen
	}
	c.longest.age(a.seen - c.endedAt)
	c.next.age(a.seen - c.endedAt)
	c.endedAt = a.seen
	if c.next.overlap(0) >= c.longest.overlap(0) {
		c.longest, c.next = c.next, pastTurn{}
	}
	switch turn := (pastTurn{length: uint8(length)}); {
	case length >= c.longest.overlap(0):
		c.longest, c.next = turn, pastTurn{}
	case length >= c.next.overlap(0):
		c.next = turn
	}
}

// ages counts turns by their length so far, from one tick to longTurn.
type ages [longTurn]int32

// sample records the turns in progress, and returns their ages.
func (t *turnTracker) sample(now tick, turns []Turn) (running ages) {
	if t.active == nil {
		t.active, t.clients = map[uint32]activeTurn{}, map[uint32]client{}
	}
	for _, turn := range turns {
		a, known := t.active[turn.Client]
		if known && a.serial != turn.Serial {
			t.end(turn.Client, a)
		}
		if !known || a.serial != turn.Serial {
			a = activeTurn{serial: turn.Serial, began: now}
		}
		a.seen = now
		t.active[turn.Client] = a
	}
	for id, a := range t.active {
		if a.seen == now {
			running[a.length()-1]++
		} else {
			t.end(id, a)
			delete(t.active, id)
		}
	}
	return running
}

func (t *turnTracker) end(id uint32, a activeTurn) {
	c, known := t.clients[id]
	if !known && len(t.clients) >= maxClients {
		for h, length := range horizonLengths {
			t.blindUntil[h] = a.seen + length
		}
		return
	}
	c.addTurn(a)
	t.clients[id] = c
}

// round measures the round, and forgets the clients that it includes in no horizon.
func (t *turnTracker) round(now tick) (r round) {
	const last = horizons - 1
	for id, a := range t.active {
		if _, known := t.clients[id]; !known {
			r.add(a.length(), 1)
		}
	}
	isCrowded := len(t.clients) > maxClients*3/4
	for id, c := range t.clients {
		recent, idle := c.recent(now), now-c.repeatedAt
		if a, ok := t.active[id]; ok {
			recent = max(recent, a.length())
		}
		r.add(recent, 1)
		for h := 1; h < horizons; h++ {
			if idle < horizonLengths[h] {
				r.lengths[h] += max(c.repeats.mean()-float32(recent), 0)
			}
		}
		switch {
		case recent > 0:
		case c.repeats.sum == 0 || idle >= horizonLengths[last]:
			delete(t.clients, id)
		case isCrowded && idle >= horizonLengths[last-1]: // the shorter horizons matter more
			delete(t.clients, id)
			t.blindUntil[last] = max(t.blindUntil[last], c.repeatedAt+horizonLengths[last])
		}
	}
	for h := range r.lengths {
		if now < t.blindUntil[h] {
			r.lengths[h] = unbounded
		}
	}
	return r
}
