package sessionpool

import (
	"math"
	"regexp"
	"strconv"

	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/session/internal/client"
	"sluice.internal/sluice.git/actors/session/internal/response"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// legacyTransaction estimates whether a TDS 7.1 client has a transaction open. Servers do not
// announce transactions in that version, and a query for @@TRANCOUNT would overwrite the client's
// @@ERROR. So the estimate comes from error messages and from the command codes in DONE tokens.
// When in doubt, the transaction counts as open.
type legacyTransaction struct {
	depth            uint16
	outerDepth       uint16 // transaction depth before the current batch statement or RPC
	implicit         bool   // IMPLICIT_TRANSACTIONS may be on, under which no token shows a BEGIN
	mayHaveSavepoint bool   // the transaction may have a savepoint
	mayWrite         bool   // the request calls code that may write; NOCOUNT would hide such writes
	rollsBackToName  bool   // the request may roll back to a savepoint or a named transaction
	endsIfOpen       bool   // the request's IF @@TRANCOUNT > 0 COMMIT or ROLLBACK has not run yet
	serial           uint8  // counts the transactions that have begun; see Pool.transactionID
}

// Commands in DONE tokens.
const (
	curCmdSelectInto  = 0xC2
	curCmdCreateTable = 0xC6
	curCmdDropTable   = 0xC7
	curCmdMerge       = 0x117
)

func (t *legacyTransaction) recordDone(d tds.Done) {
	failed := d.Status&(tds.DoneError|tds.DoneAttention) != 0
	if t.endsIfOpen && !failed && (d.CurCmd == tds.CurCmdBegin || d.Status&tds.DoneMore == 0) && d.CurCmd != tds.CurCmdCommit {
		t.depth, t.endsIfOpen = 0, false
	}
	switch d.CurCmd {
	case tds.CurCmdExecute:
		if t.depth == 0 && t.implicit && t.mayWrite {
			t.depth = 1
		}
	case tds.CurCmdInsert, tds.CurCmdUpdate, tds.CurCmdDelete, tds.CurCmdBulkInsert, curCmdMerge,
		curCmdSelectInto, curCmdCreateTable, curCmdDropTable:
		if t.depth == 0 && t.implicit {
			t.depth = 1
		}
	case tds.CurCmdBegin:
		if !failed && t.depth < math.MaxUint16 {
			t.depth++
		}
	case tds.CurCmdCommit:
		t.depth, t.endsIfOpen = max(t.depth, 1)-1, false
	case tds.CurCmdAbort:
		switch {
		case d.Kind == tds.TokenDoneInProc: // error 266 follows if the procedure has ended its caller's transaction
			t.depth = min(t.depth, t.outerDepth)
		case !failed && (!t.mayHaveSavepoint || !t.rollsBackToName):
			t.depth = 0
		}
	}
	if d.Kind != tds.TokenDoneInProc {
		t.outerDepth = t.depth
	}
}

// currentCount finds the last number in the text of error 266, in any language.
var currentCount = regexp.MustCompile(`(\d+)\D*$`)

func (t *legacyTransaction) recordError(e *tds.ServerError) {
	switch {
	case e.Number == 266: // a procedure has changed @@TRANCOUNT
		if m := currentCount.FindStringSubmatch(e.Text); m != nil {
			n, _ := strconv.ParseUint(m[1], 10, 16) // returns the maximum if the number is out of range
			t.depth = uint16(n)
		}
	case response.EndsTransaction(e.Number):
		t.depth = 0
	}
}

// inspectLegacyRequest inspects the first packet of a TDS 7.1 request.
func (p *Pool) inspectLegacyRequest(h tds.Header, payload []byte) {
	var v statement.Verdict
	judge, guarded, executes := statement.Judge{Version: tds.V71}, false, false
	switch h.Type {
	case tds.PacketSQLBatch:
		v = judge.Batch(payload, h.EOM(), v.Settings)
		text, ok := statement.ReadTransactionText(payload)
		guarded = ok && text.Guarded && h.EOM()
	case tds.PacketRPC:
		v = judge.RPC(payload, h.EOM(), v.Settings)
		rpc, err := prepared.Inspect(payload, h.EOM(), tds.V71)
		executes = err != nil || rpc.First.Proc == tds.ProcExecute
	}
	p.updateLegacy(func(t *legacyTransaction) {
		if h.Status&tds.StatusReset != 0 {
			t.depth = 0
		}
		before := t.implicit && h.Status&(tds.StatusReset|tds.StatusResetSkipTran) == 0
		t.implicit = v.Settings.MayBe(statement.ImplicitTransactions, before)
		t.mayHaveSavepoint = t.mayHaveSavepoint && t.depth > 0 || v.Effects&statement.Saves != 0
		t.mayWrite = executes || v.Effects&(statement.Writes|statement.Cut) != 0
		t.outerDepth = t.depth
		t.rollsBackToName = v.RollsBackToName() || !h.EOM()
		t.endsIfOpen = guarded
	})
}

// inspectLegacyToken inspects a token of a TDS 7.1 response.
func (p *Pool) inspectLegacyToken(token tds.Token, body []byte) error {
	switch token {
	case tds.TokenDone, tds.TokenDoneProc, tds.TokenDoneInProc:
		d, err := tds.DecodeDone(token, body, p.format.Version)
		if err != nil {
			return err
		}
		p.updateLegacy(func(t *legacyTransaction) { t.recordDone(d) })
	case tds.TokenError:
		e, err := tds.DecodeServerError(body, p.format.Version)
		if err != nil {
			return err
		}
		p.updateLegacy(func(t *legacyTransaction) { t.recordError(e) })
	}
	return nil
}

// updateLegacy applies a change, and records whether it began or ended the transaction.
func (p *Pool) updateLegacy(change func(*legacyTransaction)) {
	p.mu.Lock()
	was := p.legacy.depth > 0
	change(&p.legacy)
	open := p.legacy.depth > 0
	if open && !was {
		p.legacy.serial++
	}
	p.mu.Unlock()
	switch {
	case open && !was:
		p.conn.SetTransaction(client.NewTransaction)
	case was && !open:
		p.conn.SetTransaction(client.NoTransaction)
	}
}

// transactionID returns a number that distinguishes the open transaction from the next one. That is the descriptor in
// the request's headers, which TDS 7.1 lacks.
func (p *Pool) transactionID(headers *tds.AllHeaders) uint64 {
	if p.format.Version.AtLeast(tds.V72) {
		return headers.Transaction
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return 1 + uint64(p.legacy.serial)
}
