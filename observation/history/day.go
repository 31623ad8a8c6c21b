package history

import (
	"maps"
	"sync"
	"time"
)

const (
	// maxBridged is the longest gap, in intervals, that repeats the interval before it. A stall or an upgrade leaves one.
	maxBridged = 3
	// ownIntervals is how many of its own intervals a process keeps for its successors.
	ownIntervals = 12
)

// Day is the history of one bucket on one node. The zero value is ready for concurrent use.
type Day struct {
	mu sync.Mutex
	// cells is a ring with the finished intervals from first to last. It includes those of the node's earlier processes.
	cells       []cell
	first, last int64
	use         UseSeries // likewise
	// own has the latest finished intervals of this process alone.
	own Series
	// absorbed has, for each earlier process, its last interval that cells includes.
	absorbed map[string]int64
	// resetAt is the first interval after the last Reset.
	resetAt int64
	start   Start

	current   recording
	mode      Mode   // of the latest sample
	unlisted  int    // likewise
	requests  uint64 // likewise
	turns     turnTracker
	epoch     time.Time // tick 0
	sampledAt tick
	roundsAt  time.Time
}

// Record adds a sample. Samples should be 100 ms apart.
func (d *Day) Record(s *Sample) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.epoch.IsZero() {
		d.epoch = s.At.Add(-tickLength)
	}
	now := tick(s.At.Sub(d.epoch).Round(tickLength) / tickLength)
	if now <= d.sampledAt { // an extra sample, or one that follows a late one
		return
	}
	if d.start.At.IsZero() {
		d.start.At, d.start.Members = s.At, s.Members
	}
	if due := s.At.Truncate(roundInterval); !due.Equal(d.roundsAt) { // the rounds look back, so they belong to the interval that ends
		d.current.addRound(d.round())
		d.roundsAt = due
	}
	if index := indexOf(s.At); index > d.current.index { // if the clock is set back, the current interval continues
		d.finish()
		d.current = d.current.next(index)
	}
	if s.Mode != d.mode {
		d.mode, d.turns = s.Mode, turnTracker{}
	}
	running := d.turns.sample(now, s.Turns)
	d.current.add(s, time.Duration(min(now-d.sampledAt, longTurn))*tickLength, &running, s.Requests != d.requests)
	d.sampledAt, d.requests = now, s.Requests
	d.unlisted = s.Unlisted
}

// round returns the round at the latest sample.
func (d *Day) round() round {
	r := d.turns.round(d.sampledAt)
	r.add(longTurn, d.unlisted)
	return r
}

// finish stores the current interval.
func (d *Day) finish() {
	c := d.current.cell()
	if c.mode() == none {
		return
	}
	d.store(d.current.index, &c)
	use := d.current.useOver(Step) // in an upgrade, the mean of a part of the interval is added to that of the whole
	d.use.add(d.current.index, use, dayIntervals)
	if d.own.end() != d.current.index {
		d.own = Series{First: d.current.index, Steps: 1}
	}
	d.own.Cells = append(d.own.Cells, c[:]...)
	d.own.Use.add(d.current.index, use, ownIntervals)
	if d.own.len() > ownIntervals {
		d.own.First++
		d.own.Cells = d.own.Cells[cellSize:]
	}
}

// store adds c to the finished interval with that index.
func (d *Day) store(index int64, c *cell) {
	if d.cells == nil {
		d.cells = make([]cell, dayIntervals)
		d.first, d.last = index, index
	}
	if index <= d.last-dayIntervals {
		return
	}
	for stale := max(d.last, index-dayIntervals) + 1; stale <= index; stale++ {
		d.cells[stale%dayIntervals] = cell{}
	}
	d.last = max(d.last, index)
	d.first = max(min(d.first, index), d.last-dayIntervals+1)
	d.cells[index%dayIntervals] = sum(&d.cells[index%dayIntervals], c)
}

func sum(a, b *cell) cell {
	if a.mode() == none {
		return *b
	}
	v, o := a.decode(), b.decode()
	v.add(&o)
	return v.encode()
}

// Reset discards the history.
func (d *Day) Reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cells, d.use, d.own = nil, UseSeries{}, Series{}
	d.start = Start{IsReset: true}
	d.resetAt = d.current.index
	d.current = recording{index: d.current.index}
	d.turns = turnTracker{}
}

// Len returns the number of intervals that the history spans.
func (d *Day) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cells == nil {
		return 1
	}
	return int(d.last-d.first) + 1
}

// Series returns the history, including the current interval, in cells of the given number of intervals. shift is added
// to its times, for a caller whose clock differs.
func (d *Day) Series(steps int, shift time.Duration) Series {
	d.mu.Lock()
	defer d.mu.Unlock()
	first, last := d.current.index, d.current.index
	if d.cells != nil {
		last = max(last, d.last)
		first = max(min(first, d.first), last-dayIntervals+1)
	}
	offset := int64(shift.Round(Step) / Step)
	s := newSeries(first+offset, last+offset, steps)
	if !d.start.At.IsZero() {
		s.Start = d.start
		s.Start.At = d.start.At.Add(shift).Round(0)
	}
	var previous cell
	previousAt := first
	for index := first; index <= last; index++ {
		c := d.cellAt(index)
		if c.mode() == none {
			continue
		}
		for gap := previousAt + 1; gap < index && index-previousAt <= maxBridged+1; gap++ {
			s.at(gap + offset).extend(&previous)
		}
		s.at(index + offset).extend(&c)
		previous, previousAt = c, index
	}
	return s
}

// Use returns the Use for a Series with that shift.
func (d *Day) Use(shift time.Duration) UseSeries {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.use.clone()
	s.add(d.current.index, d.current.useOver(tickLength), dayIntervals)
	s.First += int64(shift.Round(Step) / Step)
	return s
}

func (d *Day) cellAt(index int64) (c cell) {
	if d.cells != nil && d.first <= index && index <= d.last {
		c = d.cells[index%dayIntervals]
	}
	if index == d.current.index {
		soFar := d.current
		soFar.addRound(d.round())
		current := soFar.cell()
		c = sum(&c, &current)
	}
	return c
}

// Inheritance is what a process passes to its successor in an upgrade.
type Inheritance struct {
	Series Series `json:"series"`
	// Absorbed has, for each process of the node, its last interval that Series includes.
	Absorbed map[string]int64 `json:"absorbed"`
}

// Bequeath returns the finished intervals. self names this process.
func (d *Day) Bequeath(self string) Inheritance {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := Inheritance{Absorbed: map[string]int64{self: d.current.index - 1}}
	maps.Copy(l.Absorbed, d.absorbed)
	if d.cells != nil {
		l.Series = newSeries(d.first, d.last, 1)
		for index := d.first; index <= d.last; index++ {
			*l.Series.at(index) = d.cells[index%dayIntervals]
		}
	}
	l.Series.Start, l.Series.Use = d.start, d.use.clone()
	return l
}

// Inherit adds the history of the process that this one replaces. It must precede any call of Absorb.
func (d *Day) Inherit(l Inheritance) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.storeAfter(0, l.Series)
	if !l.Series.Start.At.IsZero() {
		d.start = l.Series.Start
	}
	d.absorbed = map[string]int64{}
	for process, last := range l.Absorbed {
		if last > l.Series.end()-dayIntervals { // otherwise the map would grow with every upgrade
			d.absorbed[process] = last
		}
	}
}

// Own returns the latest intervals of this process alone. A replaced process may serve clients for hours, so the serving
// process keeps asking for them.
func (d *Day) Own() Series {
	d.mu.Lock()
	defer d.mu.Unlock()
	return Series{First: d.own.First, Steps: 1, Cells: append([]byte(nil), d.own.Cells...), Use: d.own.Use.clone()}
}

// Absorb adds the result of Own in an earlier process, without the intervals that it has already added.
func (d *Day) Absorb(process string, s Series) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.absorbed == nil {
		d.absorbed = map[string]int64{}
	}
	d.storeAfter(max(d.absorbed[process], d.resetAt-1), s)
	d.absorbed[process] = max(d.absorbed[process], s.end()-1)
}

func (d *Day) storeAfter(known int64, s Series) {
	if s.Steps != 1 || !s.isValid() {
		return
	}
	for index := max(s.First, known+1); index < s.end(); index++ {
		if c := s.at(index); c.mode() != none {
			d.store(index, c)
			d.use.add(index, s.useAt(index), dayIntervals)
		}
	}
}
