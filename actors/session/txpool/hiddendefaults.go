package txpool

import (
	"sluice.internal/sluice.git/actors/session/txpool/query"
	"sluice.internal/sluice.git/actors/session/txpool/serversession"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/tds"
)

// Without VIEW DEFINITION, the node cannot see that a column has DEFAULT @@SPID, so an insert does not pin. A client that
// later selects its rows by @@SPID would miss them, or get another client's. This file refuses such a request.

const hiddenDefault = "the request compares @@SPID with a column whose default Sluice cannot read, and the client has inserted rows on a shared connection; grant VIEW DEFINITION"

// hiddenInserts has the tables that a client may have inserted into while code of their database was hidden.
type hiddenInserts struct {
	here   statement.TableBits // on the backend with this count, which no other client has used since
	shared statement.TableBits // before that
	count  uint32              // the number of such requests
}

// follow notes which backend the client has now.
func (h *hiddenInserts) follow(s *serversession.Session) {
	if s.HiddenInserts != h.count {
		h.shared |= h.here
		h.here = 0
	}
}

// checkHiddenDefaults records the request's inserts, and refuses it if it may look for earlier ones by another @@SPID.
func (w preparation) checkHiddenDefaults() error {
	c, r := w.c, w.r
	if r.msg.reset && c.resets.rare != nil {
		c.resets.rare.inserts = hiddenInserts{}
	}
	if !r.attempt.analysisGaps.Hidden || !r.analysis.want.Executes() || c.state.Silenced().Has(statement.SPID) {
		return nil
	}
	v := r.verdictSoFar()
	if c.resets.rare != nil {
		c.resets.rare.inserts.follow(w.s)
		if err := w.checkComparison(v); err != nil {
			return err
		}
	}
	if v.Effects&statement.Writes == 0 && !r.analysis.streamed || r.usesServerSPID(v) {
		return nil
	}
	inserts := &c.resets.needRare().inserts
	inserts.here |= r.insertTargets()
	inserts.count++
	w.s.HiddenInserts = inserts.count
	return nil
}

// checkComparison asks the server whether a column that a request with verdict v compares with @@SPID has a hidden default.
func (w preparation) checkComparison(v *statement.Verdict) error {
	c, r := w.c, w.r
	if c.resets.rare.inserts.shared == 0 || !v.ComparesSPID() {
		return nil
	}
	var compared statement.SPIDComparison
	r.forEachText(func(text []byte) { compared.Add(text, c.resets.rare.inserts.shared) })
	if len(compared.Tables) == 0 || len(compared.Columns) == 0 {
		return nil
	}
	if !r.queryWouldInterfere() {
		hidden, err := r.prober().HasHiddenDefault(&compared, &r.analysis.want, c.machine.Transaction())
		if query.IsServerError(err) { // the failure says nothing about the column, so the request waits and asks again
			return repeatable{err}
		}
		if !hidden || stopsSetup(err) {
			return err
		}
	}
	return refusedError{c.conn.Error(refusal.SPIDAlias, nil, hiddenDefault)}
}

func (r *request) insertTargets() (tables statement.TableBits) {
	if !r.forEachText(func(text []byte) { tables |= statement.InsertTargets(text) }) {
		return statement.AnyTables
	}
	return tables
}

// forEachText calls f for the buffered texts that the request runs. It reports whether the request runs nothing else.
func (r *request) forEachText(f func(utf16 []byte)) (all bool) {
	if r.msg.typ == tds.PacketSQLBatch {
		f(r.msg.body())
		return r.msg.complete
	}
	if !r.analysis.needsHandlePlan {
		return r.msg.typ != tds.PacketRPC
	}
	all = r.msg.complete
	for i := range r.rpc.Len() {
		switch call := r.rpc.At(i); {
		case call.HasText():
			f(call.Stmt.UTF16)
		case call.Runs() != nil:
			f(call.Runs())
		default:
			all = false
		}
	}
	return all
}
