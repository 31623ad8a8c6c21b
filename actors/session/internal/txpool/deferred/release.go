package deferred

import (
	"strings"

	"sluice.internal/sluice.git/actors/statement"
)

// Release defers the client's transaction again, after the node has ended it on the server. The
// argument is the descriptor that the server had given it. The client keeps the descriptor that it
// knows, which for an implicit transaction is the server's.
func (t *Transaction) Release(server uint64) {
	switch {
	case t.server != server: // the node did not begin this transaction
		*t = Transaction{client: server, began: nextMark()}
	case server == 0: // without a descriptor, t may describe an earlier transaction
		t.began = nextMark()
	}
	t.server = 0
	// Leave isolation at 0, so that the next BEGIN uses the session's level. The client may have changed
	// that level since the transaction began.
	t.requested = options{name: t.options().name, released: true, inspected: t.Inspected()}.intern()
}

// Released reports whether statements have run in the transaction before it was deferred again. An
// application's own BEGIN TRAN counts as such a statement.
func (t *Transaction) Released() bool { return t.options().released }

// Inspected reports whether any release of the transaction has relied on the server's report that it had no writes or
// locks (package inspect). That report may not show a savepoint, so the transaction may have lost one.
func (t *Transaction) Inspected() bool { return t.options().inspected }

// SetInspected sets the result of Inspected.
func (t *Transaction) SetInspected(inspected bool) {
	if o := t.options(); o.inspected != inspected {
		o.inspected = inspected
		t.requested = o.intern()
	}
}

// BeginText returns SQL that leaves @@TRANCOUNT at 1 in a session with these settings and no
// transaction. name may be "".
//
// Under IMPLICIT_TRANSACTIONS, BEGIN raises @@TRANCOUNT to 2, so the client's one COMMIT would not commit.
// The text then adds an inner COMMIT, which only lowers the count.
func BeginText(s *statement.Settings, name string) string {
	text := "BEGIN TRANSACTION"
	if name != "" {
		text += " [" + strings.ReplaceAll(name, "]", "]]") + "]"
	}
	if s.MayBe(statement.ImplicitTransactions, false) {
		text += " IF @@TRANCOUNT > 1 COMMIT TRANSACTION"
	}
	return text
}
