package txpool

import (
	"context"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/tablestore"
	"sluice.internal/sluice.git/actors/session/txpool/clientstate"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend/savedtables"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/internal/stats/savedstats"
)

// This file has the steps that saving (tablesave.go) and restoring (tablerestore.go) share. Both "borrow" the client's
// session: they change its options and its values, such as @@IDENTITY, and then revert them.

// borrowedOptions are the options that savedtables.Settings sets.
const borrowedOptions statement.Options = 1<<statement.ImplicitTransactions | 1<<statement.NoCount | 1<<statement.AnsiNulls |
	1<<statement.AnsiPadding | 1<<statement.NoBrowsetable | 1<<statement.ForcePlan | 1<<statement.RowCount | 1<<statement.TextSize

// borrowSession records what revertSession needs.
func (c *Client) borrowSession(server *query.Prober) error {
	s := c.session()
	if s.Tables.Revert != "" {
		return nil
	}
	if err := saveAllValues(c, server); err != nil {
		return err
	}
	revert, err := c.optionsSQL(server)
	if err == nil {
		s.Tables.Revert, s.Tables.Reports = revert, s.Reports.Clone()
	}
	return err
}

// saveAllValues saves the values, such as @@ROWCOUNT, that only the client's session has.
func saveAllValues(c *Client, server *query.Prober) error {
	values, onServer := c.state.Values(), &c.session().Values
	saved, err := values.SaveAll(onServer, server, 0)
	if !saved && err == nil { // the row count is too large for the first query
		_, err = values.SaveAll(onServer, server, 0)
	}
	return err
}

// optionsSQL returns a batch that gives the borrowedOptions their present values. It asks the server, because a login's
// defaults are not all known. The answer stays valid until the client changes one of those options. The query also
// carries a due reset, which would otherwise clear the record of the borrowed session.
func (c *Client) optionsSQL(server *query.Prober) (string, error) {
	s, last := c.session(), &c.state.Tables().Options
	tracked := func() statement.Settings { return statement.Settings{}.Adopt(s.Settings(), borrowedOptions) }
	if last.SQL != "" && last.Tracked == tracked() && !s.NeedsReset() {
		return last.SQL, nil
	}
	answer, err := server.Options(borrowedOptions)
	if err != nil {
		return "", err
	}
	sql, err := statement.RevertSQL(borrowedOptions, answer, s.Settings())
	if now := tracked(); now.Unknown() == 0 {
		*last = clientstate.Options{Tracked: now, SQL: sql}
	}
	return sql, err
}

// revertSession gives a borrowed session the client's identity values and options again. It can be repeated after an error.
func (c *Client) revertSession(server *query.Prober) error {
	return c.revertWith(server, func(sql string) error { return server.Exec(roundtrip.SetupBatch, sql) })
}

// revertWith is revertSession, with a function that runs the batch for the options.
func (c *Client) revertWith(server *query.Prober, setOptions func(sql string) error) error {
	s := c.session()
	if s.Tables.Revert == "" {
		return nil
	}
	if s.Tables.Inserted {
		if err := c.state.Values().Rewrite(&s.Values, server, new(s.Settings().Forget(borrowedOptions))); err != nil {
			return err
		}
		s.Tables.Inserted = false
	}
	if err := setOptions(s.Tables.Revert); err != nil {
		return err
	}
	s.Reports = *s.Tables.Reports // the changes that the server has reported since then cancel out
	s.Tables.Revert, s.Tables.Reports = "", nil
	return nil
}

// revertIdleSession is revertSession for a client without a running request.
func (c *Client) revertIdleSession() error {
	link := c.untimedLink()
	defer link.close()
	return c.revertSession(&link.prober)
}

func (c *Client) tableConn(server savedtables.Server) savedtables.Conn {
	f := c.login.Format
	return savedtables.Conn{Server: server, Format: savedtables.Format{Version: f.Version, Encryption: f.ColumnEncryption}}
}

// checkSubject returns the subject of the self-check that covers the client's backend.
func (c *Client) checkSubject() tablestore.Subject {
	b := c.lease.Conn
	return tablestore.Subject{Address: b.Net.RemoteAddr().String(), Product: b.Answer.Ack.ProgVersion, Login: b.Key.User, Format: c.tableConn(nil).Format}
}

// runSelfCheck runs the self-check in the borrowed session, and returns the features that it has disabled.
func (c *Client) runSelfCheck(ctx context.Context, server savedtables.Server, subject tablestore.Subject) (savedtables.Features, error) {
	var cause *savedtables.Failure
	v, err := c.login.Policy.Server.TableChecks.Run(subject, func(p *savedtables.Progress) error {
		defer func() { cause = p.Cause }()
		return c.tableConn(server).SelfCheck(ctx, p)
	})
	switch log, bucket := c.conn.Host().Log, c.conn.Bucket().ID; {
	case v.Failure != nil:
		log.Warn("self-check for saved tables failed; temporary tables pin this login's clients", "bucket", bucket, "user", subject.Login, "err", v.Failure)
	case v.Disabled != 0:
		log.Warn("self-check for saved tables failed for some features; temporary tables with them pin this login's clients",
			"bucket", bucket, "user", subject.Login, "features", v.Disabled.String(), "err", cause)
	}
	return v.Disabled, err
}

// publishTables shows operators whether the client's tables are saved, or why they are not.
func (c *Client) publishTables() {
	if c.state.Tables() == nil && c.conn.Pins.Snapshot().Tables() == (savedstats.Client{}) {
		return
	}
	c.conn.Pins.SetTables(c.state.TableStatus(), &c.conn.Bucket().Metrics.SavedTables)
}

// trackTables updates the record of the client's #tables at the end of a request.
func (c *Client) trackTables(r *request, at time.Time) {
	if c.state.Tables() != nil || c.state.Pinned() {
		c.state.TrackTables(at.Sub(c.conn.Born()), r.msg.idleBefore, r.analysis.needsTables)
		c.publishTables()
	}
}
