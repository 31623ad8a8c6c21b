// Package codeevents tells the other processes of a fleet in which databases clients have changed
// stored code. Each process gets the changes at its own pace, so an unreachable one delays no other.
package codeevents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/analysis/storedcode"
	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
)

// Topic is the topic of the calls between nodes that report changes of stored code. A message only
// makes its receiver check its cache, and has no reply.
const Topic = "code.v1"

// Any stands for all buckets, or all databases of a bucket.
const Any = storedcode.AnyDatabase

const (
	sendTimeout = 3 * time.Second
	// sendInterval is the pause after a message, during which further changes are collected.
	sendInterval = 2 * time.Millisecond
	// firstBackoff is the pause after a failure, which doubles with each further one.
	firstBackoff = 100 * time.Millisecond
	// deliveryWait is the longest that AwaitDelivery blocks. Once a message has been unanswered for
	// this long, later calls do not wait for it either.
	deliveryWait = 100 * time.Millisecond
	// maxBackoff is the longest pause after a failure.
	maxBackoff = 2 * time.Second
	// warnAfterFailures is the number of consecutive failures after which a warning is logged.
	warnAfterFailures = 5
	// maxCatchUpAge is the maximum age of the changes that are sent to a newly seen process.
	maxCatchUpAge = 30 * time.Second
	// receiverTTL is how long a process's position in the journal is kept after the process was last seen.
	receiverTTL = time.Hour
	// maxName is an upper bound on the length of a database name, in bytes.
	maxName = 512
)

// Network is the part of a fleet.Fleet that a Relay needs.
type Network interface {
	// Peers returns the processes of other nodes, and this node's other processes.
	Peers() (others, siblings []limits.Process)
	Notify(ctx context.Context, to limits.Process, topic string, payload []byte) error
}

// Relay sends and receives the changes of one process.
type Relay struct {
	network  Network
	onChange func(bucket string, change storedcode.Change)
	log      *slog.Logger
	wake     chan struct{}

	mu                   sync.Mutex
	forPeers, forSibling journal
	receivers            map[limits.Process]*receiver
	sendFinished         chan struct{} // closed and replaced whenever a message completes or fails
}

// receiver is another process. Relay.mu guards it.
type receiver struct {
	position uint64 // number of the last journal entry that the receiver has received
	seen     time.Time
	busy     bool      // a message is in flight, or the pause after it has not ended
	failures int       // consecutive failed messages
	sentAt   time.Time // when the message in flight was sent; zero if there is none
	lagging  bool      // the receiver has not accepted the last message
}

// New returns a Relay that calls changed for each change of another process.
func New(network Network, changed func(bucket string, change storedcode.Change), log *slog.Logger) *Relay {
	return &Relay{network: network, onChange: changed, log: log, wake: make(chan struct{}, 1), receivers: map[limits.Process]*receiver{}, sendFinished: make(chan struct{})}
}

// Announce records a change for all other processes. It does not block.
func (r *Relay) Announce(bucket string, change storedcode.Change) {
	r.record(bucketChange{bucket, change}, &r.forPeers, &r.forSibling)
}

// AwaitDelivery waits up to deliveryWait for the other nodes to receive all changes announced so far.
// It skips a node if the last message to that node failed, or has already been in flight for
// deliveryWait.
func (r *Relay) AwaitDelivery() {
	others, _ := r.network.Peers()
	if len(others) == 0 {
		return
	}
	timeout := time.NewTimer(deliveryWait)
	defer timeout.Stop()
	r.mu.Lock()
	last := r.forPeers.last
	awaited := func(p limits.Process) bool {
		to := r.receivers[p]
		return to == nil || to.position < last && !to.lagging && (to.sentAt.IsZero() || time.Since(to.sentAt) < deliveryWait)
	}
	for slices.ContainsFunc(others, awaited) {
		concluded := r.sendFinished
		r.mu.Unlock()
		select {
		case <-concluded:
		case <-timeout.C:
			return
		}
		r.mu.Lock()
	}
	r.mu.Unlock()
}

func (r *Relay) record(p bucketChange, journals ...*journal) {
	p.Database = strings.ToLower(p.Database)
	if len(p.bucket) > maxName {
		p.bucket = Any
	}
	if len(p.Database) > maxName {
		p.Database = Any
	}
	if len(p.Object.Schema) > maxName || len(p.Object.Name) > maxName {
		p.Change = storedcode.Change{Database: p.Database}
	}
	r.mu.Lock()
	for _, j := range journals {
		j.add(p, time.Now())
	}
	r.mu.Unlock()
	sleep.Wake(r.wake)
}

// Receive is the fleet.Handler of Topic.
func (r *Relay) Receive(_ context.Context, _ string, payload []byte) ([]byte, error) {
	var m message
	if err := json.Unmarshal(payload, &m); err != nil {
		return nil, fmt.Errorf("invalid list of changed databases: %w", err)
	}
	onward := &r.forSibling
	if m.Sibling {
		onward = &r.forPeers
	}
	for _, p := range m.changes() {
		r.onChange(p.bucket, p.Change)
		r.record(p, onward)
	}
	return nil, nil
}

// Run sends changes until ctx ends.
func (r *Relay) Run(ctx context.Context) {
	var sending sync.WaitGroup
	defer sending.Wait()
	newPeers := time.NewTicker(time.Second)
	defer newPeers.Stop()
	for {
		others, siblings := r.network.Peers()
		r.mu.Lock()
		for _, p := range others {
			r.startSend(ctx, &sending, p, false)
		}
		for _, p := range siblings {
			r.startSend(ctx, &sending, p, true)
		}
		maps.DeleteFunc(r.receivers, func(_ limits.Process, to *receiver) bool { return time.Since(to.seen) > receiverTTL })
		r.mu.Unlock()
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-newPeers.C:
		}
	}
}

// startSend starts sending the next message to a process, if one is due. mu must be held.
func (r *Relay) startSend(ctx context.Context, sending *sync.WaitGroup, p limits.Process, sibling bool) {
	j, to, now := &r.forPeers, r.receivers[p], time.Now()
	if sibling {
		j = &r.forSibling
	}
	if to == nil {
		to = &receiver{position: j.positionAt(now.Add(-maxCatchUpAge))}
		r.receivers[p] = to
	}
	to.seen = now
	if to.busy || to.position == j.last {
		return
	}
	m, next := j.nextMessage(to.position)
	m.Sibling = sibling
	to.busy = true
	to.sentAt = now
	sending.Go(func() {
		err := r.send(ctx, p, m)
		if ctx.Err() != nil {
			return
		}
		pause, failures := r.recordResult(to, next, err)
		if failures == warnAfterFailures {
			r.log.Warn("failed to tell a node about changed stored code; retrying", "peer", p.Name(), "err", err)
		}
		sleep.For(ctx, pause)
		r.mu.Lock()
		to.busy = false
		r.mu.Unlock()
		sleep.Wake(r.wake)
	})
}

func (r *Relay) send(ctx context.Context, to limits.Process, m message) error {
	payload, err := json.Marshal(m)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return r.network.Notify(ctx, to, Topic, payload)
}

// recordResult records the result of a message, and returns the pause before the next one.
func (r *Relay) recordResult(to *receiver, next uint64, err error) (pause time.Duration, failures int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.sendFinished)
	r.sendFinished = make(chan struct{})
	to.sentAt = time.Time{}
	to.lagging = err != nil
	switch {
	case err == nil:
		to.position, to.failures = next, 0
		return sendInterval, 0
	case errors.Is(err, fleet.ErrOlderVersion): // the receiver is still starting, and has cached no code yet
		to.position, to.failures = next, 0
		return maxBackoff, 0
	default:
		to.failures++
	}
	const doublings = 10
	return min(firstBackoff<<min(to.failures-1, doublings), maxBackoff), to.failures
}
