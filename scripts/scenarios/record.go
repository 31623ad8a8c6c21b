package main

import (
	"time"

	"sluice.internal/sluice.git/scripts/load"
)

// Record is everything that was measured in one run of a scenario; the checks
// use nothing else. Times are seconds since Started.
type Record struct {
	Scenario string    `json:"scenario"`
	Short    bool      `json:"short"`
	Limit    int       `json:"limit"`  // max_connections of each bucket
	Hold     float64   `json:"hold_s"` // transaction duration of the clients that saturate the pool
	Clients  int       `json:"clients"`
	Started  time.Time `json:"started"`
	Seconds  float64   `json:"seconds"`

	Witness string        `json:"witness"` // how sessions were counted
	Buckets []BucketCount `json:"buckets"`
	Missed  int           `json:"missed"` // polls of a server that were too late to see every event
	Deaths  []string      `json:"deaths"` // unexpected exits of nodes

	Phases []Phase      `json:"phases"`
	Marks  []Mark       `json:"marks"`
	Counts []Count      `json:"-"`
	Nodes  []NodeSample `json:"-"`
	Loads  []Load       `json:"loads"`
}

// BucketCount holds the counts measured at a bucket's server.
type BucketCount struct {
	Name     string `json:"name"`
	Peak     int    `json:"peak_connections"`
	Sessions int    `json:"peak_sessions"`
	Over     int    `json:"over"`     // number of periods over the limit
	Doubtful int    `json:"doubtful"` // overruns in one sample only: the client closed before the server accepted
}

// Phase is a named period of a run.
type Phase struct {
	Name string  `json:"name"`
	From float64 `json:"from"`
	To   float64 `json:"to"`
}

// Mark is an action taken during a run.
type Mark struct {
	At   float64 `json:"at"`
	Text string  `json:"text"`
}

// Count is how many sessions each server had at a moment.
type Count struct {
	At       float64
	Sessions []int
}

// NodeSample is one sample of a node's metrics. Per-bucket values are in bucket order.
type NodeSample struct {
	At                    float64
	Node                  int // node number, from 1
	Heap, RSS, Goroutines float64
	Clients, Pinned       float64
	Open, Idle            []float64
	Waiting, Slots        []float64
}

// Load holds the measurements of a group of clients.
type Load struct {
	Name   string      `json:"name"`
	Offset float64     `json:"offset"` // the group's start time within the run
	Result load.Result `json:"result"`
}

// Check is one pass condition with its measured value.
type Check struct {
	What string `json:"what"`
	Got  string `json:"got"`
	Want string `json:"want"`
	OK   bool   `json:"ok"`
}

// phase returns a phase by its name; an empty one if there is none.
func (r Record) phase(name string) Phase {
	for _, p := range r.Phases {
		if p.Name == name {
			return p
		}
	}
	return Phase{Name: name}
}

// load returns a group of clients by its name.
func (r Record) load(name string) Load {
	for _, l := range r.Loads {
		if l.Name == name {
			return l
		}
	}
	return Load{Name: name}
}
