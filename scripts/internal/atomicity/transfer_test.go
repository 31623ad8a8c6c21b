package atomicity

import (
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/internal/testing/queryfault"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
)

const (
	update       = "UPDATE entries SET amount = amount + @amount WHERE account = @account"
	updateParams = "@amount int, @account int"
	updateText   = "UPDATE entries SET amount = amount + %d WHERE account = %d"
	errorCheck   = "SELECT @@ERROR"
	readIdentity = "SELECT @@IDENTITY "
	innerCommit  = "COMMIT TRAN"
	setSavepoint = "SAVE TRAN Fee"
	undoFee      = "ROLLBACK TRAN Fee"
	setDateFirst = "IF 1 = 1 SET DATEFIRST 3 "

	// A transfer has its own accounts: for the debit, the credit, and a fee that it takes back.
	accountsPerTransfer = 3
	amount              = 10
	whole, nothing      = "-10 10 0", "0 0 0"
)

// An outcome is what a program believes about a transfer.
type outcome string

const (
	abandoned outcome = "abandoned"
	inDoubt   outcome = "in doubt"
	committed outcome = "committed"
	// Under XACT_ABORT, the timeout of a read has ended a transaction without writes, and the program has paused for so long
	// that its write is new work. That write is stored at once, as on a direct connection, and the program stops.
	withoutTransaction outcome = "continued without its transaction"
)

var permitted = map[outcome][]string{abandoned: {nothing}, inDoubt: {nothing, whole}, committed: {whole}}

// A transfer is one transaction.
type transfer struct {
	account  int // the first of its accounts
	outcome  outcome
	features []string
	sequel   *transfer // follows in autocommit mode, if the commit turns that on

	begun     bool // the program is past the requests that begin the transaction
	usedTable bool // a read or write has succeeded
	wrote     bool // it has an acknowledged write, and the program has not asked to end it
	stored    bool // it has had an acknowledged write of a permanent table
	failed    bool // the program skips the remaining statements
	cutShort  bool // the same after a skipped write, but the program commits
	ended     bool // the program believes that it needs no rollback
	aborted   bool // the program has continued after a timeout under XACT_ABORT
	intricate bool // a new transaction could not continue it

	calm           bool   // its only faults are inspections; the others would end most transfers before one
	opaque         string // the last request form whose effects only the server knows, until the program waits for an inspection
	releasesBefore int64  // site.releases after that form
}

func (s *site) newTransfer() *transfer {
	return &transfer{account: s.openAccounts(accountsPerTransfer), outcome: abandoned}
}

func (p *program) uses(feature string) { p.transfer.features = append(p.transfer.features, feature) }

func (p *program) audit(t *transfer) {
	if stored := p.balances(t.account, accountsPerTransfer); t.outcome != withoutTransaction && !slices.Contains(permitted[t.outcome], stored) {
		p.violate("the transfer from account %d is %s, and the balances are %s", t.account, t.outcome, stored)
	}
}

func (p *program) runTransfer() {
	t := p.transfer
	p.trace.add("the transfer from account %d", t.account)
	t.calm = p.inspects && !p.oneIn(3)
	switch f := p.chooseQueryFault(); {
	case t.calm:
	case f.Queries > 0:
		p.relay.injector.Arm(f)
		defer p.relay.injector.Arm(queryfault.Fault{})
	default:
		p.relay.setTrap(p.chooseTrap())
	}
	defer p.relay.setTrap(trap{})
	if p.mode.commit.send == nil {
		p.read()
		p.moveMoneyAtOnce()
		return
	}
	cursor := 0
	if !p.autocommitOff && (p.oneIn(8) || p.mode.implicit && p.oneIn(2)) {
		cursor = p.openCursor(t.account)
	}
	dropOldTable := p.createOldTable()
	p.begin()
	t.begun = true
	dropOldTable()
	p.moveMoney(cursor)
	p.permitRollback()
	if !p.oneIn(8) {
		p.commit(p.mode.commit)
	}
	t.usedTable = false
	t.opaque = ""
	if !t.ended {
		p.abandon()
	}
	switch {
	case p.mode.switches && t.outcome == committed:
		p.autocommitOff = false
		p.transfer = t.sequel
		p.transfer.calm = t.calm
		p.uses(writeAfterSwitch)
		p.moveMoneyAtOnce()
	case p.mode.on.send != nil:
		p.insist(p.mode.on)
		p.autocommitOff = false
	}
}

const writeAfterSwitch = "a write after turning autocommit on"

// moveMoneyAtOnce runs the transfer as one statement in autocommit mode.
func (p *program) moveMoneyAtOnce() {
	from := p.transfer.account
	q := batch(fmt.Sprintf("INSERT entries (account, amount) VALUES (%d, %d), (%d, %d)", from, -amount, from+1, amount))
	q.alone = true
	p.commit(q)
	p.inTransaction = false
	if p.transfer.outcome != committed {
		p.abandonWrite()
	}
}

// step runs a statement of the transfer, unless an earlier one has failed.
func (p *program) step(q request) result {
	t := p.transfer
	if t.failed || t.cutShort {
		return result{canceled: true}
	}
	t.intricate = t.intricate || p.needsItsTransaction(q)
	r := p.sendAndRetry(q)
	t.failed = !p.accepts(r) || t.outcome == withoutTransaction
	if t.aborted && !q.stores() && r.succeeded() && time.Since(p.history.lastSkip) >= newWorkPause {
		t.failed = true // a pause and a read begin new work, so the program must not continue this transfer
	}
	if r.timeout != "" && p.policy == ignoresTimeouts {
		p.ignoreTimeout(q)
	}
	if q.writes && r.succeeded() {
		t.wrote = true
		t.stored = t.stored || q.stores()
		t.usedTable = true
	}
	ignoredTimeout := r.timeout != "" && p.policy == ignoresTimeouts
	refused := errorNumber(r.Response) >= firstSluiceError && p.policy != startsOver
	if q.stores() && (ignoredTimeout || refused) && p.oneIn(2) {
		t.failed = false
		t.cutShort = true
	}
	t.ended = p.policy == startsOver && r.skipped()
	return r
}

// ignoreTimeout continues the transfer as if its last statement q had succeeded. After a read, the user may also take a
// break and read again, which lets the transfer commit.
func (p *program) ignoreTimeout(q request) {
	p.transfer.failed = false
	p.transfer.aborted = p.xactAbort
	p.uses("an ignored timeout")
	if p.faults.IntN(12) == 0 {
		p.upgrade()
		p.seen.add("an upgrade after an ignored timeout")
	}
	if (skip{effect: p.effectOf(q)}).onlyRead() && !p.xactAbort && p.faults.IntN(4) > 0 {
		testwait.Pause(p.t.Context(), newWorkPause+reactionTime)
		p.step(batch("SELECT id FROM rates"))
	}
}

func (p *program) begin() {
	m := p.mode
	switch {
	case m.begin.send != nil:
		if !m.managed || p.client.Transaction == 0 {
			p.step(beginning(m.begin))
		}
		return
	case p.autocommitOff:
	case m.implicit:
		p.insist(m.off)
	default:
		p.step(beginning(m.off)) // if it fails, the rollback begins the next transaction
	}
	p.autocommitOff = true
}

func (p *program) commit(q request) {
	t := p.transfer
	if t.failed || p.disconnected {
		return
	}
	t.outcome = inDoubt
	r := p.sendAndRetry(q)
	t.ended = p.accepts(r)
	if errorNumber(r.Response) == incompleteTransaction || q.alone && r.skipped() && !p.disconnected {
		t.outcome = abandoned
	}
	if !r.succeeded() {
		return
	}
	t.outcome = committed
	p.audit(t) // now, because a later commit could store it
	for _, feature := range append(p.habits(), t.features...) {
		p.seen.add("a commit with " + feature)
	}
	if p.relay.failedQueries.Load() > 0 {
		p.seen.add("a commit after " + failedQuery)
	}
	for _, event := range p.survived {
		p.seen.add("a commit after " + event)
	}
	p.survived = nil
}

// moveMoney runs the statements of the transaction. cursor is 0, or positioned on the debited account.
func (p *program) moveMoney(cursor int) {
	t := p.transfer
	for i, change := range []int{-amount, amount} {
		if p.oneIn(2 + 2*i) {
			p.read()
		}
		if p.inspects && i == 0 && !p.oneIn(4) {
			p.readOpaquely()
		}
		// Before an implicit transaction has begun, BEGIN would count twice and SAVE would fail.
		// After XACT_ABORT has rolled back, a BEGIN would be the start of the program's next transaction.
		open := func() bool { return (!p.mode.implicit || t.usedTable) && !t.aborted }
		nested := p.oneIn(6) && open()
		if nested {
			p.uses("nesting")
			p.step(batch(pick(p.choices, "BEGIN TRAN", "BEGIN TRAN Part")))
			if p.oneIn(2) {
				p.read()
			}
		}
		if p.oneIn(10) && open() {
			p.uses("a savepoint")
			p.step(batch(setSavepoint))
			p.write(t.account+2, 1)
			p.step(batch(undoFee))
		}
		if p.oneIn(10) {
			p.provokeError()
		}
		if p.oneIn(12) && cursor == 0 {
			cursor = p.openCursor(t.account + i)
		}
		if cursor != 0 {
			p.writeThrough(cursor, change)
			cursor = 0
		} else {
			p.write(t.account+i, change)
		}
		if nested {
			p.step(batch(innerCommit))
		}
	}
}

// read reads a table. Some variants make the node save, restore or read back session state.
func (p *program) read() {
	text := pick(p.choices, "", "", "", readIdentity, setDateFirst) + "SELECT id FROM rates"
	if p.step(batch(text)).succeeded() {
		p.transfer.usedTable = true
	}
}

func (p *program) write(account, change int) {
	if p.inspects && p.oneIn(3) {
		p.writeOpaquely(account, change)
		return
	}
	q := pick(p.choices,
		batch(fmt.Sprintf(updateText, change, account)),
		batch(fmt.Sprintf("INSERT entries (amount, account) VALUES (%d, %d)", change, account)),
		batch(fmt.Sprintf("EXEC post %d, %d", change, account)),
		rpc(tds.ProcExecuteSQL, textParam(update), textParam(updateParams), intParam(change), intParam(account)))
	if p.oneIn(2) && p.prepared != 0 {
		// For a call in SQL text, the node prepares the statement separately and replaces the handle.
		arguments := batch(fmt.Sprintf(", %d, %d", change, account))
		inText := batch(fmt.Sprint("EXEC sp_execute ", p.prepared, arguments.name))
		inText.suffix = arguments.suffix
		q = pick(p.choices, inText, rpc(tds.ProcExecute, intParam(p.prepared), intParam(change), intParam(account)))
	}
	q.writes = true
	p.step(q)
}

// openCursor returns a server cursor that is positioned on an account, or 0.
func (p *program) openCursor(account int) int {
	const keyset, optimistic, next = 1, 4, 2
	text := textParam(fmt.Sprint("SELECT id, amount FROM entries WHERE account = ", account))
	cursor := handleIn(p.step(rpc(tds.ProcCursorOpen, outputParam(0), text, outputParam(keyset), outputParam(optimistic), outputParam(0))).Response)
	if cursor == 0 || !p.step(rpc(tds.ProcCursorFetch, intParam(cursor), intParam(next), intParam(0), intParam(1))).succeeded() {
		return 0
	}
	return cursor
}

func (p *program) writeThrough(cursor, balance int) {
	const updateRow = 33
	p.uses("a cursor")
	q := rpc(tds.ProcCursor, intParam(cursor), intParam(updateRow), intParam(1), textParam("entries"), rig.AppendIntParam(nil, "@amount", balance))
	q.writes = true
	p.step(q)
	p.step(rpc(tds.ProcCursorClose, intParam(cursor)))
}

// provokeError inserts a duplicate key and reads @@ERROR. Only under XACT_ABORT does that end the transfer.
func (p *program) provokeError() {
	t := p.transfer
	if p.xactAbort {
		p.permitRollback()
	}
	if errorNumber(p.step(batch("INSERT rates VALUES (1)")).Response) != duplicateKey {
		return
	}
	t.failed = false
	if p.inspects && !p.xactAbort {
		p.noteOpaque("an error")
	}
	if r := p.step(batch(errorCheck)); r.succeeded() {
		p.seen.add(fmt.Sprint("@@ERROR in TDS ", p.client.Version))
		if value, _ := tds.ScalarText(r.Message.Payload, p.client.Version, false); value != fmt.Sprint(duplicateKey) {
			p.violate("@@ERROR is %q after a duplicate key", value)
		}
	}
	if p.xactAbort {
		t.failed = true
		t.ended = p.mode.implicit || p.mode.begin.send != nil // otherwise only a rollback begins the next transaction
	}
}
