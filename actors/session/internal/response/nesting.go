package response

import (
	"math"
	"regexp"
	"strconv"

	"sluice.internal/sluice.git/tds"
)

// Nesting follows @@TRANCOUNT by DONE and ERROR tokens, for sessions whose transactions are not announced, as in
// TDS 7.1. It is an estimate: NOCOUNT hides the tokens of a procedure, and no token shows that XACT_ABORT has ended
// a transaction. The caller decides what to assume in doubt, and passes that to Begin and Set.
//
// The zero value is a session without a transaction.
type Nesting struct {
	depth  uint16
	outer  uint16 // the depth before the current batch statement or RPC
	begun  uint16 // see Begun
	serial uint8  // counts the outermost transactions that have begun
	hints  Hints
}

// Hints are facts about a request that its tokens do not show.
type Hints uint8

const (
	// Implicit means that IMPLICIT_TRANSACTIONS is on, so a statement begins a transaction without a token.
	Implicit Hints = 1 << iota
	// CallsWrite means that a procedure call counts as a write, because NOCOUNT would hide one.
	CallsWrite
	// PartialRollback means that a ROLLBACK returns to a savepoint.
	PartialRollback
	// EndsIfOpen means that the request starts with IF @@TRANCOUNT > 0 COMMIT or ROLLBACK.
	EndsIfOpen
)

// If returns h if the condition holds, and otherwise no hints.
func (h Hints) If(condition bool) Hints {
	if condition {
		return h
	}
	return 0
}

// TranCountChanged is the error for a procedure that returns with another @@TRANCOUNT.
const TranCountChanged = 266

// Commands in DONE tokens.
const (
	curCmdSelectInto  = 0xC2
	curCmdCreateTable = 0xC6
	curCmdDropTable   = 0xC7
	curCmdMerge       = 0x117
)

// Depth returns the estimate of @@TRANCOUNT.
func (n *Nesting) Depth() int { return int(n.depth) }

// Begun returns how many BEGIN statements of the current request have no later COMMIT or ROLLBACK.
func (n *Nesting) Begun() int { return int(n.begun) }

// ID returns a nonzero number that distinguishes the open transaction from the next one, like a descriptor.
func (n *Nesting) ID() uint64 { return uint64(n.serial) + 1 }

// Begin prepares for the tokens of a request.
func (n *Nesting) Begin(h Hints) {
	n.hints = h
	n.outer = n.depth
	n.begun = 0
}

// Set corrects the estimate. A rise from 0 is a new transaction.
func (n *Nesting) Set(depth int) {
	if n.depth == 0 && depth > 0 {
		n.serial++
	}
	n.depth = uint16(min(max(depth, 0), math.MaxUint16))
}

// Open records that a transaction is open.
func (n *Nesting) Open() { n.Set(max(n.Depth(), 1)) }

// Done records a DONE, DONEPROC or DONEINPROC token.
func (n *Nesting) Done(d tds.Done) {
	failed := d.Status&tds.DoneError != 0
	completed := !failed && d.Status&tds.DoneAttention == 0
	if n.hints&EndsIfOpen != 0 && completed && (d.CurCmd == tds.CurCmdBegin || d.Status&tds.DoneMore == 0) && d.CurCmd != tds.CurCmdCommit {
		n.hints &^= EndsIfOpen
		n.Set(0)
	}
	switch d.CurCmd {
	case tds.CurCmdExecute:
		if n.hints&CallsWrite != 0 {
			n.beginImplicit()
		}
	case tds.CurCmdInsert, tds.CurCmdUpdate, tds.CurCmdDelete, tds.CurCmdBulkInsert, curCmdMerge,
		curCmdSelectInto, curCmdCreateTable, curCmdDropTable:
		n.beginImplicit()
	}
	if !failed {
		n.recordStatement(d)
	}
	if d.Kind != tds.TokenDoneInProc {
		n.outer = n.depth
	}
}

func (n *Nesting) beginImplicit() {
	if n.hints&Implicit != 0 {
		n.Open()
	}
}

func (n *Nesting) recordStatement(d tds.Done) {
	switch d.CurCmd {
	case tds.CurCmdBegin:
		n.beginImplicit() // under IMPLICIT_TRANSACTIONS, even the first BEGIN is nested
		n.Set(n.Depth() + 1)
		n.begun = min(n.begun, math.MaxUint16-1) + 1
	case tds.CurCmdCommit:
		n.hints &^= EndsIfOpen
		n.Set(n.Depth() - 1)
		n.begun = max(n.begun, 1) - 1
	case tds.CurCmdAbort:
		n.begun = 0
		if d.Kind == tds.TokenDoneInProc { // error 266 follows if the procedure has ended its caller's transaction
			n.Set(int(min(n.depth, n.outer)))
		} else if n.hints&PartialRollback == 0 {
			n.Set(0)
		}
	}
}

// currentCount finds the last number in the text of error 266, in any language.
var currentCount = regexp.MustCompile(`(\d+)\D*$`)

// Error records an ERROR token.
func (n *Nesting) Error(e *tds.ServerError) {
	switch {
	case e.Number == TranCountChanged:
		if m := currentCount.FindStringSubmatch(e.Text); m != nil {
			depth, _ := strconv.ParseUint(m[1], 10, 16) // returns the maximum if the number is out of range
			n.Set(int(depth))
		}
	case EndsTransaction(e.Number):
		n.Set(0)
	}
}
