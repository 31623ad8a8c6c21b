package txpool

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// A client with MARS may send a request while another is running. If neither changes the session, a
// branch serves the second one: a separate Client, with the client's login and settings, that lasts
// for one request.

// changesData are the effects of requests that write. No later request may start before such a request ends.
const changesData = statement.Writes | statement.Identity | statement.Inserts | statement.BatchIdentity | statement.Private

// harmless reports whether the request is known to leave no state in its session.
func (a *analysis) harmless() bool { return a.hasVerdict && a.verdict.Harmless() && a.pin == "" }

// allowsBranches reports whether the request leaves both data and the session unchanged.
func (r *request) allowsBranches() bool {
	const unclear = statement.Transactions | statement.Unseen | statement.Bulk | statement.Resets
	j, c := &r.analysis, r.client
	if !j.harmless() || j.verdict.Effects&(unclear|changesData) != 0 || j.verdict.Defines() || r.attempt.outsideDatabase {
		return false
	}
	dropsState := r.msg.resetsTransaction() && !c.state.OutlivesReset()
	return !c.state.KeepsSession() && c.conn.Mark() == nil && (c.state.Stateless() || dropsState)
}

// branchState is the state that a branch copies from the main Client.
type branchState struct {
	session  statement.Settings
	settings *Settings
	login    *backendLogin // nil if no branch may run
}

// offerBranches lets the client's other MARS requests run on branches while r runs, provided that r
// changes neither data nor session state. The branches get the same settings as r. If r carries a
// reset, those are the settings after the reset.
func (c *Client) offerBranches(r *request) {
	switch lane := c.conn.Lane(); {
	case lane == nil:
	case r.allowsBranches():
		c.control.branchState.Store(&branchState{r.analysis.want, c.settings, c.login})
		lane.Admit(true)
	case r.analysis.want.MayBe(statement.XactAbort, false):
		c.control.branchState.Store(&branchState{session: r.analysis.want})
	}
}

// XactAbort reports whether a MARS client's running request has XACT_ABORT on. Any goroutine may call it.
func (c *Client) XactAbort() bool {
	shared := c.control.branchState.Load()
	return shared != nil && shared.session.MayBe(statement.XactAbort, false)
}

// stopBranches stops further MARS requests of the client from running concurrently.
func (c *Client) stopBranches() {
	lane := c.conn.Lane()
	if lane == nil {
		return
	}
	c.control.branchState.Store(nil)
	lane.Admit(false)
}

// Branch returns the branch that serves a message on conn, which comes from client.Conn.Branch. It
// returns nil if the message must wait for the running request.
func (c *Client) Branch(conn *client.Conn, message []byte) mars.Branch {
	shared := c.control.branchState.Load()
	if shared == nil || shared.login == nil || c.conn.Mark() != nil {
		return nil
	}
	login := *shared.login
	login.storedLoginID = 0 // only the main session tells the bucket to drop the stored credentials
	b := newClient(conn, shared.settings, &login)
	b.setRaised(c.Raised())
	b.state.Adopt(statement.State{Settings: shared.session})
	r := newRequest(b, conn.Now())
	defer r.free()
	if !r.msg.bufferWhole(message, conn.Version()) || r.accept() != nil || !r.fitsBranch(conn.Lane().Writes()) || c.mentionsAlias(r) {
		b.handles.Close()
		b.code.Close()
		return nil
	}
	conn.Serve(b)
	return branch{b, b.setupFingerprint(&r.analysis.want), clientstate.Assumed(r.analysisGaps()) | r.verdictSoFar().SessionColumns()}
}

// StopWaiting refuses the client's request if it waits for other clients to release a backend, and reports whether it does.
func (c *Client) StopWaiting(why *refusal.Error) bool { return c.control.stopWaiting(why) }

type branch struct {
	client      *Client
	fingerprint uint64 // fingerprint of the setup that the request needs
	assumed     statement.LoginValues
}

// Acquire implements mars.Branch. It waits neither for other clients' backends nor for a pause to end.
// If it returns nil, the request stays queued for the client's main lane.
func (b branch) Acquire() *bucket.Lease {
	c := b.client
	if c.conn.Pass.Check() != nil {
		return nil
	}
	l := c.requestBackend(nil, &bucket.Request{Print: b.fingerprint, AtOnce: true}, b.assumed).Lease
	if l != nil && c.conn.Pass.Check() != nil {
		c.giveBack(l, bucket.Unused)
		return nil
	}
	return l
}

// Serve implements mars.Branch.
func (b branch) Serve() { b.client.conn.Run() }

// Drop implements mars.Branch.
func (b branch) Drop(l *bucket.Lease) {
	c := b.client
	if l != nil {
		c.giveBack(l, bucket.Unused)
	}
	c.conn.Close(bucket.Unused, nil)
}

// bufferWhole buffers a whole message. It returns false unless the message is a batch or an RPC without a
// reset, and there is room for it.
func (m *message) bufferWhole(b []byte, v tds.Version) bool {
	for len(b) >= tds.HeaderSize {
		h, err := tds.ParseHeader(b)
		if err != nil || h.Length > len(b) {
			return false
		}
		if m.packets == 0 {
			m.typ = h.Type
			m.status = h.Status
			m.spid = h.SPID
		}
		if !m.add(h, b) || m.ignored {
			return false
		}
		b = b[h.Length:]
	}
	if m.status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 || m.typ != tds.PacketSQLBatch && m.typ != tds.PacketRPC {
		return false
	}
	var err error
	m.headers, err = tds.DecodeAllHeaders(m.payload(), v)
	return err == nil
}

// fitsBranch reports whether the request can run on a MARS branch: it must neither read nor change
// session state. If the argument is true, the request may also modify rows, although that sets
// @@ROWCOUNT and perhaps an identity value.
func (r *request) fitsBranch(writes bool) bool {
	may := statement.Uncounted | statement.LeavesLast
	if writes {
		may |= changesData | statement.Remembered | statement.ReplacesIdentity | statement.ReplacesScopeIdentity
	}
	j := &r.analysis
	usesSession := j.handlesInText || r.msg.headers.Transaction != 0 || r.msg.headers.Notifications
	if !j.harmless() || j.verdict.Effects&^may != 0 || usesSession {
		return false
	}
	for i := range r.rpc.Len() {
		if call := r.rpc.At(i).Proc; r.msg.typ == tds.PacketRPC && call != tds.ProcExecuteSQL && call != 0 {
			return false // handles and cursors belong to the session
		}
	}
	return true
}

// readsLostValue reports whether the request reads an identity value or row count that was lost with a
// MARS branch's backend.
func (r *request) readsLostValue(l *mars.Lost) bool {
	e := r.effects()
	identity := l != nil && l.Identity && e&(statement.ReadsScopeIdentity|statement.ReadsRemembered) != 0
	return identity || l != nil && l.Count && e&statement.ReadsLast != 0
}
