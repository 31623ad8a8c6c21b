package serversession

import (
	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serverstate"
	"sluice.internal/sluice.git/tds"
)

// Tables is what a save or a restore of the owner's #tables has left in a session. A reset clears it.
type Tables struct {
	// Copy identifies the saved copy from which the session has tables, and Present lists those that it has, unchanged.
	// Copy is 0 if the session has only the tables that its owner's pins show.
	Copy    uint64
	Present []string
	// Partial means that other tables of that copy may exist in any state, as after a restore that has failed.
	Partial bool
	// Revert is a batch that gives the session its owner's options again. Unless it is "", the options are the node's,
	// and no request may run.
	Revert string
	// Inserted means that the node may have changed the identity values. It is set only with Revert.
	Inserted bool
	Restored bool // the running request has needed a restore
	// Marker is the table that detects a rollback of that restore, and Marked lists the restored tables.
	// Marker is "" unless that restore ran in a transaction.
	Marker string
	Marked []string
	// Reports is Session.Reports from before the node changed the options. It is set with Revert.
	Reports *serverstate.Tracker
}

// RunEndingSpare is Run for a batch that rolls back any spare transaction itself, which saves a round trip.
func (l *Link) RunEndingSpare(q query.Request) (query.Result, error) {
	s := l.Session
	if !s.spare.Exists() || q.Type != tds.PacketSQLBatch {
		return l.Run(q)
	}
	batch, err := tds.DecodeSQLBatch(q.Body, l.version())
	if err != nil {
		return query.Result{}, err
	}
	batch.Headers.Transaction, batch.Text = s.spare.Descriptor, rollbackSQL+"\n"+batch.Text
	q.Body, q.EndsSpare = batch.Append(nil, l.version()), true
	result, err := l.Run(q)
	s.noteSpare(&result, 0)
	if err == nil && !result.Failed && s.spare.Exists() {
		err = ErrSpareUnknown
	}
	return result, err
}

// RunKeepingSpare is Run for a batch that only reads the catalog without locks. It runs in any spare transaction, which
// the owner's request can then still adopt.
func (l *Link) RunKeepingSpare(q query.Request) (query.Result, error) {
	s := l.Session
	spare := s.spare
	savesFirst := s.owner.Values != nil && s.owner.Values.Unsaved(&s.Values) // Run would end the spare for that query
	if !spare.Exists() || spare.Report == deferred.Unconfirmed || s.needsReset || savesFirst {
		return l.RunEndingSpare(q)
	}
	if spare.Descriptor != 0 {
		tds.SetTransaction(q.Body, spare.Descriptor)
	}
	q.InSpare = true
	result, err := l.Run(q)
	if err == nil && !result.Failed {
		s.spare = spare
	}
	s.noteSpare(&result, 0)
	return result, err
}
