package serversession

import (
	"cmp"
	"errors"

	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// A setup batch may end with a BEGIN, so that a deferred transaction costs no round trip of its
// own. The transaction is then a spare: it belongs to no client yet. A request adopts it as the
// last step before running. Any other message is preceded by its rollback, so nothing but the
// query of RunKeepingSpare ever runs in a spare transaction. For TDS 7.1, see also reported.go.

const rollbackSQL = "IF @@TRANCOUNT > 0 ROLLBACK TRANSACTION" // a reset may have ended the transaction

// ErrSpareUnknown means that a setup batch cannot begin transactions on this server.
var ErrSpareUnknown = errors.New("session: the server did not announce the start or end of a transaction")

// BeginsSpares reports whether setup batches may begin transactions that the server announces, so
// that their descriptors are known.
func (l *Login) BeginsSpares() bool {
	return l.Format.Version.AtLeast(tds.V72) && !l.Traits.Silent && !l.Traits.Leaves() && !l.Traits.Uncounted
}

// ReleasesTransactions reports whether the server's transactions are known to work like those of SQL
// Server, so that one which has only read can be ended and begun again.
func (l *Login) ReleasesTransactions() bool {
	silent := l.Traits.Silent && l.Format.Version.AtLeast(tds.V72)
	return !silent && !l.Traits.Leaves() && !l.Traits.Uncounted && !l.Traits.OneLevel
}

// Spare returns the transaction that was begun in advance, if any.
func (s *Session) Spare() deferred.Spare { return s.spare }

// TakeSpare returns the transaction that was begun in advance, and transfers it to the owner.
func (s *Session) TakeSpare() (spare deferred.Spare) {
	spare, s.spare = s.spare, deferred.Spare{}
	return spare
}

// noteSpare records whether a response announced the start or end of the spare transaction. sent
// marks when the request was sent.
func (s *Session) noteSpare(result *query.Result, sent deferred.Timestamp) {
	switch t := &result.Transaction; {
	case s.spare.Report != deferred.NoSpare: // noteBegunReport tracks an unannounced spare transaction
	case t.Opened():
		s.spare = deferred.Spare{Descriptor: t.Descriptor, Sent: sent}
	case t.Changed, result.Reset:
		s.spare = deferred.Spare{}
	}
}

// DropSpare rolls back the transaction that was begun in advance, if there is one.
func (l *Link) DropSpare() error {
	s := l.Session
	if !s.spare.Exists() {
		return nil
	}
	q := l.rollbackRequest(s.spare.Descriptor)
	q.EndsSpare = true
	result, err := l.Run(q)
	s.noteSpare(&result, 0)
	if err == nil && s.spare.Exists() {
		return ErrSpareUnknown
	}
	return err
}

// RollBack rolls back the owner's transaction. descriptor is 0 if the server has not announced it.
func (l *Link) RollBack(descriptor uint64) error {
	result, err := l.Run(l.rollbackRequest(descriptor))
	return cmp.Or(err, result.Err())
}

func (l *Link) rollbackRequest(descriptor uint64) query.Request {
	batch := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: descriptor}, Text: rollbackSQL}
	return query.Request{Kind: roundtrip.RollBackSpare, Type: tds.PacketSQLBatch, Body: batch.Append(nil, l.version())}
}

// dropSpareBefore rolls back the spare transaction, if there is one, so that q does not run in it.
func (l *Link) dropSpareBefore(q *query.Request) error {
	if q.EndsSpare || q.InSpare {
		return nil
	}
	return l.DropSpare()
}
