// Package sessionpool serves a client in session pooling: the client has one backend from its login
// to its disconnect, and requests and responses pass unchanged. It sends queries of its own only to a
// former server (former.go), and after the client has left (onlookers.go).
package sessionpool

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/tablecheck"
	"sluice.internal/sluice.git/actors/session/packets"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/auth/credential"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Login holds the parts of the client's login that Start needs.
type Login struct {
	Login7 *tds.Login7
	// Credential, if set, authenticates a dedicated connection in place of the client's login messages.
	Credential credential.Credential
	Timeout    time.Duration // timeout for each server message of a relayed login
	// Recovery means that the client may get the server's own session recovery.
	Recovery bool
	// Observing counts what transaction pooling would pin; nil: nothing is counted.
	Observing *Observing
	// ForTableCheck is set only with Observing, and may be nil. The Pool closes it.
	ForTableCheck *tablecheck.Login
	// Unpooled is the reason why transaction pooling would not pool this login, or "" if it would.
	Unpooled string
	// Match is the names that a backend would have to match in transaction pooling.
	Match backend.Match
	// CheckServer, if set, can refuse a relayed login after the handshake with its server.
	CheckServer func() *refusal.Error

	// These fields hold the state of a relayed login. Pool.mu guards them.
	token  []byte // the client's Entra ID token message
	finish func() // callback of a Finish call, deferred until Pool.opening is false
}

// Pool is the client.Service of session pooling.
//
// One goroutine reads the client and forwards requests. It also relays their responses, unless a
// response is slow: then a second goroutine forwards attentions and pipelined requests.
type Pool struct {
	client.NoService
	conn   *client.Conn
	lease  *bucket.Lease
	login  *Login // nil once the login is accepted
	server packets.Conn
	format response.Format

	observer *observer // nil: transaction pooling is not observed

	changes changeWatch

	paused atomic.Pointer[pausedRequest] // the request that waits at the pause gate, or is being sent after that wait

	sentRequest atomic.Pointer[sentRequest] // nil unless the response to a request can change the client's mark

	// Owned by the goroutine that reads the client.
	words           stateWordScanner
	pendingReset    tds.Status // reset bits of a dropped request, which the next request must carry
	implicit        bool       // IMPLICIT_TRANSACTIONS may be on; see followCommitMode
	recovers        bool       // the client has the server's session recovery; set before the login is accepted
	otherProcess    bool       // the backend logged in with the process ID of an earlier client; set like recovers
	namedRollback   bool       // the last request has sent a ROLLBACK with a name in an open, incomplete transaction
	forwardingBytes uint16     // bytes of the client's buffer that are being sent to the server

	mu            sync.Mutex
	laterMessages uint8 // number of further client messages since the exchange began
	busy          bool  // a login or exchange is in progress, so its reader will detect a lost server
	sent          bool  // the server has the whole request that began the exchange
	onlyBegins    bool  // the last request does nothing but begin a transaction
	outOfSync     bool  // an attention was sent with several requests outstanding, so it is unknown which it cancelled
	dead          bool  // the bucket has reported that the server closed the connection
	discard       bool  // the client is gone: the rest of the response is read and dropped
	used          bool  // something was sent to the backend
	succeeded     bool  // at least one request has succeeded
	failed        bool  // at least one request has failed
	opening       bool  // a relayed login holds a socket that Close cannot close; implies login != nil
	closed        bool
	tds71         tds71State // used only before TDS 7.2
	prior         priorState
	backend       *backend.Conn      // the lease's pooled connection, or a dedicated one opened in its slot
	unanswered    packets.Unanswered // the messages that the server has not answered yet
	handles       *handleShapes      // nil until the client prepares a statement
}

// New returns the service of a client that was granted a lease. A lease without a connection
// makes the service open a dedicated one.
func New(conn *client.Conn, lease *bucket.Lease, login *Login) *Pool {
	p := &Pool{conn: conn, lease: lease, login: login, busy: true, opening: lease.Conn == nil}
	if login.Observing != nil {
		p.observer = newObserver(conn, login)
	}
	return p
}

// Traits implements client.Service.
func (*Pool) Traits() client.Traits { return client.Traits{Pipelining: true} }

// Start implements client.Service.
func (p *Pool) Start(bucket.Grant) {
	login := p.login
	if p.lease.Conn == nil {
		p.relayLogin(login)
		return
	}
	c := p.lease.Conn
	if !p.attach(c) {
		return
	}
	if p.lease.Lost() {
		p.conn.Refuse(p.conn.Loss(p.lease, nil))
		return
	}
	// The client may use the session recovery data from this pooled connection's login. The
	// connection's reset has invalidated any state that earlier clients received.
	var recovery []tds.Feature
	if i := slices.IndexFunc(c.Answer.Features, func(f tds.Feature) bool { return f.ID == tds.FeatureSessionRecovery }); i >= 0 && login.Recovery {
		recovery = c.Answer.Features[i : i+1]
	}
	p.otherProcess = c.ProcessID != login.Login7.ClientPID && login.Match.ForSessionPooling().HostName
	p.tds71.server = query.VersionOf(c.Answer)
	p.conn.Pass.SetHome(c.Answer.Database)
	p.accept(login, c.Answer.Features, client.Acceptance{
		Tokens: c.Answer.Append(nil, login.Login7, recovery...), SPID: c.SPID, Movable: len(recovery) > 0,
	})
}

// attach makes a connection the client's backend. It returns false if the session has ended.
func (p *Pool) attach(c *backend.Conn) bool {
	p.mu.Lock()
	ok := !p.closed && !p.conn.Closed()
	if ok {
		p.backend = c
		p.server.Attach(c.Net)
	}
	p.mu.Unlock()
	if ok {
		p.lease.SetUser(p.conn)
		p.conn.Usage.AttachForSession(p.lease, c)
	}
	return ok
}

// accept sends the login response. features lists the features that the server acknowledged.
func (p *Pool) accept(login *Login, features []tds.Feature, a client.Acceptance) {
	p.format = response.FormatOf(p.conn.Version(), login.Login7, features)
	p.recovers = a.Movable && slices.ContainsFunc(features, func(f tds.Feature) bool { return f.ID == tds.FeatureSessionRecovery })
	if p.observer != nil {
		answer := &backend.Answer{Database: login.Login7.Database, Features: features}
		if pooled := p.lease.Conn; pooled != nil {
			answer = pooled.Answer
		}
		p.observer.recordLogin(login, p.lease.Conn, answer)
	}
	p.mu.Lock()
	p.busy, p.login = false, nil
	dead := p.dead
	p.mu.Unlock()
	if p.conn.Accept(a) && dead {
		p.BackendLost(p.lease)
	}
}

// BackendLost implements client.Service. It disconnects an idle client, whose driver would
// otherwise keep the connection in its pool as healthy. For a busy client it only records the loss,
// because the goroutine that reads the response will fail anyway.
func (p *Pool) BackendLost(*bucket.Lease) {
	p.mu.Lock()
	p.dead = true
	idle := !p.busy
	p.mu.Unlock()
	if idle {
		p.conn.BackendFailed(p.conn.Loss(p.lease, nil), false)
	}
}

// ClientLost implements client.Service.
func (p *Pool) ClientLost(err error, busy bool) {
	p.awaitPausedRequest(true)
	if busy {
		p.abandonResponse()
	} else {
		p.conn.Close(bucket.Used, client.ClientLost(err))
	}
}

// abandonResponse cancels the running request of a client that has disconnected. The reading
// goroutine drains the response for a limited time, and then closes the session.
func (p *Pool) abandonResponse() {
	p.mu.Lock()
	cancel := false
	if !p.discard && !p.closed {
		p.discard, cancel = true, p.unanswered.Requests() > 0
		_ = p.backend.Net.SetReadDeadline(time.Now().Add(p.conn.Host().Grace))
		if cancel {
			p.noteAttention(false)
		}
	}
	p.mu.Unlock()
	p.conn.Disconnect()
	if cancel {
		client.Inc(p.conn.Bucket().Metrics.Abandoned)
		p.sendAttention()
	}
}

// Cancel implements client.Service. It requires exactly one outstanding request, sent in full.
func (p *Pool) Cancel() func() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.sent || p.discard || p.closed || p.unanswered.Requests() != 1 {
		return nil
	}
	p.noteAttention(false)
	_ = p.backend.Net.SetReadDeadline(time.Now().Add(p.conn.Host().Grace))
	return p.sendAttention
}

func (p *Pool) sendAttention() {
	p.observer.recordAttention(false)
	if p.server.Send(tds.AppendAttention(nil)) != nil {
		p.conn.Go(p.backend.Abort) // the response's reader notices the close
	}
}

// Interrupt implements client.Service.
func (p *Pool) Interrupt(final bool) {
	p.mu.Lock()
	c := p.backend
	if p.closed {
		c = nil
	}
	if c != nil && p.busy { // a request may be blocked by a server that does not read
		_ = c.Net.SetWriteDeadline(time.Now().Add(p.conn.Host().Grace))
	}
	p.mu.Unlock()
	// The bucket reassigns the slot as soon as it detects that the actor has stopped.
	if final && c != nil && p.lease.Conn == nil {
		c.Abort()
		p.lease.Freed()
	}
}

// Close implements client.Service. The session's actor releases the lease.
func (p *Pool) Close(how bucket.GiveBack) bucket.GiveBack {
	p.mu.Lock()
	p.closed = true
	c, used, succeeded, failed := p.backend, p.used, p.succeeded, p.failed
	p.mu.Unlock()
	p.changes.close(p.conn)
	p.observer.close()
	switch {
	case how != bucket.Used:
		return how
	case c == nil:
		return bucket.Unused
	}
	switch cleans := p.releaseToOnlookers(c); {
	case !used && !cleans:
		return bucket.Unused
	case p.lease.Conn != nil && (succeeded || failed) && p.conn.JudgeBackend(c, !succeeded, 0) == backend.Failing:
		return bucket.Broken
	}
	c.Keys = c.Keys || p.words.has(foundContext)
	c.Kept = c.Kept || p.words.forbidsReuse()
	return how
}

// Finish implements client.Service. The slot of a dedicated connection is not free before its
// socket is closed.
func (p *Pool) Finish(done func()) {
	p.mu.Lock()
	c, opening := p.backend, p.opening
	if opening {
		p.login.finish = done
	}
	p.mu.Unlock()
	if opening {
		return
	}
	if c != nil && p.lease.Conn == nil {
		c.Close()
		p.lease.Freed()
	}
	done()
}
