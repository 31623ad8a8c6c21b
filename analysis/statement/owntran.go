package statement

// transactionControl is the BEGIN, COMMIT and ROLLBACK statements of a request, as Effects.
type transactionControl struct {
	own   Effects // in the text itself
	inner Effects // in dynamic SQL, and in stored code that may not end the transactions that it begins
}

// TransactionControl returns which of Begins, Commits and RollsBack the request has, apart from
// those of stored code that ends every transaction that it begins.
func (v *Verdict) TransactionControl() Effects { return v.tranControl.own | v.tranControl.inner }

// BeginsWithoutCommit reports whether the request begins a transaction that a later request is to commit. A COMMIT
// in called code does not end a transaction of the request's own text.
func (v *Verdict) BeginsWithoutCommit() bool {
	return v.lacksCommit || v.TransactionControl()&(Begins|Commits) == Begins
}

// transactionBalance finds out whether a text is self-contained: each BEGIN TRANSACTION reaches its
// COMMIT, unless an error or a ROLLBACK comes first. Any other control flow counts as unbalanced.
type transactionBalance struct {
	open       bool // the current statement is between a BEGIN and its COMMIT
	rolledBack bool // the current block has rolled the transaction back
	unbalanced bool
	depth      int // branchDepth at the BEGIN
}

// ownTransactions analyzes the transaction statements of a text.
type ownTransactions struct {
	tranBalance    transactionBalance
	begunVariables []string // variables that still hold the name of a BEGIN TRANSACTION
}

// noteTransactionControl runs at the start of each statement.
func (p *ownTransactions) noteTransactionControl(sc *scope, k keyword) {
	noteOpenTransaction(sc, k)
	t := &p.tranBalance
	switch k {
	case kwBegin:
		sc.tran = tranUnclear
		if !sc.mayNotRun() && !sc.tranMayHaveEnded {
			sc.tran = tranInside
		}
		sc.v.Effects |= Begins
		sc.v.tranControl.own |= Begins
		sc.v.lacksCommit = true
		*t = transactionBalance{open: true, depth: sc.branchDepth(), unbalanced: t.unbalanced || t.open || sc.guarded || sc.statementMayRepeat}
	case kwCommit:
		sc.tran, sc.tranMayHaveEnded = tranUnclear, true
		sc.v.Effects |= Commits
		sc.v.tranControl.own |= Commits
		sc.v.lacksCommit = false
		t.unbalanced = t.unbalanced || !t.open || sc.guarded || sc.branchDepth() != t.depth
		t.open = false
	case kwRollback:
		sc.v.Effects |= RollsBack
		sc.v.tranControl.own |= RollsBack
		t.rolledBack = t.rolledBack || !sc.guarded
	case kwSave:
		sc.v.Effects |= Saves
		sc.v.tranNames.savepoint = true
	case kwReturn, kwGoto:
		t.unbalanced = t.unbalanced || t.open && !t.rolledBack
	}
}

// noteBlockEnd runs after the END of each block.
func (p *ownTransactions) noteBlockEnd(sc *scope) {
	t := &p.tranBalance
	t.rolledBack = false
	t.unbalanced = t.unbalanced || t.open && sc.branchDepth() < t.depth
}

// balancesTransactions reports whether the text begins transactions, and ends them all.
func (p *ownTransactions) balancesTransactions(sc *scope) bool {
	return sc.v.tranControl.own&Begins != 0 && !p.tranBalance.open && !p.tranBalance.unbalanced && !sc.malformed
}
