package winservice

import (
	"context"
	"fmt"
	"time"
)

// Node is the service's handle on a running node.
type Node struct {
	// Reload asks for a reload, without waiting for it.
	Reload func()
	// Stopping receives a value if the node shuts down by itself, as for DRAIN.
	Stopping <-chan struct{}
	// DrainTime returns the sum of shutdown_delay, shutdown_patience and shutdown_timeout.
	DrainTime func() time.Duration
}

// request is a command from the service manager.
type request int

const (
	stopRequest request = iota
	reloadRequest
)

type phase int

const (
	starting phase = iota
	running
	stopping
)

// progress is the status that the service reports to the service manager.
type progress struct {
	phase      phase
	checkpoint uint32        // it increases while the service starts or stops
	waitHint   time.Duration // how much longer the start or stop may take
}

const (
	checkpointInterval = time.Second
	startHint          = 30 * time.Second
	// closeTime is the time allowed after the drain, for closing backends and releasing slots.
	closeTime = 30 * time.Second
)

// supervise runs serve, acts on the service manager's stop and reload requests, and reports the
// service's progress. serve must call its callback once the node accepts clients, and must drain when
// its context ends. If the drain takes too long, supervise returns without waiting for serve.
//
// stopped is true if a shutdown was requested. Windows must then not restart the service, even if err
// is not nil.
func supervise(serve func(ctx context.Context, serving func(Node)) error, requests <-chan request, report func(progress)) (stopped bool, err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	started, ended := make(chan Node), make(chan error, 1)
	go func() { ended <- serve(ctx, func(n Node) { started <- n }) }()
	tick := time.NewTicker(checkpointInterval)
	defer tick.Stop()

	node := Node{Reload: func() {}, DrainTime: func() time.Duration { return 0 }}
	now := progress{starting, 1, startHint}
	var stopSince time.Time
	advance := func() {
		if now.checkpoint++; now.phase == stopping {
			now.waitHint = node.DrainTime() + closeTime - time.Since(stopSince)
		}
	}
	stop := func() {
		if now.phase != stopping {
			now, stopSince = progress{phase: stopping}, time.Now()
			advance()
			report(now)
			cancel()
		}
	}
	report(now)
	for {
		select {
		case node = <-started:
			if now.phase == starting {
				now = progress{phase: running}
				report(now)
			}
		case r := <-requests:
			if r == stopRequest {
				stop()
			} else if now.phase == running {
				node.Reload()
			}
		case <-node.Stopping:
			node.Stopping = nil
			stop()
		case <-tick.C:
			if now.phase == running {
				continue
			}
			advance()
			if now.waitHint <= 0 {
				return true, fmt.Errorf("the node did not shut down within %v", node.DrainTime()+closeTime)
			}
			report(now)
		case err := <-ended:
			return now.phase == stopping, err
		}
	}
}
