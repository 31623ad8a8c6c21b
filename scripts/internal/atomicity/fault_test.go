package atomicity

import (
	"cmp"
	"context"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// These durations are inputs of the test, not assertions. If the node is slower, a fault merely has no effect.
const (
	faultTime    = 3 * queueTimeout
	crowdingTime = 60 * time.Millisecond // enough for the release of an idle transaction
	cancelTime   = 80 * time.Millisecond // the node looks for a cancel only in a request that takes a while
	reactionTime = 15 * time.Millisecond
)

// An obstacle keeps a request from getting a connection.
type obstacle struct {
	name    string
	percent int // of the requests before a transaction's first write
	begin   func(*program) (end func())
}

var obstacles = []obstacle{
	{"a full pool", 20, (*program).fillPool},
	{"an outage", 4, func(p *program) func() {
		p.metOutage = true
		p.relay.down()
		testwait.Pause(p.t.Context(), time.Duration(p.faults.IntN(3))*reactionTime)
		return p.relay.up
	}},
	{"a pause", 8, func(p *program) func() { return p.pause(pick(p.faults, "main", "USER "+p.server.user)) }},
	{"a mistaken reload", 3, (*program).reloadMistake},
}

// fillPool lets the neighbors take every connection that the node will give them.
func (p *program) fillPool() (end func()) {
	occupied, end := p.crowd()
	for range poolSize {
		select {
		case <-occupied:
		case <-time.After(crowdingTime):
		}
	}
	return end
}

// crowd makes the neighbors compete for connections until end is called. Each reports when it has one.
func (p *program) crowd() (_ <-chan struct{}, end func()) {
	ctx, leave := context.WithCancel(p.t.Context())
	occupied := make(chan struct{}, poolSize)
	var running sync.WaitGroup
	for _, n := range p.neighbors {
		running.Go(func() { n.occupy(ctx, occupied) })
	}
	return occupied, func() {
		leave()
		running.Wait()
	}
}

func (s *site) pause(what string) (end func()) {
	s.console("PAUSE " + what + " 0")
	return func() { s.console("RESUME " + what) }
}

func (p *program) upgrade() {
	p.upgrades++
	p.history.upgraded = true
	p.history.lacksIdentity = p.history.lacksIdentity || len(p.history.skips) > 1 // the passed mark does not say which request named a table
	p.formerServer = p.formerServer || p.node.Buckets[0]["port"] != p.relay.port()
	p.upgradeNode()
}

// chooseObstacle injects the faults that precede a request, and returns the one that lasts, if any.
func (p *program) chooseObstacle(q request) *obstacle {
	if p.transfer.opaque != "" && p.faults.IntN(4) > 0 {
		return &obstacle{name: "an inspection", begin: (*program).awaitInspection}
	}
	if p.transfer.calm {
		return nil
	}
	switch n := p.faults.IntN(400); {
	case n == 0:
		p.upgrade()
		p.uses("an upgrade")
	case n <= 40:
		p.trace.add("fault: neighbors come and go")
		p.fillPool()()
		p.uses("a handover")
	}
	n := p.faults.IntN(100)
	switch {
	case p.transfer.wrote:
		n *= 4 // the program should keep its connection now, so an obstacle rarely matters
	case p.policy == retries && len(p.history.skips) > 0:
		n *= 4 // most retries should run
	case p.policy == retries && q.stores():
		n /= 3
	case q.stores() && len(p.history.skips) == 0:
		n = n * 2 / 3 // only a first write can usually be skipped
	}
	for _, o := range obstacles {
		if n -= o.percent; n < 0 {
			return &o
		}
	}
	return nil
}

func (p *program) chooseTrap() trap {
	t := trap{early: p.faults.IntN(3) == 0}
	for _, trip := range roundTrips {
		// No reset repairs a pinned connection, so a cancel matters most there.
		if n := p.faults.IntN(100); n < trip.percent || p.pinned && n < 50 {
			t.names = append(t.names, trip.name)
		}
	}
	return t
}

// A result is what a program learns about a request.
type result struct {
	tdstest.Response
	err      error // of the connection or the response
	canceled bool
	timeout  string        // where the program has canceled a request that the node had delayed for blameTime
	waited   time.Duration // at least as long as the request has waited

	reachedServer bool // set only after a cancel
	hadDescriptor bool // the driver knew of an open transaction, which the response may have ended
	// discardedRefusal means that the cancel has crossed an error of the node, which the program has not seen.
	discardedRefusal bool
}

func (r result) succeeded() bool { return r.err == nil && !r.canceled }

// exchange sends a request amid random faults, and reads its response.
func (p *program) exchange(q request) result {
	o := p.chooseObstacle(q)
	planned := p.chooseReaction()
	end := func() {}
	var expired <-chan time.Time
	if o != nil {
		p.trace.add("fault: %s", o.name)
		end = once(o.begin(p))
		expired = time.After(faultTime)
	}
	defer end()
	p.trace.add("program: %s", q.name)
	p.relay.expect(q)
	defer p.relay.expect(request{})
	renewDeadline(p.client)
	if err := q.send(p.client); err != nil {
		return result{err: err}
	}
	response := make(chan result, 1)
	go func() { response <- p.receive() }()
	timeout := "" // what a cancel would be
	for {
		select {
		case r := <-response:
			return r
		case s := <-p.relay.stalls:
			p.cancel("at the " + s.name)
			close(s.resume)
			end()
			return p.awaitAcknowledgement(<-response, timeout)
		case <-expired:
			switch planned {
			case cancels:
				p.cancel("during " + o.name)
				end()
				return p.awaitAcknowledgement(<-response, timeout)
			case upgrades:
				p.upgrade()
				p.seen.add("an upgrade during a wait")
			case outlastsLimit:
				p.outlastLimit(func() bool { return len(response) > 0 })
			case timesOutInNode:
				if p.awaitBlame() {
					p.cancel("at a timeout during " + o.name)
					end()
					return p.awaitAcknowledgement(<-response, timeoutInNode)
				}
			case timesOutAtServer, timesOutTooLate:
				if p.awaitBlame() {
					timeout = timeoutAtServer
					p.relay.holdRequest(planned == timesOutAtServer)
				}
			}
			p.trace.add("fault: ends")
			p.uses("a wait during " + o.name)
			end()
		}
	}
}

// once is like sync.OnceFunc, which would turn a call of t.Fatal into a panic.
func once(f func()) func() {
	var o sync.Once
	return func() { o.Do(f) }
}

func (p *program) receive() result {
	r, err := p.client.Read()
	return result{Response: r, err: cmp.Or(err, r.Err())}
}

func (p *program) cancel(when string) {
	p.trace.add("program: cancels %s", when)
	p.seen.add("a cancel " + when)
	p.inTransaction = true // the request may have begun one
	if p.xactAbort {
		p.permitRollback()
	}
	_ = p.client.Attention() // the read fails too
	testwait.Pause(p.t.Context(), cancelTime)
}

// awaitAcknowledgement discards responses, starting with r, as a driver does after a cancel.
func (p *program) awaitAcknowledgement(r result, timeout string) result {
	refused := false
	for ; !endsConnection(r.err); r = p.receive() {
		refused = refused || errorNumber(r.Response) >= firstSluiceError
		if done, _ := r.Done(); done.Status&tds.DoneAttention != 0 {
			return result{canceled: true, timeout: timeout, reachedServer: p.relay.hasForwarded(), discardedRefusal: refused}
		}
	}
	return r
}
