package unserved

import (
	"sluice.internal/sluice.git/actors/prepared"
	"sluice.internal/sluice.git/actors/statement"
	"sluice.internal/sluice.git/tds"
)

// Step is what a request would do to an incomplete transaction.
type Step uint8

// The steps.
const (
	Continues     Step = iota // it may write or commit
	Reads                     // it only reads and takes locks, or is a driver's call that executes no statement
	MayRollBack               // it has a ROLLBACK that may not run, and otherwise only reads
	NamedRollback             // it starts with a ROLLBACK that has a name or is part of a branch, and otherwise only reads
	RollsBack                 // it starts by rolling back any open transaction
	Begins                    // it starts with BEGIN TRANSACTION
)

// HasRollback reports whether the request may roll back.
func (s Step) HasRollback() bool { return s == MayRollBack || s == NamedRollback || s == RollsBack }

// StepOfManager classifies a transaction manager request.
func StepOfManager(m *tds.TransMgr) Step {
	switch {
	case m.Type == tds.TMBegin:
		return Begins
	case m.Type != tds.TMRollback:
		return Continues
	case m.Name != "":
		return NamedRollback
	}
	return RollsBack
}

// StepOfText classifies a text that does more than read. onlyReads judges the text without its ROLLBACK statements.
func StepOfText(text statement.Restart, onlyReads func(utf16 []byte) bool) Step {
	switch {
	case text.Begins:
		return Begins
	case text.RollsBack && !text.Named && !text.Branches:
		return RollsBack
	case text.Rest == nil || !onlyReads(text.Rest):
		return Continues
	case text.RollsBack:
		return NamedRollback
	}
	return MayRollBack
}

// ExecutesNothing reports whether an RPC only prepares or frees statements, or fetches from or closes cursors.
func ExecutesNothing(rpc *prepared.Request) bool {
	for i := range rpc.Len() {
		switch rpc.At(i).Proc {
		case tds.ProcPrepare, tds.ProcUnprepare, tds.ProcCursorPrepare, tds.ProcCursorUnprepare, tds.ProcCursorFetch, tds.ProcCursorOption, tds.ProcCursorClose:
		default:
			return false
		}
	}
	return true
}

// PreparesWork reports whether an RPC prepares a statement that does more than read. If that call fails, the driver never
// executes the statement. So skipping the call skips the statement.
func PreparesWork(rpc *prepared.Request, onlyReads func(utf16 []byte) bool) bool {
	for i := range rpc.Len() {
		call := rpc.At(i)
		if (call.Proc == tds.ProcPrepare || call.Proc == tds.ProcCursorPrepare) && (!call.HasText() || !onlyReads(call.Stmt.UTF16)) {
			return true
		}
	}
	return false
}

// OnlyText returns the SQL text of an RPC that does nothing but execute one, or else nil.
func OnlyText(rpc *prepared.Request) []byte {
	switch call := &rpc.First; {
	case rpc.Len() != 1:
	case call.Proc == tds.ProcExecute:
		return call.Runs()
	case call.Proc == tds.ProcExecuteSQL, call.Proc == tds.ProcPrepExec:
		return call.Stmt.UTF16
	}
	return nil
}
