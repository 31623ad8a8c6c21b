package txpool

import (
	"errors"
	"time"

	"sluice.internal/sluice.git/actors/actor"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/txpool/idlepolicy"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/tds"
)

// unsavedValueWait is how long a client must be idle before it passes to another process without a value
// that cannot be restored, such as a nonzero @@ERROR. Until then, its last backend may have the value.
const unsavedValueWait = 2 * time.Second

// ErrNeedsBackend means that a client cannot be exported now, but perhaps after its next request.
var ErrNeedsBackend = errors.New("the client needs its server connection")

var errLoginNotStored = errors.New("the client's login is no longer stored, or its password has changed or awaits a check")

// Export returns the state of a client that no goroutine reads, for another process of the node. It first releases a
// backend that the client can do without. The client can be served afterwards, whatever the result.
func (c *Client) Export() (*passed.Client, error) {
	c.owner.acquire()
	defer c.owner.release()
	c.nextStartsIdentityHold = c.lease == nil && c.mayStillReadValue()
	if c.machine.Stage() != txstate.Idle || c.nextStartsIdentityHold || !c.reviewAndSchedule(idlepolicy.Upgrade) {
		return nil, ErrNeedsBackend
	}
	session, ok := c.state.Export()
	if !ok || c.machine.Open() || c.machine.Pinned() {
		return nil, ErrNeedsBackend
	}
	login, err := c.login.export(c.conn.Owner().ID())
	if err != nil {
		return nil, err
	}
	login.SharesFrom = c.sharesFrom
	p := &passed.Client{
		Connection: c.conn.Export(), MARS: c.conn.Lane().Export(), Login: login, Session: session, Handles: c.handles.Export(),
		Resets:    passed.Resets{Count: c.resets.count, Pending: uint8(c.resets.pending), RolledBack: c.resets.rolledBack()},
		SPIDAlias: c.exportAlias(), Recovery: c.recovery.Export(), Incomplete: c.conn.Mark().Export(),
	}
	if c.machine.Deferred() {
		p.Transaction = c.tran.Export()
	}
	return p, nil
}

// mayStillReadValue reports whether a client without a backend may still read a value that only its last
// backend has.
func (c *Client) mayStillReadValue() bool {
	return !c.state.Values().Restorable() && c.login.Policy.IdentityHold > 0 && c.conn.IdleFor() < unsavedValueWait
}

// fetchStored gets the client's login from its bucket, or nil. If current is set, its password must still be valid.
func (l *backendLogin) fetchStored(session actor.ID, current bool) (*tds.Login7, error) {
	reply := make(chan *tds.Login7, 1)
	if err := l.governor.Tell(bucket.Export{Session: session, Key: l.Key, Digest: l.digest, Current: current, Reply: func(l *tds.Login7) { reply <- l }}); err != nil {
		return nil, err
	}
	return <-reply, nil
}

func (l *backendLogin) export(session actor.ID) (passed.Login, error) {
	stored, err := l.fetchStored(session, true)
	if err != nil {
		return passed.Login{}, ErrNeedsBackend
	}
	if stored == nil {
		return passed.Login{}, errLoginNotStored
	}
	answer := l.answer.Value()
	return passed.Login{
		Stored: stored.Append(nil), Mapped: l.Mapped, ProcessID: l.Own.ProcessID(), Defaults: l.Base.Export(), Traits: passed.Traits(l.Traits),
		Features: []byte(answer.features), Checksum: answer.checksum, Protocol: answer.protocol.Export(), Shareable: answer.shareable,
		ColumnEncryption: l.Format.ColumnEncryption, SensitivityRank: l.Format.SensitivityRank, Recovers: l.Recovers,
	}, nil
}
