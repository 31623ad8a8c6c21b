package leak

import (
	"fmt"
	"net"

	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// newRecovery returns the client's session recovery state, or nil to imitate a driver without it.
func (p *player) newRecovery() *tdstest.Recovery {
	if p.clientIndex%4 == 3 || !p.login.Version.AtLeast(tds.V74) {
		return nil
	}
	return &tdstest.Recovery{Java: p.clientIndex%4 == 2}
}

// dropAndRecover drops the idle client's connection to the node, and recovers the session on any node.
func (p *player) dropAndRecover() error {
	s, to, reset := &p.sides[0], p.r.IntN(len(p.run.places)), p.r.IntN(2) == 0
	if s.recovery == nil {
		return nil
	}
	if p.r.IntN(2) == 0 { // sometimes, add more state to recover
		if err := p.set(); err != nil {
			return err
		}
	}
	if t, ok := s.recorded.Conn.(*net.TCPConn); ok && reset {
		_ = t.SetLinger(0)
	}
	return p.recoverSession(to)
}

// recoverSession recovers the session, as a driver does when it finds its connection closed. The direct
// connection is unaffected.
func (p *player) recoverSession(to int) error {
	s := &p.sides[0]
	if s.recovery == nil || !s.recovery.Recoverable() { // the application gets an error and starts over
		p.run.unrecoverable.Add(1)
		p.run.exceptions.add(exceptNoRecovery)
		return p.reconnect()
	}
	p.note(fmt.Sprintf("go on at node %d", to))
	_ = s.client.Close()
	if err := p.connectToNode(to); err != nil {
		return p.connectionLostError("recovery", err)
	}
	p.run.recovered.Add(1)
	if err := p.queryState(); err != nil || len(p.handles) == 0 {
		return err
	}
	old := pickRandom(p.r, p.handles...)[0]
	p.handles = nil // drivers discard their prepared handles after a recovery
	for range 1 + p.r.IntN(3) {
		if err := p.prepare(); err != nil {
			return err
		}
	}
	return p.executeLostHandle(old)
}

// executeLostHandle executes a prepared statement of a connection that was lost: its handle must now be
// invalid.
func (p *player) executeLostHandle(handle int32) error {
	if p.sides[0].client.Transaction != 0 {
		return nil // the error could end the open transaction
	}
	a := comparedRequest{what: "handle of a lost connection", send: func(c *tdstest.Client, _ int) error {
		return c.RPC(tds.RPCHeader{ProcID: tds.ProcExecute}, append(intParam(handle, 0), intParam(1, 0)...), 0)
	}}
	p.note(a.what)
	r, err := p.sides[0].send(&a, 0)
	if err != nil || endsWithAbort(&r, &a) {
		return p.connectionLostError(a.what, err)
	}
	p.countResponse()
	if e := r.Errors(); len(e) != 1 || e[0].Number != 8179 || r.Rows > 0 {
		return fmt.Errorf("%s: %d rows, %v", a.what, r.Rows, e)
	}
	return nil
}
