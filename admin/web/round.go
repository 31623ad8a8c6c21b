package web

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/admin/status"
)

// answerTTL is how long a node's answer is kept. It is longer than a round.
const answerTTL = 30 * time.Second

// round is one query to all nodes. Until a process has answered it, that process's previous answer stands in.
type round struct {
	start time.Time
	own   answerCache
	cache *answerCache
	done  chan struct{} // closed when all nodes have answered or timed out
}

// startRound collects answers in the background, and copies them to cache. It ends with the sequence, which ctx ends.
func startRound(ctx context.Context, answers iter.Seq[status.NodeAnswer], cache *answerCache) *round {
	r := &round{start: time.Now(), cache: cache, done: make(chan struct{})}
	cache.dropBefore(r.start.Add(-answerTTL))
	go func() {
		defer close(r.done)
		for a := range answers {
			if ctx.Err() != nil {
				return // the viewer has disconnected; do not record that as a node failure
			}
			r.own.put(a, r.start)
			cache.put(a, r.start)
		}
		cache.dropBefore(r.start) // forget processes that have left the fleet
	}()
	return r
}

// noRound returns a finished round without answers.
func noRound() *round {
	r := &round{cache: new(answerCache), done: make(chan struct{})}
	close(r.done)
	return r
}

// await reports whether the round ends within d.
func (r *round) await(d time.Duration) bool {
	select {
	case <-r.done:
		return true
	case <-time.After(d):
		return false
	}
}

// answers returns one answer for each process, by name. It prefers the round's own, because another round of the same
// user may have asked about other buckets.
func (r *round) answers() []status.NodeAnswer {
	byProcess := map[[2]string]datedAnswer{}
	r.cache.copyTo(byProcess)
	r.own.copyTo(byProcess)
	all := []status.NodeAnswer{}
	for _, a := range byProcess {
		all = append(all, a.NodeAnswer)
	}
	slices.SortFunc(all, func(x, y status.NodeAnswer) int {
		return cmp.Or(cmp.Compare(x.Node, y.Node), cmp.Compare(x.Process, y.Process))
	})
	return all
}

// answerCache holds the latest answer of each process in the fleet. While a node is unresponsive, rounds overlap. So
// each answer is dated, and an earlier round cannot overwrite a later one. The zero value is empty.
type answerCache struct {
	mu        sync.Mutex
	byProcess map[[2]string]datedAnswer // by node and process
}

type datedAnswer struct {
	status.NodeAnswer
	requestedAt time.Time
}

func (c *answerCache) put(a status.NodeAnswer, asked time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byProcess == nil {
		c.byProcess = map[[2]string]datedAnswer{}
	}
	if key := [2]string{a.Node, a.Process}; !asked.Before(c.byProcess[key].requestedAt) {
		c.byProcess[key] = datedAnswer{a, asked}
	}
}

func (c *answerCache) dropBefore(t time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.byProcess, func(_ [2]string, a datedAnswer) bool { return a.requestedAt.Before(t) })
}

func (c *answerCache) copyTo(to map[[2]string]datedAnswer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.Copy(to, c.byProcess)
}
