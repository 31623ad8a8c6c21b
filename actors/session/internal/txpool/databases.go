package txpool

import (
	"errors"
	"fmt"
	"math"
	"time"

	"sluice.internal/sluice.git/actors/backend"
	"sluice.internal/sluice.git/actors/bucket"
	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/session/internal/txstate"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// With pool.share_databases a client uses neutral backends, which have logged in to
// backend.NeutralDatabase. Four rules keep its requests in its own database:
//
//   - A reset puts a neutral backend in the neutral database, and a request is sent only after
//     the server has confirmed a USE of the client's.
//   - A request therefore never carries a reset. The node sends that first, with the USE.
//   - With failover hosts, the batch with that USE also checks that the server is the database's
//     primary. The bucket's choice of a server is only a prediction.
//   - If a neutral backend fails the client in any way, the client uses backends that log in to
//     its own database for a while, and gets whatever answer the server has for those.

// unsharedFor is that while. After a database has moved to another listed server it is
// unsharedAfterMove, because one login finds the database for all of its clients.
const (
	unsharedFor       = time.Minute
	unsharedAfterMove = 2 * time.Second
)

// never is Pool.sharesFrom of a client that has stopped sharing for good.
const never = math.MaxUint32

// shares reports whether the client uses neutral backends. A branch does not, because it could not
// fall back to another backend.
func (p *Pool) shares() bool {
	return p.login.shareable && !p.conn.Lane().IsBeside() && (p.sharesFrom == 0 || p.conn.Age() >= time.Duration(p.sharesFrom)*time.Second)
}

// stopSharing makes the client use backends of its own database for a while.
func (p *Pool) stopSharing(while time.Duration, why error) {
	p.sharesFrom = uint32((p.conn.Age() + while) / time.Second)
	p.conn.Host().Log.Debug("database cannot use a shared connection; logging in to it directly",
		"bucket", p.conn.Bucket().ID, "user", p.login.key.User, "database", p.login.key.Database, "err", why)
}

// reportRoleError handles a server that may no longer be primary. Neutral backends serve many
// databases, so they are retired only if a login to the client's own reaches another server.
func (p *Pool) reportRoleError(s *backendSession, number int32) {
	p.lease.Conn.ReportRoleError(number, p.login.key.Database)
	switch why := fmt.Errorf("error %d", number); {
	case s.routed:
		p.stopSharing(unsharedAfterMove, why)
	case s.neutral:
		p.stopSharing(unsharedFor, why)
	}
}

// primaryCheck returns what must follow the setup of a backend that has the given settings.
func (l *backendLogin) primaryCheck(s *backendSession, has statement.Settings) string {
	if !s.routed || has.Database() != backend.NeutralDatabase {
		return ""
	}
	return backend.PrimaryCheck(l.key.Database)
}

// requireLoginDatabase keeps a request that calls ORIGINAL_DB_NAME() off a neutral backend, and its
// client from then on. It returns errPostponed, or lostLoginDatabase if the client cannot move now.
func (w preparation) requireLoginDatabase() error {
	if !w.s.neutral || !w.r.known().UsesLoginDatabase() {
		return nil
	}
	if !w.p.core.Free() {
		return lostLoginDatabase
	}
	w.p.sharesFrom = never
	return w.moveToOtherBackend()
}

// nameDatabase makes a request ask for a neutral backend, if the client uses those.
func (p *Pool) nameDatabase(req *bucket.Request) {
	if p.shares() {
		req.LoginDatabase, req.Key = req.Key.Database, req.Key.Neutral()
	}
}

// sharingRefused reports whether the server has refused the login of a neutral backend, as a
// logon trigger may. The client then stops sharing.
func (p *Pool) sharingRefused(req *bucket.Request, err error) bool {
	refused := (*backend.LoginError)(nil)
	if req.LoginDatabase == "" || !errors.As(err, &refused) {
		return false
	}
	p.stopSharing(unsharedFor, err)
	return true
}

var (
	errNotEntered    = errors.New("session: the server did not confirm a change of database")
	errResetAndCalls = errors.New("session: calls after sp_reset_connection would run outside the client's database")
)

// leaveNeutral handles the failure to prepare a neutral backend that was just acquired. It
// returns errPostponed if the request can try a backend of its own database.
func (w preparation) leaveNeutral(err error) error {
	if !errors.Is(err, errSettingsRefused) && !errors.Is(err, errNotEntered) && !errors.Is(err, errResetAndCalls) {
		return err
	}
	w.s.requireReset()
	if e, ok := errors.AsType[*tds.ServerError](err); ok && backend.RoleErrorOf(e) != 0 {
		w.p.reportRoleError(w.s, backend.RoleErrorOf(e))
	} else {
		w.p.stopSharing(unsharedFor, err)
	}
	return errPostponed
}

// prepareNeutral takes the place of restoreSession for a neutral backend, whether it was just
// acquired or not.
func (w preparation) prepareNeutral() (err error) {
	r := w.r
	switch {
	case r.effects()&statement.Resets != 0 && (r.rpc.Len() != 1 || !r.msg.complete):
		err = errResetAndCalls
	case r.run.fresh:
		err = w.restoreSettings()
	default:
		return w.returnToDatabase()
	}
	if err != nil && r.run.fresh {
		return w.leaveNeutral(err)
	}
	if err == nil && r.msg.reset { // claim has seen to it that the backend was reset
		w.finishReset()
	}
	return err
}

// inDatabase reports whether the request would run in the client's database if it were sent now.
// Where only the server knows that, the client's own USE has led there.
func (w preparation) inDatabase() bool {
	has, want := &w.s.settings, &w.r.judged.want
	if w.s.needsReset || w.r.msg.reset {
		return false
	}
	return want.Unknown().Has(statement.Database) || !has.Unknown().Has(statement.Database) && has.Database() == want.Database()
}

// returnToDatabase sends the client's reset to the backend that it holds, and brings that back to
// the client's database after any reset.
func (w preparation) returnToDatabase() error {
	p, r, s, want := w.p, w.r, w.s, &w.r.judged.want
	if w.inDatabase() {
		return nil
	}
	use, ok := statement.UseDatabase(*want, p.login.base)
	if !ok {
		return errNotEntered
	}
	q := query.Batch(roundtrip.Setup, use+p.login.primaryCheck(s, p.login.afterReset(s)), p.conn.Version())
	tds.SetTransaction(q.Body, r.msg.headers.Transaction)
	if r.msg.reset {
		q.Reset = r.msg.status & (tds.StatusReset | tds.StatusResetSkipTran)
		s.prepared.Forget()
	}
	result, err := r.Run(q)
	if r.msg.reset && (result.Reset || err == nil) {
		w.finishReset()
	}
	if err == nil {
		err = confirmDatabase(&result)
	}
	if err == nil {
		s.settings = s.settings.WithDatabase(want.Database())
	}
	return err
}

// confirmDatabase returns nil if the response to a batch with USE has reported the change.
func confirmDatabase(result *query.Result) error {
	switch {
	case result.Error != nil:
		return errors.Join(errSettingsRefused, result.Error)
	case result.Database == "":
		return errNotEntered
	}
	return nil
}

// finishReset records that the backend has had the reset which the request asks for. The request
// is sent without it, and its response starts with the acknowledgement.
func (w preparation) finishReset() {
	p, r := w.p, w.r
	if p.core.Open() && !r.keepsTransaction() {
		p.noteUndone(false)
		p.on(txstate.EvEnded)
		p.tran = deferred.Transaction{}
		r.setTransaction(0)
	}
	p.applyClientReset(r, p.conn.Now())
	p.recovery.Reset()
	w.s.user = p.resets.count
	r.msg.reset, r.run.resetAhead, r.response.prefixed = false, true, true
}
