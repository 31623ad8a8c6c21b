package statement

// doBegin analyzes BEGIN TRANSACTION.
func (p *ownTransactions) doBegin(sc *scope) {
	toks := sc.toks[:sc.n]
	if len(toks) > 0 && toks[0].kw == kwTransaction { // after DISTRIBUTED
		toks = toks[1:]
	}
	p.noteTransactionName(sc, toks)
}

// doRollback analyzes ROLLBACK. Without a name it ends the transaction at all
// levels. With a name it may only return to a savepoint.
func (p *ownTransactions) doRollback(sc *scope) {
	toks := sc.toks[:sc.n]
	if len(toks) > 0 && (toks[0].kw == kwTransaction || equalsWord(toks[0].text, "WORK")) {
		toks = toks[1:]
	}
	if len(toks) == 0 && !sc.mayNotRun() && sc.tran != tranUnclear {
		sc.addEvent(event{kind: transactionRolledBack})
	}
	p.noteTransactionName(sc, toks)
	sc.v.rollsBackToName = sc.v.rollsBackToName || len(toks) > 0
	sc.tran, sc.tranMayHaveEnded = tranUnclear, true
}

// RollsBackToName reports whether a batch has a ROLLBACK that names a savepoint or a transaction.
func (v *Verdict) RollsBackToName() bool { return v.rollsBackToName }

// noteOpenTransaction updates r.v.leavesOpen at the start of each statement. An unconditional BEGIN
// TRANSACTION sets the flag. Any other statement except SET and DECLARE clears it. A write, for
// example, may fire a trigger that ends the transaction.
func noteOpenTransaction(sc *scope, k keyword) {
	begins := k == kwBegin && !sc.mayNotRun()
	sc.v.leavesOpen = begins || sc.v.leavesOpen && (k == kwSet || k == kwDeclare)
}

// LeavesTransactionOpen reports whether the request ends with an unconditional BEGIN TRANSACTION,
// followed at most by SET and DECLARE statements. Unless the request fails, a transaction is then
// certainly open.
func (v *Verdict) LeavesTransactionOpen() bool { return v.leavesOpen && v.Effects&Cut == 0 }
