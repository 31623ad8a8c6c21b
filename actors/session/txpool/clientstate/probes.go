package clientstate

import (
	"errors"
	"hash/crc32"

	"sluice.internal/sluice.git/actors/session/txpool/lastvalues"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

// An idle client outside a transaction keeps its backend only for state that really exists. Probe
// queries check any uncertain state. They run at the end of a request, once no transaction is open.

// Probes lists the probe queries that must follow a response.
type Probes struct {
	TranCount    bool // a transaction may be open: call Conclusion.AskTransaction
	SessionState bool // other state is uncertain, or unanalyzed code has run: call Conclusion.Settle
}

// Any reports whether a probe is needed.
func (p Probes) Any() bool { return p.TranCount || p.SessionState }

// unannouncedTransactionPin names the pin for a transaction whose end the server would not report.
const unannouncedTransactionPin = "transaction not announced"

// announcements records whether the client's servers announce the transactions that T-SQL begins.
type announcements struct {
	seen   bool // a transaction was announced
	missed bool // a transaction began without an announcement
}

// observe learns from a response whether the server announces transactions with an ENVCHANGE token.
// It returns true if a transaction began without one. The last argument is true if a transaction
// was open before the request.
func (a *announcements) observe(o *lastvalues.Outcome, was bool) (unannounced bool) {
	switch t := &o.Response.Transaction; {
	case o.Type != tds.PacketTransMgr && t.Changed && t.Descriptor != 0:
		a.seen = true
	case t.Nesting.Begun() > 0 && !t.Changed && !was:
		a.missed = true
		return true
	}
	return false
}

// Announces reports whether the server would announce a transaction begun by a setup batch.
func (s *State) Announces() bool {
	return s.login.BeginsSpares() && !s.login.Policy.AlwaysAsks && !s.announces.missed
}

// NotAnnounced records that the server did not announce a setup batch's transaction.
func (s *State) NotAnnounced() { s.announces.missed = true }

// PlanProbes records what the request has left uncertain, and returns the probes that must run now. Call it once for
// each response.
func (c *Conclusion) PlanProbes() Probes {
	if !c.mayProbe() {
		return Probes{}
	}
	var p Probes
	if c.leavesDoubt() {
		p.TranCount = c.planTranCount()
	}
	p.SessionState = c.mustProbeSessionState() // after planTranCount, which may assume that a transaction is open
	return p
}

// mayProbe reports whether a probe is possible, and could let the client release its backend.
func (c *Conclusion) mayProbe() bool {
	s := c.state
	inAnnouncedTransaction := s.machine.Transaction() != 0 // the server will announce its end too
	awaitsBulkRows := s.PinnedBy(statement.BulkLoad)       // the server accepts no query
	return !c.Unparsed && !s.machine.Left() && !inAnnouncedTransaction && !awaitsBulkRows
}

// planTranCount handles a request that may have begun or ended a transaction without an announcement. It returns true
// if the node must query @@TRANCOUNT now. Otherwise the transaction counts as open, because the release of its backend
// would roll it back.
func (c *Conclusion) planTranCount() (queryNow bool) {
	switch {
	case c.Event.OutOfSync:
		// The session ends, and its driver must not resume it without the transaction.
	case c.certainlyOpen():
		// On Babelfish, a query between BEGIN and SET TRANSACTION ISOLATION LEVEL aborts the
		// transaction. So the node asks only once the transaction may have ended.
		c.state.clearDoubt()
	default:
		if s := c.state; s.doubt == 0 {
			s.server.Open.PrecedesDoubt = s.machine.Unannounced()
		}
		c.state.doubt = c.nextDoubt()
		c.recordExpectation()
		if !c.postponesTranCount() {
			return true
		}
	}
	c.assumeOpen()
	return false
}

// mustProbeSessionState reports whether the client may be pinned for state that it does not have, or the rules of its
// transactions are unknown.
func (c *Conclusion) mustProbeSessionState() bool {
	sessionEnds, inTransaction := c.Event.OutOfSync, c.Event.Unannounced
	if sessionEnds || inTransaction { // no answer could free the backend
		return false
	}
	return c.state.calls.anyUnread() || c.needsReadBack() || c.needsFlags() || c.MarkedByCancel()
}

// MarkedByCancel reports whether the client would be pinned only because the server marked its session
// unrecoverable after a cancel.
func (c *Conclusion) MarkedByCancel() bool {
	recovery := &c.state.server.Recovery
	return c.Response.Cancelled && !c.state.Pinned() && !recovery.Recoverable() && !recovery.Off()
}

// Settle runs the probes that could remove the client's pins. Call it only outside a transaction.
func (c *Conclusion) Settle(server *query.Prober) (err error) {
	s := c.state
	switch _, assumes := server.Server.(query.Assumer); {
	case c.needsReadBack():
		err = s.ReadBack(server)
		c.learn()
	case c.needsFlags() && !assumes:
		err = s.readFlags(server)
		c.learn()
	}
	c.adoptSettings(s.session.Settings)
	return err
}

// learn caches the options that have just been read back, so that the same report needs no further query.
func (c *Conclusion) learn() {
	c.cacheMisses.Learn(c.state.session.Settings, c.state.login.Policy.Server.readBacks.get())
}

func (c *Conclusion) needsReadBack() bool {
	if c.state.values.NeedsServer() {
		return false // a probe would destroy an @@ERROR or @@ROWCOUNT that the client may read on the server
	}
	return c.state.needsReadBack()
}

// needsFlags reports whether to read the ON/OFF options of a client that stays pinned whatever they are. If one of its
// requests is skipped, IMPLICIT_TRANSACTIONS and XACT_ABORT decide which later requests are refused, and an unknown option
// counts as ON. A failed request keeps its @@ERROR on the server, so the query follows the next successful one.
func (c *Conclusion) needsFlags() bool {
	const decisive = 1<<statement.ImplicitTransactions | 1<<statement.XactAbort
	s := c.state
	if s.session.Settings.Unknown()&decisive == 0 || c.Failed() {
		return false
	}
	return s.session.Settings.Executes() && !s.OutOfStep() && !s.values.NeedsServer() && !s.server.ReadBackPause.Active()
}

func (s *State) readFlags(server *query.Prober) error {
	err := s.values.SaveRowCount(&s.server.Values, server)
	if err == nil {
		err = server.ReadFlags(&s.session)
	}
	s.pauseAfterFailure(err)
	return err
}

// needsReadBack reports whether probe queries could remove the client's pins.
func (s *State) needsReadBack() bool {
	// A probe cannot end an unread-code pin. But if IMPLICIT_TRANSACTIONS is unknown, probe anyway.
	// Without that value the node cannot defer the client's next BEGIN, and the client would keep
	// the backend.
	beforeBegin := s.calls.anyUnread() && s.session.Settings.Unknown().Has(statement.ImplicitTransactions)
	return (beforeBegin || s.session.Readable()) && (!s.server.ReadBackPause.Active() || !s.server.ReadBackPause.Covers(readBackChecksum(&s.session)))
}

// readBackChecksum returns a checksum of the queries that a read-back would send. It is never 0.
func readBackChecksum(s *statement.State) uint32 {
	return max(crc32.ChecksumIEEE([]byte(s.ContextQuestion()+s.NarrowQuestion())), 1)
}

// ReadBack reads the uncertain state from the server.
func (s *State) ReadBack(server *query.Prober) error {
	// The probes overwrite @@ROWCOUNT. This client may read it next, or is probed only because a lookup is late.
	if needed := s.values.IsReader() || s.calls.anyUnread(); needed || s.server.Values.CountExpected() || s.Tables() != nil {
		err := s.values.SaveRowCount(&s.server.Values, server)
		refused := query.Answered(err) && !errors.Is(err, query.ErrCancelled)
		if err != nil && (needed || !refused) { // a count that is only expected is not worth a pin
			return err
		}
	}
	err := server.ReadBack(&s.session, &s.login.Policy.Server.narrowReadBack)
	s.pauseAfterFailure(err)
	return err
}

// pauseAfterFailure remembers a failure, so that the same probes are not sent again at once. It does not under FMTONLY
// or a similar option: the probes will work once the option is off.
func (s *State) pauseAfterFailure(err error) {
	if err != nil && !errors.Is(err, query.ErrCancelled) && s.session.Settings.Executes() {
		s.server.ReadBackPause.Failed(readBackChecksum(&s.session))
	}
}
