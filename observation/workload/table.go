// Package workload identifies the statements that occupy a pool: who runs them, how
// often, and how long each holds a connection. Statements are normalized by removing
// their literals. In bounded memory, it tracks those that hold connections longest.
package workload

import (
	"hash/fnv"
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// Shape is a normalized statement: one without its literals. ID is its fingerprint.
type Shape struct {
	ID   uint64
	Text string
}

// Who identifies the caller of a statement.
type Who struct{ User, App string }

// Cost is the cost of one request.
type Cost struct {
	Served time.Duration // time at the server
	Waited time.Duration // time spent waiting for a connection
	Rows   uint64
	Failed bool
	Pinned bool // the request pinned the client to its connection
}

const (
	shards = 16
	// maxTexts limits the cached shapes per shard.
	maxTexts = 256
	// window is the length of a counting period. Results cover the current and the
	// previous period.
	window = 10 * time.Minute
	// maxCallers is the number of callers tracked per statement.
	maxCallers = 4
)

// Table holds a node's statement statistics. It is safe for concurrent use.
type Table struct {
	seed  maphash.Seed
	texts [shards]shapeCacheShard
	cells [shards]statsShard
}

// shapeCacheShard is one shard of the shape cache, keyed by the hash of a text, with or without its literals.
type shapeCacheShard struct {
	mu     sync.RWMutex
	byHash map[uint64]*Shape
	_      [64]byte // padding against false sharing
}

// NewTable returns a table that tracks about the given number of statements, which must
// be at least 1.
func NewTable(statements int) *Table {
	t := &Table{seed: maphash.MakeSeed()}
	for i := range t.cells {
		c := &t.cells[i]
		t.texts[i].byHash = map[uint64]*Shape{}
		c.capacity = max((statements+shards-1)/shards, 1)
		c.began = time.Now()
		c.currentCells, c.previousCells = map[cellKey]*cell{}, map[cellKey]*cell{}
	}
	return t
}

// Shape returns the normalized form of UTF-16LE SQL text. It first searches the cache for the exact
// text, and then for a text that differs only in its literals. Only if both lookups miss does it
// normalize the text and cache the result.
func (t *Table) Shape(text []byte) *Shape {
	text = text[:min(len(text), statement.ShapeReads)]
	h := maphash.Bytes(t.seed, text)
	if s := t.cachedShape(h); s != nil {
		return s
	}
	without, ok := roughHash(text)
	if ok {
		if s := t.cachedShape(without); s != nil {
			if rand.N(16) == 0 { // occasionally cache the exact text too, in case it repeats
				t.cacheShape(h, s)
			}
			return s
		}
	}
	s := new(Shape)
	s.Text, s.ID = statement.Shape(text)
	t.cacheShape(h, s)
	if ok {
		t.cacheShape(without, s)
	}
	return s
}

func (t *Table) cachedShape(h uint64) *Shape {
	in := &t.texts[h%shards]
	in.mu.RLock()
	defer in.mu.RUnlock()
	return in.byHash[h]
}

func (t *Table) cacheShape(h uint64, s *Shape) {
	in := &t.texts[h%shards]
	in.mu.Lock()
	defer in.mu.Unlock()
	if len(in.byHash) >= maxTexts {
		clear(in.byHash) // texts in active use are cached again right away
	}
	in.byHash[h] = s
}

// Named returns a shape for requests that have a name but no SQL text.
func Named(name string) *Shape {
	h := fnv.New64a()
	_, _ = h.Write([]byte(name))
	return &Shape{ID: h.Sum64(), Text: name}
}

// cellKey identifies a statement in a bucket.
type cellKey struct {
	bucket string
	id     uint64
}

// statsShard is one shard of the statistics. As in internal/stats/tenantstats, it uses the
// Space-Saving algorithm, weighted by the time that a statement holds a connection.
// When it is full, a new statement replaces the lightest one and inherits its weight.
// So any statement with more than 1/capacity of the total weight is present.
type statsShard struct {
	mu                          sync.Mutex
	capacity                    int
	began                       time.Time // start of the current window
	currentCells, previousCells map[cellKey]*cell
	// cells holds the values of currentCells. weights[i] is the weight of cells[i], including any
	// weight inherited from an evicted statement. A separate slice makes the search for the lightest
	// cell fast. A node with many buckets needs that search on most calls.
	cells   []*cell
	weights []time.Duration
}

type cell struct {
	text  string
	key   cellKey
	index int // position in statsShard.cells and statsShard.weights
	sum   Sum
	who   [maxCallers]caller
}

type caller struct {
	Who
	calls uint64
}

// Sum is the total cost of a statement's requests.
type Sum struct {
	Calls, Rows, Errors, Pins uint64
	Served, Waited            time.Duration
	Longest                   time.Duration // the largest Served of a single request
	// Kept is how long clients held the connection idle after the request.
	Kept time.Duration
}

// Ran adds the cost of one request to the sum.
func (s *Sum) Ran(c Cost) {
	s.Add(Sum{Calls: 1, Rows: c.Rows, Served: c.Served, Waited: c.Waited, Longest: c.Served})
	if c.Failed {
		s.Errors++
	}
	if c.Pinned {
		s.Pins++
	}
}

// Add adds the requests of another sum.
func (s *Sum) Add(o Sum) {
	s.Calls += o.Calls
	s.Rows += o.Rows
	s.Errors += o.Errors
	s.Pins += o.Pins
	s.Served += o.Served
	s.Waited += o.Waited
	s.Kept += o.Kept
	s.Longest = max(s.Longest, o.Longest)
}

// Add records the cost of a client's requests for one statement.
func (t *Table) Add(now time.Time, bucket string, s *Shape, by Who, sum Sum) {
	in := &t.cells[s.ID%shards]
	in.mu.Lock()
	defer in.mu.Unlock()
	in.rotate(now)
	x := in.cellFor(cellKey{bucket, s.ID}, s.Text)
	// Each call adds 1 µs, so frequent statements gain weight even if they are fast.
	in.weights[x.index] += sum.Served + sum.Kept + time.Duration(sum.Calls)*time.Microsecond
	x.sum.Add(sum)
	if sum.Calls > 0 {
		x.countCaller(by, sum.Calls)
	}
}

// cellFor returns the cell for p, evicting the lightest one if necessary. mu must be held.
func (c *statsShard) cellFor(p cellKey, text string) *cell {
	if x := c.currentCells[p]; x != nil {
		return x
	}
	i := len(c.cells)
	if i < c.capacity {
		c.cells, c.weights = append(c.cells, new(cell)), append(c.weights, 0)
	} else {
		i = slices.Index(c.weights, slices.Min(c.weights))
		delete(c.currentCells, c.cells[i].key)
	}
	x := c.cells[i]
	*x = cell{text: text, key: p, index: i}
	c.currentCells[p] = x
	return x
}

// rotate starts a new window if one is due.
func (c *statsShard) rotate(now time.Time) {
	age := now.Sub(c.began)
	if age < window {
		return
	}
	c.previousCells, c.currentCells = c.currentCells, map[cellKey]*cell{}
	c.cells, c.weights = nil, nil
	c.began = now
	if age >= 2*window {
		c.previousCells = map[cellKey]*cell{}
	}
}

// countCaller tracks the most frequent callers. A new caller replaces the least frequent
// one and inherits its count.
func (x *cell) countCaller(who Who, calls uint64) {
	rarest := 0
	for i := range x.who {
		c := &x.who[i]
		if c.calls > 0 && c.Who == who {
			c.calls += calls
			return
		}
		if c.calls < x.who[rarest].calls {
			rarest = i
		}
	}
	x.who[rarest].Who = who
	x.who[rarest].calls += calls
}
