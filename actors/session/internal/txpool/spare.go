package txpool

import (
	"errors"

	"sluice.internal/sluice.git/actors/session/internal/deferred"
	"sluice.internal/sluice.git/actors/session/internal/query"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/internal/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// A setup batch may end with a BEGIN, so that a deferred transaction costs no round trip of its
// own. The transaction is then spare. A request adopts it as the last step before it runs in it.
// Any other message is preceded by its rollback, so nothing else ever runs in a spare transaction.

const (
	beginSpare    = "BEGIN TRANSACTION"
	rollBackSpare = "IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION" // a reset may have ended it
)

var errSpareUnknown = errors.New("session: the server did not announce the start or end of a transaction")

// noteSpare records what a response says about the spare transaction. sent is when its request was.
func (s *backendSession) noteSpare(result *query.Result, sent deferred.Mark) {
	switch t := &result.Transaction; {
	case t.Opened():
		s.spare = deferred.Spare{Descriptor: t.Descriptor, Sent: sent}
	case t.Changed, result.Reset:
		s.spare = deferred.Spare{}
	}
}

// dropSpare rolls back the spare transaction, if there is one.
func (s *backendSession) dropSpare(server query.Runner, v tds.Version) error {
	if s.spare.Descriptor == 0 {
		return nil
	}
	q := query.Batch(roundtrip.Setup, rollBackSpare, v)
	tds.SetTransaction(q.Body, s.spare.Descriptor)
	result, err := server.Run(q)
	if s.noteSpare(&result, 0); err == nil && s.spare.Descriptor != 0 {
		return errSpareUnknown
	}
	return err
}

// dropSpareBefore is dropSpare unless q names the spare transaction, which only a batch that
// rolls it back does.
func (s *backendSession) dropSpareBefore(q *query.Request, server query.Runner, v tds.Version) error {
	if s.spare.Descriptor == 0 {
		return nil
	}
	if h, err := tds.DecodeAllHeaders(q.Body, v); err == nil && h.Transaction == s.spare.Descriptor {
		return nil
	}
	return s.dropSpare(server, v)
}

// takesSpare reports whether the client has a deferred transaction that a plain BEGIN can start in
// a session with some settings. The server must announce it, or its descriptor would not be known.
func (p *Pool) takesSpare(settings *statement.Settings) bool {
	if !p.core.Deferred() || !p.tran.Unnamed() {
		return false
	}
	server := &p.login.traits
	announces := p.conn.Version().AtLeast(tds.V72) && !server.Silent && !server.Leaves() && !server.Uncounted &&
		p.settings.Transactions != AskAlways && !p.learned.unannounced
	return announces && settings.Executes() && settings.WithIsolation(p.tran.Isolation()) == *settings
}

// beginsInSetup reports whether the request's setup batch can begin its transaction. Catalog
// queries must come before that.
func (w preparation) beginsInSetup() bool {
	return w.beginsDeferred() && !w.r.msg.reset && w.p.takesSpare(&w.r.judged.want)
}

// canAdopt reports whether the backend's spare transaction can be the client's.
func (w preparation) canAdopt() bool {
	p, s, want := w.p, w.s, &w.r.judged.want
	return p.tran.Fits(s.spare) && !s.needsReset && !w.r.msg.reset && s.settings == *want && p.takesSpare(want)
}
