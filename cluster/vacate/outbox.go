package vacate

import (
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"log/slog"
	"slices"
	"sync"
	"time"

	"sluice.internal/sluice.git/cluster/fleet"
	"sluice.internal/sluice.git/internal/sleep"
	"sluice.internal/sluice.git/limits"
)

const (
	// lanesPerProcess limits the concurrent calls to one process. Buckets are spread over the lanes,
	// so that a server that is slow to close connections does not delay most others.
	lanesPerProcess = 8
	maxBatch        = 128      // items in one call
	maxQueued       = 16 << 10 // items in one lane
	callTimeout     = CloseTimeout + time.Second
	// The pause after a failed call doubles from firstBackoff to maxBackoff.
	firstBackoff = 50 * time.Millisecond
	maxBackoff   = time.Second
	// retryTime is how long an item is retried after its last change.
	retryTime = time.Minute
)

var (
	errUnfinished = errors.New("the request was not carried out")
	errQueueFull  = errors.New("too many undelivered requests")
)

// outbox delivers items to other processes. A lane has one call in flight, so the states of an item
// arrive in order. An unreachable process delays no other.
type outbox struct {
	network Network
	log     *slog.Logger
	tasks   *tasks
	mu      sync.Mutex
	lanes   map[laneKey]lane // each has a goroutine, which removes it when it is empty
}

type laneKey struct {
	to      limits.Process
	sibling bool
	index   uint32
}

// lane holds the undelivered items by id.
type lane map[uint64]*delivery

type delivery struct {
	item    item
	changed time.Time
	result  chan error // gets the first result
}

// receipt lets the sender of an item wait for one recipient.
type receipt struct {
	to     fleet.Recipient
	result <-chan error
}

func (r receipt) await(ctx context.Context) error {
	select {
	case err := <-r.result:
		return err
	case <-ctx.Done():
	}
	select { // the time may have been spent on another recipient
	case err := <-r.result:
		return err
	default:
		return ctx.Err()
	}
}

func (d *delivery) report(err error) {
	select {
	case d.result <- err:
	default:
	}
}

// send queues an item, or updates its state. It returns a receipt for each recipient that is alive.
func (o *outbox) send(it item, recipients []fleet.Recipient) (sent []receipt) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, to := range recipients {
		key := laneKey{to.Process, to.Sibling, crc32.ChecksumIEEE([]byte(it.Bucket)) % lanesPerProcess}
		l := o.lanes[key]
		if l == nil {
			l = lane{}
			o.lanes[key] = l
			o.tasks.start(func() { o.run(key) })
		}
		d := l[it.ID]
		if d == nil {
			if d = (&delivery{result: make(chan error, 1)}); len(l) < maxQueued {
				l[it.ID] = d
			} else {
				d.report(errQueueFull)
			}
		}
		d.item, d.changed = it, time.Now()
		if !to.Failed {
			sent = append(sent, receipt{to, d.result})
		}
	}
	return sent
}

// run delivers the items of a lane until it is empty.
func (o *outbox) run(key laneKey) {
	backoff := firstBackoff
	for batch := o.next(key); len(batch) > 0; batch = o.next(key) {
		result, err := o.call(key, batch)
		if o.record(key, batch, result, err) {
			backoff = firstBackoff
			continue
		}
		if !sleep.For(o.tasks.ctx, backoff) {
			return
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

// next returns the items for the next call, or removes the lane if there are none.
func (o *outbox) next(key laneKey) (batch []item) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, d := range o.lanes[key] {
		if batch = append(batch, d.item); len(batch) == maxBatch {
			break
		}
	}
	if len(batch) == 0 {
		delete(o.lanes, key)
	}
	return batch
}

func (o *outbox) call(key laneKey, batch []item) (result reply, err error) {
	payload, err := json.Marshal(message{Items: batch, Sibling: key.sibling})
	if err != nil {
		return result, err
	}
	ctx, cancel := context.WithTimeout(o.tasks.ctx, callTimeout)
	defer cancel()
	if payload, err = o.network.Call(ctx, key.to, Topic, payload); err != nil {
		return result, err
	}
	err = json.Unmarshal(payload, &result)
	return result, err
}

// record records the outcome of a call. It returns false if the call must be retried.
func (o *outbox) record(key laneKey, batch []item, result reply, err error) bool {
	if err != nil && !errors.Is(err, fleet.ErrOlderVersion) {
		if n := o.abandon(key); n > 0 {
			o.log.Warn("failed to ask peers to close their connections to a database", "peer", key.to.Name(), "requests", n, "err", err)
		}
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, it := range batch {
		d := o.lanes[key][it.ID]
		if slices.Contains(result.Unfinished, it.ID) {
			d.report(errUnfinished)
		} else {
			d.report(err)
		}
		if d.item.State == it.State { // otherwise the request has ended during the call
			delete(o.lanes[key], it.ID)
		}
	}
	return true
}

// abandon drops the items for a process that has left the fleet, and those that have failed for
// retryTime. It returns the number of the latter.
func (o *outbox) abandon(key laneKey) (expired int) {
	left := !slices.ContainsFunc(o.network.Recipients(), func(r fleet.Recipient) bool { return r.Process == key.to })
	o.mu.Lock()
	defer o.mu.Unlock()
	for id, d := range o.lanes[key] {
		if left {
			d.report(nil)
			delete(o.lanes[key], id)
		} else if time.Since(d.changed) > retryTime {
			delete(o.lanes[key], id)
			expired++
		}
	}
	return expired
}
