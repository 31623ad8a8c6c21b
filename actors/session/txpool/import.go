package txpool

import (
	"errors"
	"unique"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/session/internal/unserved"
	"sluice.internal/sluice.git/actors/session/txpool/clientrecovery"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/internal/passed"
	"sluice.internal/sluice.git/tds"
)

// Import returns the service of a client that another process has exported. Call it instead of New and Start.
// The bucket stores the given backend login, without asking the server. Unless the service is passed to a
// session, call Discard.
func Import(conn *client.Conn, settings *Settings, login *Login, stored *tds.Login7, p *passed.Client) (*Client, error) {
	t, pending := &p.Transaction, tds.Status(p.Resets.Pending)
	contradictory := t.Released && !t.Deferred || t.Inspected && !t.Released
	if pending&^(tds.StatusReset|tds.StatusResetSkipTran) != 0 || contradictory || t.Isolation > statement.Snapshot {
		return nil, passed.NotUnderstood("transaction")
	}
	if p.Session.Reclaimed && settings.Idle == nil {
		return nil, errors.New("the client's server connection was reclaimed")
	}
	c := New(conn, settings, login)
	imported := false
	defer func() {
		if !imported { // after an error or a panic
			c.Discard()
		}
	}()
	c.login.pending = nil
	c.code.LogonChecked = true // it is connected already
	c.sharesFrom = p.Login.SharesFrom
	c.resets = resets{count: p.Resets.Count, pending: pending}
	c.resets.setRolledBack(p.Resets.RolledBack)
	if t.Deferred {
		c.tran = deferred.Import(t)
		c.stepKind(txstate.EvDeferred)
	}
	conn.UpdateMark(func(*unserved.Mark) *unserved.Mark { return unserved.Import(p.Incomplete) })
	var err error
	c.recovery, err = clientrecovery.Import(p.Recovery, login.Recovery)
	err = errors.Join(err, c.login.importResponse(&p.Login, conn.Version()), c.state.Import(&p.Session), c.handles.Import(&p.Handles))
	if err == nil {
		err = importTables(c, p.Session.Tables)
	}
	if err == nil {
		err = c.storeLogin(stored)
	}
	if err == nil {
		err = c.importAlias(p)
	}
	if err != nil {
		return nil, err
	}
	c.setRaised(c.state.Raised())
	imported = true
	return c, nil
}

// Discard frees an imported client that will not be served.
func (c *Client) Discard() {
	c.handles.Close()
	c.moveAlias(nil)
	c.state.DiscardTables()
	c.publishTables()
	c.login.dropStoredLogin(c.conn.Bucket())
}

func importTables(c *Client, p *passed.Tables) error {
	if p == nil {
		return nil
	}
	if c.conn.Host().Sends.Spent() {
		return clientstate.ErrNoRoomForTables
	}
	defer c.publishTables()
	return c.state.OwnTables().Import(p, c.tableConn(nil).Format)
}

func (l *backendLogin) importResponse(p *passed.Login, v tds.Version) error {
	l.Traits = backend.Traits(p.Traits)
	l.Recovers = p.Recovers
	l.Format = response.Format{Version: v, ColumnEncryption: p.ColumnEncryption, SensitivityRank: p.SensitivityRank}
	l.answer = unique.Make(loginResponse{features: string(p.Features), checksum: p.Checksum, protocol: serversession.ImportProtocol(p.Protocol), shareable: p.Shareable})
	return l.Base.Import(&p.Defaults)
}

func (c *Client) storeLogin(stored *tds.Login7) error {
	l, reply := c.login, make(chan uint64, 1)
	if err := l.governor.Tell(bucket.Import{Key: l.Key, Digest: l.digest, Login: stored, Reply: func(kept uint64) { reply <- kept }}); err != nil {
		return c.conn.Unreachable(err)
	}
	l.storedLoginID = <-reply
	if l.storedLoginID == 0 {
		return errors.New("the bucket cannot store the client's login")
	}
	return nil
}
