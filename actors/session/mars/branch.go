package mars

import (
	"net"
	"slices"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/tds"
)

// A branch is an extra lane that runs a queued request concurrently with the main lane's request. A
// request gets a branch only if it leaves no session state and a server connection is available
// immediately.
//
// Queueing for a connection could deadlock. A client may stop reading its first response until its
// second request is answered. If enough clients do that, their first requests hold every connection
// that their second requests wait for.

// attemptState is the state of the attempt to run a queued request on a branch.
type attemptState uint8

const (
	attemptNone    attemptState = iota // no attempt is in progress; the request waits for its turn
	attemptFirst                       // the first attempt is in progress
	attemptRetry                       // no connection was available; a retry follows
	attemptOverdue                     // attempts have failed for longer than refuseAfter; a retry follows
)

// The pause between attempts doubles from minRetryPause to maxRetryPause. After refuseAfter, a
// request that is blocked by a response that the client has not read may be refused.
const (
	minRetryPause = 5 * time.Millisecond
	maxRetryPause = 500 * time.Millisecond
	refuseAfter   = time.Second
)

// Admit sets whether queued requests may run on branches during the current request.
func (l *Lane) Admit(may bool) {
	if l == nil || l.branch {
		return
	}
	m := l.mars
	m.mu.Lock()
	defer m.mu.Unlock()
	m.allowsBranches = may
	if may {
		for _, s := range m.waiting {
			m.startBranchAttempt(s)
		}
	}
}

// startBranchAttempt starts an attempt to run a complete queued request on a branch. mu must be held.
func (m *Conn) startBranchAttempt(s *stream) {
	if !m.allowsBranches || s.attempt != attemptNone || m.main.stream == nil || m.main.turn.isOver() || !m.hasCompleteRequest(s) {
		return
	}
	s.attempt = attemptFirst
	request, first, writes := slices.Concat(s.in...), &s.in[0][0], s.triedAsWriter
	m.client.Go(func() { m.tryBranch(s, first, request, writes) })
}

// tryAsWriter gives a request one last attempt at a branch before it is refused. This time the
// request may change rows. The cost is that the client's next request cannot read the values that
// it leaves, such as an identity value. tryAsWriter returns false if it started no attempt. mu must
// be held.
func (m *Conn) tryAsWriter(s *stream) bool {
	if s.triedAsWriter {
		return false
	}
	s.triedAsWriter = true
	m.startBranchAttempt(s)
	return s.attempt == attemptFirst
}

// BranchRan reports whether a branch has completed a response since the last call, and
// whether any such branch was allowed to change rows.
func (l *Lane) BranchRan() (ran, wrote bool) {
	if l == nil || l.branch {
		return false, false
	}
	m := l.mars
	m.mu.Lock()
	defer m.mu.Unlock()
	ran, wrote = m.branchRan, m.branchWrote
	m.branchRan, m.branchWrote = false, false
	return ran, wrote
}

// Counted records the row count of a branch's request. It ignores the main lane.
func (l *Lane) Counted(n uint16) {
	if !l.IsBranch() {
		return
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	l.mars.rowCount = n
}

// BranchRowCount returns the row count that a branch recorded last.
func (l *Lane) BranchRowCount() uint16 {
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	return l.mars.rowCount
}

// Lost returns the record of session state lost on branches, or nil if l is not the
// main lane.
func (l *Lane) Lost() *Lost {
	if l == nil || l.branch {
		return nil
	}
	return &l.mars.lost
}

// hasCompleteRequest reports whether s has a complete request and no lane.
func (m *Conn) hasCompleteRequest(s *stream) bool {
	n := len(s.in)
	return n > 0 && s.lane == nil && tds.PacketType(s.in[0][0]).IsRequest() && tds.Status(s.in[n-1][1])&tds.StatusEOM != 0
}

// stillQueued reports whether s is still queued with the same request, which is identified by
// the address of its first byte. mu must be held.
func (m *Conn) stillQueued(s *stream, first *byte) bool {
	return m.err == nil && slices.Contains(m.waiting, s) && len(s.in) > 0 && &s.in[0][0] == first
}

// tryBranch serves a request on a branch if it is eligible. It retries until it gets a
// connection, the request leaves the queue or branches are no longer admitted.
func (m *Conn) tryBranch(s *stream, first *byte, request []byte, writes bool) {
	l := &Lane{Conn: m.main.Conn, mars: m, branch: true, writes: writes}
	b := m.client.Branch(l, request)
	if b == nil {
		m.recordAttempt(s, first, attemptNone)
		return
	}
	m.mu.Lock()
	if m.stillQueued(s, first) {
		s.readOnly = !writes
	}
	m.mu.Unlock()
	begun, pause := time.Now(), minRetryPause
	for {
		if lease := m.acquire(s, b); lease != nil {
			m.serveBranch(l, s, first, b, lease)
			return
		}
		is := attemptRetry
		if m.awaitsProgressingWrite() {
			begun = time.Now()
		} else if time.Since(begun) > refuseAfter {
			is = attemptOverdue
		}
		if !m.recordAttempt(s, first, is) {
			break
		}
		<-time.After(pause)
		pause = min(2*pause, maxRetryPause)
	}
	m.recordAttempt(s, first, attemptNone)
	b.Drop(nil)
}

// awaitsProgressingWrite reports whether queued requests wait for a data-modifying request that can
// finish even if the client reads nothing. Such a wait is not a deadlock, however long it takes.
func (m *Conn) awaitsProgressingWrite() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.branches, func(l *Lane) bool { return l.writes && l.stream != nil && !l.blocked }) ||
		slices.ContainsFunc(m.waiting, func(s *stream) bool { return s.triedAsWriter && s.attempt == attemptFirst })
}

// maxBranches limits the concurrent branches of one client. Each takes a server
// connection, whereas SQL Server's own MARS would need only one in total.
const maxBranches = 8

// acquire returns a server connection for a branch, or nil if the branch may not start
// yet or no connection is available immediately.
func (m *Conn) acquire(s *stream, b Branch) *bucket.Lease {
	m.mu.Lock()
	may := m.branchLeases < maxBranches && !m.followsWrite(s)
	if may {
		m.branchLeases++
	}
	m.mu.Unlock()
	if !may {
		return nil
	}
	lease := b.Acquire()
	if lease == nil {
		m.mu.Lock()
		m.branchLeases--
		m.mu.Unlock()
	}
	return lease
}

// recordAttempt records the outcome of an attempt, and reports whether to retry.
func (m *Conn) recordAttempt(s *stream, first *byte, is attemptState) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	waits := m.stillQueued(s, first)
	if waits {
		s.attempt = is
	}
	m.changed.Broadcast()
	return waits && m.allowsBranches
}

// serveBranch serves a request on the leased connection. It drops the lease if the
// request has left the queue or may no longer run concurrently.
func (m *Conn) serveBranch(l *Lane, s *stream, first *byte, b Branch, lease *bucket.Lease) {
	m.mu.Lock()
	may := m.allowsBranches && m.stillQueued(s, first) && !m.followsWrite(s)
	if may {
		m.begin(l, s)
		l.lease = lease
		m.branches = append(m.branches, l)
	} else {
		m.branchLeases--
	}
	m.mu.Unlock()
	if !may {
		m.recordAttempt(s, first, attemptNone)
		b.Drop(lease)
		return
	}
	b.Serve()
}

// IsBranch reports whether l is a branch.
func (l *Lane) IsBranch() bool { return l != nil && l.branch }

// AtHand returns, once, the lease with which a branch was started. It returns nil on later calls and
// on the main lane.
func (l *Lane) AtHand() *bucket.Lease {
	if l == nil || !l.branch {
		return nil
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	lease := l.lease
	l.lease = nil
	return lease
}

// Leave removes a branch whose service has ended. It returns true if the client still
// waits for a response on it, which will never arrive.
func (l *Lane) Leave() (unanswered bool) {
	m := l.mars
	m.mu.Lock()
	if at := slices.Index(m.branches, l); at >= 0 {
		m.branches = slices.Delete(m.branches, at, at+1)
		m.branchLeases--
	}
	s := l.stream
	if s != nil {
		l.stream, s.lane = nil, nil
		if s.closed {
			m.endStream(s)
		}
	}
	unanswered = s != nil && !s.closed && m.err == nil
	m.changed.Broadcast()
	m.mu.Unlock()
	return unanswered
}

// refuseMainLane breaks a possible deadlock. It is called when a branch cannot release its server
// connection, because the client is not reading and the buffer is full. The main lane may be
// waiting for that very connection. If it has waited for refuseAfter, its request is refused. mu
// must be held.
func (m *Conn) refuseMainLane() {
	o := &m.main
	if o.stream == nil || o.answered || time.Since(o.since) < refuseAfter {
		return
	}
	o.since = time.Now() // restart the clock, so that this happens at most once per refuseAfter
	m.client.Go(m.client.StopWaiting)
}

// Close closes the client's connection or, on a branch, only that lane.
func (l *Lane) Close() (err error) {
	m := l.mars
	if !l.branch {
		err = l.Conn.Close()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	l.closed = l.branch
	if !l.closed && m.err == nil { // there may be no reader to notice the close
		m.readFailed(net.ErrClosed)
	}
	m.changed.Broadcast()
	return err
}

// SetWriteDeadline limits how long writes wait for a client that does not read.
func (l *Lane) SetWriteDeadline(t time.Time) error {
	if !l.branch {
		return l.Conn.SetWriteDeadline(t)
	}
	l.AnswerBy(t)
	return nil
}

// SetReadDeadline limits how long reads wait. On a branch it affects only that lane, whose service may look for an attention.
func (l *Lane) SetReadDeadline(t time.Time) error {
	if !l.branch {
		return l.Conn.SetReadDeadline(t)
	}
	l.mars.mu.Lock()
	defer l.mars.mu.Unlock()
	l.readDeadline = deadlineAt(t)
	l.mars.changed.Broadcast()
	return nil
}
