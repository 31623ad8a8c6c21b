package main

import (
	"slices"
	"sync"
)

// cuts tracks the network paths on which packets are dropped. Overlapping faults may cut the same
// path, which is restored when the last of them ends.
type cuts struct {
	change func(verb string, paths []string) error // updates the packet filter; verb is add or delete

	mu           sync.Mutex
	faultsByPath map[string]int // number of faults that cut each path
}

// add cuts the paths, which must be distinct, and returns a function that restores them.
func (c *cuts) add(paths []string) (restore func() error, err error) {
	return func() error { return c.count(paths, -1) }, c.count(paths, 1)
}

func (c *cuts) count(paths []string, by int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	verb, edge := "add", 1 // edge is the count at which a path changes state
	if by < 0 {
		verb, edge = "delete", 0
	}
	var fresh []string
	for _, path := range paths {
		if c.faultsByPath[path] += by; c.faultsByPath[path] == edge {
			fresh = append(fresh, path)
		}
	}
	if len(fresh) == 0 {
		return nil
	}
	slices.Sort(fresh)
	return c.change(verb, fresh)
}
