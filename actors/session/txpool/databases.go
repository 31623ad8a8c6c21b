package txpool

import (
	"errors"
	"fmt"
	"math"
	"time"

	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/actors/session/txpool/txstate"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/backend"
	"sluice.internal/sluice.git/tds"
)

// With pool.share_databases a client uses neutral backends, which have logged in to
// backend.NeutralDatabase. Four rules keep its requests in its own database:
//
//   - A reset puts a neutral backend in the neutral database, and a request is sent only after the
//     server has confirmed a USE of the client's database.
//   - A request therefore never carries a reset. The node sends that first, with the USE.
//   - With failover hosts, the batch with that USE also checks that the server is the database's
//     primary. The bucket's choice of a server is only a prediction.
//   - If a neutral backend fails the client in any way, the client uses backends that log in to
//     its own database for a while, and gets the server's response to those logins.

// After a failure on a neutral backend, a client avoids such backends for sharingBackoff. If the
// cause was a failover to another listed server, sharingBackoffAfterMove applies instead. It is
// shorter, because one direct login finds the new server for all clients. The client is served meanwhile.
// Without the pause, a lasting failure would add a failed attempt to each of its requests.
const (
	sharingBackoff          = time.Minute
	sharingBackoffAfterMove = 2 * time.Second
)

// neverShares is the value of Client.sharesFrom for a client that has stopped sharing permanently.
const neverShares = math.MaxUint32

// mayShare reports whether the client may use neutral backends, which are shared across databases. A
// MARS branch may not, because it could not fall back to another backend.
func (c *Client) mayShare() bool {
	return !c.conn.Lane().IsBranch() && (c.sharesFrom == 0 || c.conn.Age() >= time.Duration(c.sharesFrom)*time.Second)
}

// stopSharing makes the client use only backends that log in to its own database, for the given duration.
func (c *Client) stopSharing(while time.Duration, why error) {
	c.sharesFrom = uint32((c.conn.Age() + while) / time.Second)
	c.conn.Host().Log.Debug("database cannot use a shared connection; logging in to it directly",
		"bucket", c.conn.Bucket().ID, "user", c.login.Key.User, "database", c.login.Key.Database, "err", why)
}

// reportRoleError reports an error which suggests that the server is no longer the primary. A
// neutral backend serves many databases, so the error alone does not retire it. Instead the client
// stops sharing for a while, and logs in to its own database. Neutral backends are retired only if
// that login reaches another server.
func (c *Client) reportRoleError(s *serversession.Session, number int32) {
	c.lease.Conn.ReportRoleError(number, c.login.Key.Database)
	switch why := fmt.Errorf("error %d", number); {
	case s.Routed():
		c.stopSharing(sharingBackoffAfterMove, why)
	case s.Neutral():
		c.stopSharing(sharingBackoff, why)
	}
}

// preferNeutral makes a request ask for a neutral backend (one shared across databases), if the client
// may use one.
func (c *Client) preferNeutral(req *bucket.Request) {
	if c.login.answer.Value().shareable && c.mayShare() {
		req.LoginDatabase, req.Key = req.Key.Database, req.Key.Neutral()
	}
}

// neutralFallbackRequest returns a request to try after req has failed with err, or nil if there is
// none. It applies when the login names no database, and the server cannot open the login's default
// database. That default may have changed since the client logged in, so the new request asks for a
// neutral backend.
func neutralFallbackRequest(req *bucket.Request, err error) *bucket.Request {
	const cannotOpen, cannotOpenDefault = 4060, 4064
	refused, ok := errors.AsType[*backend.LoginError](err)
	unavailable := ok && len(refused.Errors) > 0 && (refused.Errors[0].Number == cannotOpen || refused.Errors[0].Number == cannotOpenDefault)
	if !unavailable || req.Key.Database != "" {
		return nil
	}
	return &bucket.Request{
		Session: req.Session, Key: req.Key.Neutral(), Digest: req.Digest, Trusted: true, DefaultDatabase: true,
		HostName: req.HostName, OwnAppName: req.OwnAppName, Pins: req.Pins, Begins: req.Begins, Code: req.Code,
	}
}

// stopSharingIfRefused reports whether the server has refused the login of a neutral backend, as a
// logon trigger may. The client then stops sharing.
func (c *Client) stopSharingIfRefused(req *bucket.Request, err error) bool {
	if _, refused := errors.AsType[*backend.LoginError](err); !refused || req.LoginDatabase == "" {
		return false
	}
	c.stopSharing(sharingBackoff, err)
	return true
}

var errResetAndCalls = errors.New("session: calls after sp_reset_connection would run outside the client's database")

// leaveNeutral handles an error from preparing a newly acquired neutral backend. If a direct login
// to the client's database might avoid the error, the client stops sharing for a while, and the
// result is errPostponed. Other errors are returned unchanged.
func (w preparation) leaveNeutral(err error) error {
	if !errors.Is(err, serversession.ErrSettingsRefused) && !errors.Is(err, serversession.ErrNotEntered) && !errors.Is(err, errResetAndCalls) {
		return err
	}
	w.s.RequireReset()
	if e, ok := errors.AsType[*tds.ServerError](err); ok && backend.RoleErrorOf(e) != 0 {
		w.c.reportRoleError(w.s, backend.RoleErrorOf(e))
	} else {
		w.c.stopSharing(sharingBackoff, err)
	}
	return errPostponed
}

// prepareForeign prepares a backend that logged in with a different database or language than the
// client, such as a neutral backend. A newly acquired backend gets all of the client's settings. A
// backend that the client has kept only needs returnToDatabase.
func (w preparation) prepareForeign() (err error) {
	r := w.r
	switch {
	case r.effects()&statement.Resets != 0 && (r.rpc.Len() != 1 || !r.msg.complete):
		err = errResetAndCalls
	case r.attempt.fresh:
		err = w.restoreSettings()
	default:
		return w.returnToDatabase()
	}
	if err != nil && r.attempt.fresh {
		if w.s.Neutral() {
			return w.leaveNeutral(err)
		}
		err = w.refuseIfDatabaseUnavailable(err)
	}
	if err == nil && r.msg.reset { // Session.Claim has required a reset, and restoreSettings has sent it
		w.finishReset()
	}
	return err
}

// checkDatabase verifies that a foreign backend would run the request in the client's database if it were sent now.
func (w preparation) checkDatabase() error {
	if w.s.Foreign() && (w.r.msg.reset || !w.s.InDatabase(&w.r.analysis.want)) {
		return serversession.ErrNotEntered
	}
	return nil
}

// returnToDatabase sends the client's reset, if any, to a foreign backend that the client has kept. It
// then switches the backend back to the client's database.
func (w preparation) returnToDatabase() error {
	if w.checkDatabase() == nil {
		return nil
	}
	m := &w.r.msg
	wasReset, err := w.link.Enter(&w.r.analysis.want, m.headers.Transaction, m.resetBits())
	if wasReset {
		w.finishReset()
	}
	return err
}

// finishReset updates the client's state after the node has sent the client's reset in a separate
// batch. It clears the request's reset flag. The client still expects an acknowledgement, so the
// node will put one at the start of the response.
func (w preparation) finishReset() {
	c, r := w.c, w.r
	if c.machine.Open() && !r.msg.keepsTransaction() {
		c.noteResetRollback(false)
		c.stepKind(txstate.EvEnded)
		c.tran = deferred.Transaction{}
		r.msg.setTransaction(0)
	}
	c.state.Reset(r.msg.keepsTransaction(), c.conn.Now())
	w.s.SetUser(c.resets.count)
	r.msg.reset = false
	r.resetAhead = true
	r.needsPrefix = true
}
