package txpool

import (
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/refusal"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/mars"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// A client with MARS may send a request while another is running. If neither changes the
// session, a branch serves the second one: a Pool of its own, with the client's login and
// settings, that lasts for one request.

// changesData are the effects of requests that write, which no later request may overtake.
const changesData = statement.Writes | statement.Identity | statement.Inserts | statement.BatchIdentity | statement.Private

// allowsBranches reports whether the request leaves both data and the session unchanged.
func (r *request) allowsBranches() bool {
	const unclear = statement.Transactions | statement.Unseen | statement.Bulk | statement.Resets
	j, p := &r.judged, r.pooling
	if !j.known || !j.verdict.Harmless() || j.verdict.Effects&(unclear|changesData) != 0 || j.verdict.Defines() || j.pin != "" || r.run.outsideDatabase {
		return false
	}
	return p.stateless() || r.msg.reset && !r.keepsTransaction() && !outlivesReset(&p.state) && !p.outOfStep
}

// stateless reports whether settings are all the state that the client has.
func (p *Pool) stateless() bool {
	return !p.core.Open() && !p.core.Deferred() && !p.core.Pinned() && !p.state.Pinned() && !p.outOfStep
}

// sharedState is what branches take from their client's Pool.
type sharedState struct {
	session  statement.Settings
	settings *Settings
	login    *backendLogin
}

// offerBranches lets other requests of the client run concurrently with r, if r allows that. They
// get the settings with which r runs, after any reset that it carries.
func (p *Pool) offerBranches(r *request) {
	if lane := p.conn.Lane(); lane != nil && r.allowsBranches() {
		p.control.share(&sharedState{r.judged.want, p.settings, p.login})
		lane.Admit(true)
	}
}

// stopBranches makes further requests of the client wait for their turn.
func (p *Pool) stopBranches() {
	lane := p.conn.Lane()
	if lane == nil {
		return
	}
	p.control.share(nil)
	lane.Admit(false)
}

// Branch returns the branch that serves a message on conn, a client.Conn.Branch of the Pool's
// client. It returns nil if the message must wait for the running request.
func (p *Pool) Branch(conn *client.Conn, message []byte) mars.Branch {
	shared := p.control.sharedState()
	if shared == nil {
		return nil
	}
	login := *shared.login
	login.kept = 0 // the client's own session tells the bucket of its end
	b := newPool(conn, shared.settings, &login)
	b.state.Settings = shared.session
	r := newRequest(b, conn.Now())
	defer r.free()
	if !r.take(message) || b.judge(r) != nil || !r.fitsBranch(conn.Lane().Writes()) {
		b.handles.Close()
		b.code.Close()
		return nil
	}
	conn.Serve(b)
	return branch{b, b.setupPrint(&r.judged.want)}
}

// StopWaiting refuses the client's request if it waits for others to release a backend.
func (p *Pool) StopWaiting(why *refusal.Error) { p.control.stopWaiting(why) }

type branch struct {
	pool  *Pool
	print uint64 // of the settings that it needs
}

// Acquire implements mars.Branch. It does not wait for other clients. Nor does it wait at the
// gate: the request then gets its turn on the client's own lane.
func (b branch) Acquire() *bucket.Lease {
	p := b.pool
	if p.conn.Pass.Check() != nil {
		return nil
	}
	l := p.ask(&bucket.Request{Print: b.print, AtOnce: true}, nil).Lease
	if l != nil && p.conn.Pass.Check() != nil {
		p.released(p.conn.Bucket().Governor.TellHere(p.releaseOf(l, bucket.Unused)))
		return nil
	}
	return l
}

// Serve implements mars.Branch.
func (b branch) Serve() { b.pool.conn.Run() }

// Drop implements mars.Branch.
func (b branch) Drop(l *bucket.Lease) {
	p := b.pool
	if l != nil {
		p.released(p.conn.Bucket().Governor.TellHere(p.releaseOf(l, bucket.Unused)))
	}
	p.conn.Close(bucket.Unused, nil)
}

// take buffers a whole message. It returns false unless that is a batch or an RPC without a
// reset, and there is room for it.
func (r *request) take(message []byte) bool {
	for len(message) >= tds.HeaderSize {
		h, err := tds.ParseHeader(message)
		if err != nil || h.Length > len(message) {
			return false
		}
		if r.msg.packets == 0 {
			r.msg.typ, r.msg.status, r.msg.spid = h.Type, h.Status, h.SPID
		}
		if !r.add(h, message) || r.msg.ignored {
			return false
		}
		message = message[h.Length:]
	}
	if r.msg.status&(tds.StatusReset|tds.StatusResetSkipTran) != 0 || r.msg.typ != tds.PacketSQLBatch && r.msg.typ != tds.PacketRPC {
		return false
	}
	var err error
	r.msg.headers, err = tds.DecodeAllHeaders(r.payload(), r.pooling.conn.Version())
	return err == nil
}

// fitsBranch reports whether the request neither leaves state in its session nor reads any. With
// writes it may change rows, which leaves their number and perhaps an identity value.
func (r *request) fitsBranch(writes bool) bool {
	may := statement.Uncounted | statement.LeavesLast
	if writes {
		may |= changesData | statement.Remembered
	}
	j := &r.judged
	if !j.known || j.verdict.Effects&^may != 0 || !j.verdict.Harmless() || j.pin != "" || j.inText || r.msg.headers.Transaction != 0 || r.msg.headers.Notifications {
		return false
	}
	for i := range r.rpc.Len() {
		if call := r.rpc.At(i).Proc; r.msg.typ == tds.PacketRPC && call != tds.ProcExecuteSQL && call != 0 {
			return false // handles and cursors belong to the session
		}
	}
	return true
}

// asksForLost reports whether the request reads what a branch has left on its connection.
func (r *request) asksForLost(l *mars.Lost) bool {
	e := r.effects()
	return l != nil && (l.Identity && e&(statement.ReadsScopeIdentity|statement.ReadsRemembered) != 0 || l.Count && e&statement.ReadsLast != 0)
}
