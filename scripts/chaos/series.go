package main

import (
	"sync"
	"time"
)

// Sample holds the counts at one moment.
type Sample struct {
	At       time.Time
	Sessions []int // sessions logged in at each server
	Held     []int // connections in use by clients, per bucket
	ByNode   []int // connections in use by clients, per node, starting at node-1
	Strange  bool  // a node's ledger state differs from the initial one
}

// series collects samples. Its methods may be called from any goroutine.
type series struct {
	mu   sync.Mutex
	list []Sample
}

func (s *series) add(x Sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, x)
}

// all returns the samples; they are not changed afterwards.
func (s *series) all() []Sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list[:len(s.list):len(s.list)]
}

// requiredPercent is the share of a limit that must be reachable, in percent.
const requiredPercent = 95

// requiredUsage returns the required share of a limit, rounded up.
func requiredUsage(limit int) int { return (limit*requiredPercent + 99) / 100 }

// full reports whether clients use the required share of every bucket's limit.
func (x Sample) full(limit int) bool {
	for _, n := range x.Held {
		if n < requiredUsage(limit) {
			return false
		}
	}
	return len(x.Held) > 0
}

// timeUntilFull finds the first sample in [from, until] in which every bucket is full. It returns
// that sample's offset from the start of the range, or false if there is no such sample.
func timeUntilFull(list []Sample, limit int, from, until time.Time) (time.Duration, bool) {
	for _, x := range list {
		if x.At.Before(from) {
			continue
		}
		if x.At.After(until) {
			break
		}
		if x.full(limit) {
			return x.At.Sub(from), true
		}
	}
	return 0, false
}

// inUseAt returns how many connections each node's clients were using at time t. It reads the last
// sample taken at or before t. If all samples are later, it reads the first.
func inUseAt(list []Sample, t time.Time) []int {
	var held []int
	for _, x := range list {
		if x.At.After(t) && held != nil {
			break
		}
		held = x.ByNode
	}
	return held
}

// meanUsage returns the mean usage within a span, as a fraction of all limits.
func meanUsage(list []Sample, limit int, s span) float64 {
	sum, count := 0.0, 0
	for _, x := range list {
		if !s.contains(x.At) || len(x.Held) == 0 {
			continue
		}
		held := 0
		for _, n := range x.Held {
			held += min(n, limit)
		}
		sum += float64(held) / float64(limit*len(x.Held))
		count++
	}
	if count == 0 {
		return 0
	}
	return sum / float64(count)
}
