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

// branchDepth returns how many of the open blocks run only under a condition.
func (r *reader) branchDepth() (depth int) {
	for i := range r.frameCount {
		if r.frames[i].guarded || r.frames[i].catch {
			depth++
		}
	}
	return depth + r.overflowFrames
}

// noteTransactionControl runs at the start of each statement.
func (r *reader) noteTransactionControl(k keyword) {
	t := &r.tranBalance
	switch k {
	case kwBegin:
		r.v.tranControl.own |= Begins
		r.v.lacksCommit = true
		*t = transactionBalance{open: true, depth: r.branchDepth(), unbalanced: t.unbalanced || t.open || r.guarded || r.statementMayRepeat}
	case kwCommit:
		r.v.tranControl.own |= Commits
		r.v.lacksCommit = false
		t.unbalanced = t.unbalanced || !t.open || r.guarded || r.branchDepth() != t.depth
		t.open = false
	case kwRollback:
		r.v.tranControl.own |= RollsBack
		t.rolledBack = t.rolledBack || !r.guarded
	case kwReturn, kwGoto:
		t.unbalanced = t.unbalanced || t.open && !t.rolledBack
	}
}

// noteBlockEnd runs after the END of each block.
func (r *reader) noteBlockEnd() {
	t := &r.tranBalance
	t.rolledBack = false
	t.unbalanced = t.unbalanced || t.open && r.branchDepth() < t.depth
}

// balancesTransactions reports whether the text begins transactions, and ends them all.
func (r *reader) balancesTransactions() bool {
	return r.v.tranControl.own&Begins != 0 && !r.tranBalance.open && !r.tranBalance.unbalanced && !r.malformed
}
