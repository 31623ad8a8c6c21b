package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"sluice.internal/sluice.git/scripts/internal/loop"
	"sluice.internal/sluice.git/scripts/rig"
)

// A slotUse is what a server connection, or the slot for one, is used for at some time.
type slotUse int

const (
	runningRequest slotUse = iota
	awaitingClient
	heldIdle
	runningOwnQuery
	reservedForLookups
	beingReplaced
	idleInPool
	slotUses // their number
)

func (u slotUse) String() string {
	return [...]string{
		"Running a client's request", "Waiting for its client", "Held by a timer or for a check", "Running Sluice's own query",
		"Reserved for lookups and inspection", "Being replaced", "Idle in the pool, or not open",
	}[u]
}

// connectionTime is the average number of the fleet's slots in each use.
type connectionTime [slotUses]struct{ always, whileRequestWaits float64 }

func (t connectionTime) figures() (all []figure) {
	for use, n := range t {
		all = append(all, figure{slotUse(use).String(), fmt.Sprintf("%.1f (%.1f)", n.always, n.whileRequestWaits)})
	}
	return all
}

// poolUse is the average of the fleet's samples.
type poolUse struct {
	connectionTime connectionTime
	meanOpen       float64 // open server connections
	waits          waitCounts
}

// addNode adds the average of one node's samples.
func (u *poolUse) addNode(samples []poolSample, log *requestLog) {
	weight := 1 / float64(len(samples))
	if u.waits == nil {
		u.waits = waitCounts{}
	}
	for _, s := range samples {
		u.connectionTime.add(s, log, weight)
		u.meanOpen += weight * float64(s.open())
		for _, row := range s.queue {
			u.waits[row.WaitType] += weight
		}
	}
}

// A poolSample is a node's answer to SHOW BUCKETS, SHOW BACKENDS and SHOW QUEUE.
type poolSample struct {
	at       time.Time
	buckets  []bucketRow
	backends []backendRow
	queue    []queueRow
}

// open returns the node's server connections, including those that are being opened or closed.
func (s poolSample) open() (n int) {
	for _, b := range s.buckets {
		n += b.Open
	}
	return n
}

type bucketRow struct {
	Held, Idle, Cleaning, Open, Waiting int
	InUse                               int `json:"in_use"`
}

type queueRow struct {
	WaitType string `json:"wait_type"`
}

type backendRow struct {
	State, Phase, Pins, User string
	SPID                     int
	UnreadMS                 int `json:"unread_ms"`
}

// meanSamplePause is the average time between two samples of a node. The pauses are random, so that they do not
// follow the nodes' timers.
const meanSamplePause = 200 * time.Millisecond

// sampleConnections measures the use of the pool during a load that begins at start.
func (r *legacyRun) sampleConnections(ctx context.Context, start time.Time) error {
	if r.guide == nil || r.hasFaults() {
		return nil
	}
	samples := make([][]poolSample, len(r.fleet.nodes))
	err := loop.All(r.fleet.nodes, func(i int, n *node) error {
		rig.Sleep(ctx, r.measured().from-time.Since(start))
		for {
			s, err := n.samplePool(ctx)
			if err != nil {
				return err
			}
			samples[i] = append(samples[i], s)
			if !rig.Sleep(ctx, rand.N(2*meanSamplePause)) || time.Since(start) >= r.measured().to {
				return nil
			}
		}
	})
	deploying := r.deploymentTest()
	for _, ofNode := range samples {
		r.addNode(ofNode, r.engine.requests)
		r.duringDeployments.addNode(slices.DeleteFunc(ofNode, func(s poolSample) bool { return !deploying(s.at.Sub(start)) }), r.engine.requests)
	}
	return err
}

func (n *node) samplePool(ctx context.Context) (s poolSample, err error) {
	sent := time.Now()
	err = rig.ConsoleTables(ctx, n.Addr(n.Ports.Health), adminToken, "SHOW BUCKETS; SHOW BACKENDS; SHOW QUEUE", &s.buckets, &s.backends, &s.queue)
	s.at = sent.Add(time.Since(sent) / 2)
	return s, err
}

// add counts the slots of a sample, each with the given weight.
func (t *connectionTime) add(s poolSample, log *requestLog, weight float64) {
	var slots [slotUses]int
	waiting := 0
	for _, b := range s.buckets {
		waiting += b.Waiting
		slots[runningOwnQuery] += b.Cleaning
		slots[beingReplaced] += max(0, b.Open-b.InUse-b.Idle-b.Cleaning)
		slots[idleInPool] += max(0, b.Held-b.Open)
	}
	for _, b := range s.backends {
		if b.State == "in use" || b.State == "idle" { // the bucket's row has counted the others
			slots[b.useAt(s.at, log)]++
		}
	}
	for use, n := range slots {
		t[use].always += weight * float64(n)
		if waiting > 0 {
			t[use].whileRequestWaits += weight * float64(n)
		}
	}
}

// useAt combines a node's view of a connection with the server's. Only the node knows whether a client has the
// connection, and only the server whose request it runs.
func (b backendRow) useAt(t time.Time, log *requestLog) slotUse {
	last, nearest := log.around(b.SPID, t)
	switch {
	case b.User == catalogUser, b.State != "idle" && b.User == "":
		return reservedForLookups
	case b.State == "idle":
		return idleInPool
	case b.UnreadMS > 0:
		return awaitingClient
	case b.Phase == "busy" && nearest.fromProgram:
		return runningRequest
	case b.Phase == "busy", !nearest.fromProgram && nearest.distance(t) <= log.linkDelay:
		return runningOwnQuery
	case b.Pins != "", last.leftLocks:
		return awaitingClient
	default:
		return heldIdle
	}
}
