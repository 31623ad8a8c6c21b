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

// turnTracker measures rounds from samples of the turns in progress. A round is the time that the recently active
// clients need for one turn each. A client sends no further request while it waits, so a queue holds at most one round.
type turnTracker struct {
	active  map[uint32]activeTurn
	clients map[uint32]client
	// blindUntil is, for each horizon, until when its round lacks a client for which there was no room.
	blindUntil [horizons]tick
	// ended sums the short turns that have ended since it was last cleared.
	ended lengths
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

// recent returns the client's longest turn within the last longTurn.
func (c *client) recent(now tick) tick {
	return max(c.longest.overlap(now-c.endedAt), c.next.overlap(now-c.endedAt))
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

// sample records the turns in progress, and returns how many of them have lasted for longTurn.
func (t *turnTracker) sample(now tick, turns []Turn) (lasting int) {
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
		switch {
		case a.seen != now:
			t.end(id, a)
			delete(t.active, id)
		case a.length() == longTurn:
			lasting++
		}
	}
	return lasting
}

func (t *turnTracker) end(id uint32, a activeTurn) {
	if a.length() < longTurn {
		t.ended.add(a.length())
	}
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

// rounds returns the round of each horizon, divided by longTurn, so that a lasting turn counts as one connection. It
// also forgets the clients that no round includes.
func (t *turnTracker) rounds(now tick) (rounds [horizons]float32) {
	const last = horizons - 1
	var current tick
	for _, a := range t.active {
		current += a.length()
	}
	isCrowded := len(t.clients) > maxClients*3/4
	for id, c := range t.clients {
		var counted tick
		if a, ok := t.active[id]; ok {
			counted = a.length()
		}
		recent, idle := max(c.recent(now), counted), now-c.repeatedAt
		current += recent - counted
		for h := 1; h < horizons; h++ {
			if idle < horizonLengths[h] {
				rounds[h] += max(c.repeats.mean()-float32(recent), 0)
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
	for h := range rounds {
		rounds[h] = (rounds[h] + float32(current)) / float32(longTurn)
		if now < t.blindUntil[h] {
			rounds[h] = unbounded
		}
	}
	return rounds
}
