package serversession

import (
	"bytes"

	"sluice.internal/sluice.git/actors/session/txpool/deferred"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// Servers announce no transactions in TDS 7.1, so a batch that begins a spare transaction (spare.go)
// reports the outcome with a PRINT. The transaction is deferred.Unconfirmed as soon as any message that could
// begin or end it is sent. Only a complete response without an error changes that. So whatever fails or is
// canceled, the transaction is rolled back before the next request, and no client adopts it.

// reportBegunSQL is the last statement of a batch that begins a spare transaction.
// PRINT returns no rows, and leaves @@ROWCOUNT at 0 as BEGIN does.
const (
	begunMessage   = "sluice: one transaction is open"
	reportBegunSQL = "IF @@TRANCOUNT = 1 PRINT '" + begunMessage + "'"
)

var begunMessageUTF16 = tds.AppendUTF16(nil, begunMessage)

// ReportsSpares reports whether the node may begin a transaction in advance (a spare; see spare.go) under
// TDS 7.1. The server then sends no ENVCHANGE for it, so the batch confirms it with reportBegunSQL.
func (l *Login) ReportsSpares() bool {
	return !l.Format.Version.AtLeast(tds.V72) && l.ReleasesTransactions()
}

// AcceptsSpares reports whether a setup batch may begin a spare transaction in this session. It is false once
// such a batch has succeeded without printing begunMessage. That happens if the server's "user options" turn
// IMPLICIT_TRANSACTIONS on, so that BEGIN raises @@TRANCOUNT to 2.
func (s *Session) AcceptsSpares() bool { return !s.missedBegunReport }

func reportsSpare(kind roundtrip.Kind) bool {
	return kind == roundtrip.SetupBeginReported || kind == roundtrip.BeginAheadReported
}

func isBegunReport(t tds.Token, body []byte) bool {
	return t == tds.TokenInfo && bytes.Contains(body, begunMessageUTF16)
}

// markSpareUnconfirmed marks an unannounced spare transaction as unconfirmed. Call it before any message is sent.
func (s *Session) markSpareUnconfirmed(kind roundtrip.Kind) {
	if reportsSpare(kind) || s.spare.Report != deferred.NoSpare {
		s.spare = deferred.Spare{Report: deferred.Unconfirmed}
	}
}

// noteBegunReport records what a complete response proves about an unannounced spare transaction.
func (s *Session) noteBegunReport(in *queryResponse, sent deferred.Timestamp) {
	switch begins := reportsSpare(in.request.Kind); {
	case s.spare.Report == deferred.NoSpare, in.Failed, in.Cancelled:
	case begins && in.reportedBegun:
		s.spare = deferred.Spare{Sent: sent, Report: deferred.Confirmed}
	case begins:
		s.missedBegunReport = true
	case in.request.EndsSpare:
		s.spare = deferred.Spare{}
	}
}
