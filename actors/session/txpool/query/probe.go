package query

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// maxResult bounds the response to a probe, in bytes.
const maxResult = 16 << 10

var errTooLong = errors.New("session: the response to a probe is too long")

var errRolledBack = errors.New("session: the server rolled back the client's transaction during an internal query")

// Prober asks a server about the state of a session.
type Prober struct {
	Server Runner
	Format response.Format
}

// batchIn returns the request for a batch. transaction is the descriptor of the open transaction, or
// 0.
func (p Prober) batchIn(kind roundtrip.Kind, transaction uint64, text string, keep int) Request {
	batch := tds.SQLBatch{Headers: tds.AllHeaders{Transaction: transaction}, Text: text}
	return Request{Kind: kind, Type: tds.PacketSQLBatch, Body: batch.Append(nil, p.Format.Version), Keep: keep, MayBegin: strings.HasPrefix(text, saveTranCount)}
}

func (p Prober) run(kind roundtrip.Kind, text string, keep int) (Result, error) {
	return p.Server.Run(p.batchIn(kind, 0, text, keep))
}

// queryValue runs a batch that returns one value, outside a transaction.
func (p Prober) queryValue(kind roundtrip.Kind, text string) (string, error) {
	return p.queryValueIn(kind, 0, text)
}

func (p Prober) queryValueIn(kind roundtrip.Kind, transaction uint64, text string) (string, error) {
	if assumer, ok := p.Server.(Assumer); ok {
		return assumer.Value(kind)
	}
	r, err := p.Server.Run(p.batchIn(kind, transaction, text, maxResult))
	switch {
	case err != nil:
		return "", err
	case r.Truncated:
		return "", errTooLong
	case r.Err() != nil:
		return "", r.Err()
	}
	return tds.ScalarText(r.Payload, p.Format.Version, p.Format.ColumnEncryption)
}

// Texts runs a batch that selects one column of text, in the given transaction (0 for none). ok is
// false if the response has more than limit bytes.
func (p Prober) Texts(kind roundtrip.Kind, transaction uint64, text string, limit int) (rows []string, ok bool, err error) {
	r, err := p.Server.Run(p.batchIn(kind, transaction, text, limit))
	switch {
	case r.Transaction.RolledBack && !r.Reset:
		err = errRolledBack
	case err == nil:
		err = r.Err()
	}
	if err != nil || r.Truncated {
		return nil, false, err
	}
	rows, err = tds.Texts(r.Payload, p.Format.Version, p.Format.ColumnEncryption)
	return rows, true, err
}

// Answered reports whether the backend is still usable after a probe that returned err. It remains
// usable after a server error or an unexpected result.
func Answered(err error) bool {
	unexpectedResult := errors.Is(err, tds.ErrNotScalar) || errors.Is(err, statement.ErrReadBack)
	return err == nil || IsServerError(err) || unexpectedResult || errors.Is(err, ErrCancelled)
}

const tranCount = "SELECT @@TRANCOUNT"

// tranCountKeepingRowCount is like tranCount, but also returns @@ROWCOUNT. In a transaction, it restores
// that value for the next request.
var tranCountKeepingRowCount = "DECLARE @r int, @n int SELECT @r = @@ROWCOUNT " + tranCount +
	" SELECT @r IF @@TRANCOUNT > 0 SELECT TOP (@r) @n = 1 FROM " + rowSource(MaxRows)

// TransactionState is the result of InTransaction.
type TransactionState struct {
	Open         bool     // also true if the query has failed
	Rows         RowCount // the value of @@ROWCOUNT before the query
	KeptRowCount bool     // the session still has that value
}

// InTransaction asks whether a transaction is open. With keepRowCount it tries to preserve @@ROWCOUNT.
func (p Prober) InTransaction(keepRowCount bool) (TransactionState, error) {
	if _, assumes := p.Server.(Assumer); keepRowCount && !assumes {
		values, _, err := p.Texts(roundtrip.TranCountKept, 0, tranCountKeepingRowCount, maxResult)
		switch {
		case IsServerError(err):
		case err != nil || len(values) == 0:
			return TransactionState{Open: true}, cmp.Or(err, tds.ErrNotScalar)
		default:
			return parseTransactionState(values), nil
		}
	}
	n, err := p.queryValue(roundtrip.TranCount, tranCount)
	return TransactionState{Open: n != "0"}, err
}

func parseTransactionState(values []string) TransactionState {
	const rowSourceSize = 100_000 // the size of rowSource(MaxRows)
	s := TransactionState{Open: values[0] != "0"}
	s.KeptRowCount = s.Open
	if rows, err := strconv.ParseUint(values[len(values)-1], 10, 64); len(values) == 2 && err == nil {
		s.Rows = CountOf(rows)
		s.KeptRowCount = s.Open && rows <= rowSourceSize
	}
	return s
}

// ReadBack queries the server to resolve what is uncertain in state: unknown options, unknown
// context values, and pins that may have ended. A pin stays if the server does not return its
// state. No transaction may be open.
//
// ReadBack first asks for all options, because a fixed text saves the server compilations. If that
// query fails, it asks for only the unknown options. If the second query succeeds, it sets the
// narrow flag, which makes later calls skip the first.
func (p Prober) ReadBack(state *statement.State, narrow *atomic.Bool) error {
	if assumer, ok := p.Server.(Assumer); ok {
		assumer.ReadBack(state)
		return nil
	}
	if err := p.readContext(state); err != nil {
		return err
	}
	ask := func(kind roundtrip.Kind, text string, recall func(string, time.Time) error) error {
		answer, err := p.queryValue(kind, withImplicitCommit(text, &state.Settings))
		if err != nil {
			return err
		}
		return recall(answer, time.Now())
	}
	text := state.Question()
	if text == "" {
		return nil
	}
	if !narrow.Load() {
		err := ask(roundtrip.ReadBack, text, state.Recall)
		if !IsServerError(err) && !errors.Is(err, statement.ErrReadBack) || state.NarrowQuestion() == text {
			return err
		}
	}
	err := ask(roundtrip.ReadBackNarrow, state.NarrowQuestion(), state.RecallNarrow)
	if err == nil {
		narrow.Store(true)
	}
	return err
}

// ReadFlags is like ReadBack, but resolves only the ON/OFF options, and is safe beside any pinned state.
func (p Prober) ReadFlags(state *statement.State) error {
	answer, err := p.queryValue(roundtrip.ReadBackNarrow, withImplicitCommit(statement.FlagsQuestion, &state.Settings))
	if err != nil {
		return err
	}
	return state.RecallFlags(answer, time.Now())
}

func (p Prober) readContext(state *statement.State) error {
	text := state.ContextQuestion()
	if text == "" {
		return nil
	}
	r, err := p.run(roundtrip.ReadContext, withImplicitCommit(text, &state.Settings), maxResult)
	if err != nil {
		return err
	}
	if r.Transaction.Opened() {
		return ErrBeganTransaction
	}
	if r.Error != nil {
		return r.Error
	}
	var values []tds.Value
	if !r.Truncated {
		if values, err = tds.Values(r.Payload, p.Format.Version, p.Format.ColumnEncryption); err != nil && !errors.Is(err, tds.ErrNotScalar) {
			return err
		}
	}
	state.LearnContext(values, time.Now())
	return nil
}

const saveTranCount = "DECLARE @open int SET @open = @@TRANCOUNT\n"

// withImplicitCommit wraps a probe's SQL if IMPLICIT_TRANSACTIONS may be ON, because the probe
// could then begin a transaction. The wrapper commits only if @@TRANCOUNT has risen, so the
// client's own transaction stays open.
func withImplicitCommit(probe string, s *statement.Settings) string {
	if !s.MayBe(statement.ImplicitTransactions, false) {
		return probe
	}
	return saveTranCount + probe + "\nIF @@TRANCOUNT > @open COMMIT TRAN"
}
