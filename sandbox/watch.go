package sandbox

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/tds"
)

// watchTick is how often the server checks for long requests. After one to two ticks, a request's
// connection is watched for an attention. Most requests finish earlier and cost only two atomic
// writes. A goroutine or timer per request would double the cost of a short request.
const watchTick = 2 * time.Millisecond

// idleTicks is the number of ticks without a request after which the watchdog sleeps. It is small because
// one process may run a hundred servers that are each rarely used.
const idleTicks = 3

// States of a watch, stored in the low bits of watch.word. The other bits count requests.
const (
	watchOff   = 0
	watchArmed = 1 // a request is running
	watchFired = 2 // a packet is being read, or is waiting to be collected
	watchMask  = 3
	watchNext  = 4
)

// watch reads one packet while a request runs, so that an attention or the end of
// the connection is seen at once. The session receives the result from collect
// when it needs the next packet.
type watch struct {
	word     atomic.Uint64
	seen     uint64      // the value of watch.word at the previous tick; only the watchdog uses it
	listed   atomic.Bool // the watchdog polls this watch
	result   chan watchResult
	read     func() (tds.Header, []byte, error)
	onResult func(watchResult)
	watchdog *watchdog
}

type watchResult struct {
	header  tds.Header
	payload []byte
	err     error
}

// newWatch returns a watch that reads from r. When a read finishes, the reading goroutine first
// calls the notice function. Only then does watch.collect return the result.
func newWatch(r *packetReader, dog *watchdog, notice func(watchResult)) *watch {
	return &watch{result: make(chan watchResult, 1), read: r.read, onResult: notice, watchdog: dog}
}

// arm starts the watch for a request that is about to run. The session must not
// read until it calls disarm.
func (w *watch) arm() {
	if v := w.word.Load(); v&watchMask == watchOff {
		w.word.Store(v + watchNext + watchArmed)
		w.watchdog.add(w)
		w.watchdog.wake()
	}
}

// disarm ends the watch after the request, unless it is reading already.
func (w *watch) disarm() {
	if v := w.word.Load(); v&watchMask == watchArmed {
		w.word.CompareAndSwap(v, v-watchArmed)
	}
}

// collect waits for the packet that the watch is reading; ok is false if it started no read.
func (w *watch) collect() (p watchResult, ok bool) {
	v := w.word.Load()
	if v&watchMask != watchFired {
		return p, false
	}
	p = <-w.result
	w.word.Store(v - watchFired)
	return p, true
}

// poll is called on each tick. If one request has been running since the previous tick, poll starts
// a goroutine that reads the next packet. It reports whether the connection has run any request
// since that tick.
func (w *watch) poll() (active bool) {
	v := w.word.Load()
	active = v != w.seen
	if v&watchMask == watchArmed {
		active = true
		if v == w.seen && w.word.CompareAndSwap(v, v-watchArmed+watchFired) {
			go w.run()
		}
	}
	w.seen = v
	return active
}

func (w *watch) run() {
	var p watchResult
	p.header, p.payload, p.err = w.read()
	w.onResult(p)
	w.result <- p
}

// watchdog polls the watches of recent requests on every tick, for as long as there are requests.
type watchdog struct {
	awake atomic.Bool
	start func(func())    // runs a function on a goroutine that the server waits for
	done  <-chan struct{} // closed to stop the watchdog

	mu      sync.Mutex
	watches []*watch
}

// add makes the watchdog poll w until a tick finds it inactive.
func (d *watchdog) add(w *watch) {
	if !w.listed.Load() && w.listed.CompareAndSwap(false, true) {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.watches = append(d.watches, w)
	}
}

// wake starts the watchdog if it sleeps.
func (d *watchdog) wake() {
	if !d.awake.Load() && d.awake.CompareAndSwap(false, true) {
		d.start(d.run)
	}
}

func (d *watchdog) run() {
	tick := time.NewTicker(watchTick)
	defer tick.Stop()
	for idle := 0; ; {
		select {
		case <-d.done:
			return
		case <-tick.C:
		}
		if idle++; d.poll() {
			idle = 0
		}
		if idle < idleTicks {
			continue
		}
		d.awake.Store(false)
		// Poll once more: a request that began since the last poll did not wake the watchdog.
		if !d.poll() || !d.awake.CompareAndSwap(false, true) {
			return
		}
		idle = 0
	}
}

func (d *watchdog) poll() (active bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.watches = slices.DeleteFunc(d.watches, func(w *watch) bool {
		if w.poll() {
			return false
		}
		w.listed.Store(false)
		// A request that began since the poll may have found the watch still listed.
		return w.word.Load() == w.seen || !w.listed.CompareAndSwap(false, true)
	})
	return len(d.watches) > 0
}
