package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
)

// For a login that cannot see definitions, a modules.Reader fetches them on a connection of
// its own. A client that waits for the reader while it holds a connection may hold the one
// that the reader needs. So a request waits before it takes a connection, and a client that
// has one waits only briefly.
const (
	readerWait = 2 * time.Second        // without a connection
	briefWait  = 100 * time.Millisecond // with one
	// An idle client with unread code checks for it at growing intervals.
	firstCheck, lastCheck = 5 * time.Millisecond, 200 * time.Millisecond
)

// codeWait is how far a request is with waiting for the reader.
type codeWait struct {
	done    []<-chan struct{} // work that was requested before the connection was given back
	version uint64            // of the shelf, when the request last asked without a connection
	over    bool              // it has been postponed, or has waited in vain
}

// errPostponed makes a request give its connection back and start again: to wait for the
// reader, or to get a connection with its own host name.
var errPostponed = errors.New("session: the request is waiting for module definitions")

// awaitAll reports whether all channels were closed within a time, and before stop had a value.
func awaitAll(done []<-chan struct{}, within time.Duration, stop <-chan struct{}) bool {
	if len(done) == 0 {
		return true
	}
	timeout := time.NewTimer(within)
	defer timeout.Stop()
	for _, d := range done {
		select {
		case <-d:
		case <-timeout.C:
			return false
		case <-stop:
			return false
		}
	}
	return true
}

// awaitCode waits, without a connection, for what the reader has to fetch for the request.
// givenUp means that the client has cancelled the request or left meanwhile.
func (p *Pool) awaitCode(r *request) (waited, givenUp bool) {
	if p.settings.Code == nil || !p.settings.Code.HasReader() || p.conn.Lane().IsBeside() {
		return false, false
	}
	w := &r.run.code
	for range 2 { // the first definitions may reveal more references
		needs, transacts := p.needsCode(r)
		if !needs {
			break
		}
		w.version = p.code.version
		done := append(p.code.shelf.Request(r.known().Unread(), transacts), w.done...)
		if w.done = nil; len(done) == 0 {
			break
		}
		var finished bool
		if finished, givenUp = p.awaitReader(r, done); !finished {
			w.over = true
			return true, givenUp
		}
		waited = true
		p.judgeAgain(r)
		if len(r.known().Unread()) == 0 {
			break
		}
	}
	return waited, false
}

// awaitReader waits like a request in the queue, which an attention or the client's end wakes.
func (p *Pool) awaitReader(r *request, done []<-chan struct{}) (finished, givenUp bool) {
	a := &acquisition{request: new(bucket.Request), signal: make(chan struct{}, 1)}
	if !p.control.beginWait(a) {
		return false, true
	}
	p.watchClient(r, p.conn.Now())
	finished = awaitAll(done, readerWait, a.signal)
	if refused := p.control.endWait(); refused != nil {
		r.err = refused
	}
	givenUp = a.woken.Load()
	return finished && !givenUp, givenUp
}

// requestCode hands the reader what the request still needs now that it has a connection. A
// request that only here has learned of the reader, or of unread code, is postponed once.
func (w preparation) requestCode(transacts bool) error {
	p, r, wait := w.p, w.r, &w.r.run.code
	unread := r.known().Unread()
	done := p.code.shelf.Request(unread, transacts)
	switch {
	case len(done) == 0:
	case r.run.fresh && !wait.over && !p.conn.Lane().IsBeside() && (len(unread) > 0 || wait.version != p.code.version):
		wait.done, wait.over = done, true
		return errPostponed
	case len(p.code.unread) == 0: // else the reader is known to be late
		awaitAll(done, briefWait, nil)
		p.judgeAgain(r)
	}
	return nil
}

// watchUnread is called when the client becomes idle. If code that it ran is
// still unread, the client is released as soon as the reader or another client has read it.
func (p *Pool) watchUnread() {
	k := &p.code
	k.idle++
	switch {
	case p.core.Open():
	case !p.core.Held() || len(k.unread) == 0:
		k.unread, k.defined = nil, false
	default:
		p.checkUnreadAfter(firstCheck)
	}
}

// checkUnreadAfter arms the next check.
func (p *Pool) checkUnreadAfter(pause time.Duration) {
	idle := p.code.idle
	time.AfterFunc(pause, func() { p.owner.submit(func() { p.checkUnread(idle, pause) }) })
}

func (p *Pool) checkUnread(idle uint32, pause time.Duration) {
	k := &p.code
	if k.idle != idle || p.lease == nil {
		return
	}
	if p.learnKnown(); len(k.unread) == 0 {
		p.settledWhileIdle()
		return
	}
	for shelf, refs := range k.unreadByShelf() {
		shelf.Request(refs, false)
	}
	p.checkUnreadAfter(min(2*pause, lastCheck))
}

// settledWhileIdle releases an idle client whose code has turned out to leave nothing. State
// that a probe could read back keeps its pin until the next request.
func (p *Pool) settledWhileIdle() {
	p.code.defined = false
	pinned := p.mustKeep("", false, time.Now())
	p.conn.SetPins(p.state.Pins(), p.settings.Pins)
	if pinned {
		p.reclaiming.offer(p, p.conn.Born().Add(p.reclaiming.idleSince))
	} else if d := p.on(txstate.EvUnpinned); d.Release {
		p.releaseIdle(d.How)
	} else {
		p.hold.start(p)
	}
}
