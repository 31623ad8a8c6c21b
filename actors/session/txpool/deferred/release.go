package deferred

import (
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
)

// Release defers the client's transaction again, after the node has ended it on the server. The
// argument is the descriptor that the server had given it. The client keeps the descriptor that it
// knows, which for an implicit transaction is the server's.
func (t *Transaction) Release(server uint64) {
	switch {
	case t.server != server: // the node did not begin this transaction
		*t = Transaction{client: server, began: nextTimestamp()}
	case server == 0: // without a descriptor, t may describe an earlier transaction
		t.began = nextTimestamp()
	}
	t.server = 0
	// Leave isolation at 0, so that the next BEGIN uses the session's level. The client may have changed
	// that level since the transaction began.
	t.requested = options{name: t.options().name, released: true, inspected: t.MayLackSavepoint()}.intern()
}

// Released reports whether statements have run in the transaction before it was deferred again. An
// application's own BEGIN TRAN counts as such a statement.
func (t *Transaction) Released() bool { return t.options().released }

// MayLackSavepoint reports whether a release may have discarded a savepoint. Such a release followed code that the
// node could not read, and relied on an inspection (package inspect), which may not show a savepoint.
func (t *Transaction) MayLackSavepoint() bool { return t.options().inspected }

// DoubtSavepoints makes MayLackSavepoint true until the transaction ends.
func (t *Transaction) DoubtSavepoints() {
	o := t.options()
	o.inspected = true
	t.requested = o.intern()
}

// Ended discards what the client's next transaction must not inherit, if the server has begun that one.
func (t *Transaction) Ended() {
	if o := t.options(); o.inspected || o.name != "" {
		o.inspected = false
		o.name = ""
		t.requested = o.intern()
	}
}

// BeginText returns SQL that leaves @@TRANCOUNT at 1 in a session with these settings and no
// transaction. name may be "".
//
// Under IMPLICIT_TRANSACTIONS, BEGIN raises @@TRANCOUNT to 2, so the client's one COMMIT would not commit.
// The text then adds an inner COMMIT, which only lowers the count. A name would belong to that inner level, so
// a named transaction begins while the option is off.
func BeginText(s *statement.Settings, name string) string {
	text := "BEGIN TRANSACTION"
	if name != "" {
		text += " " + sqlquote.Name(name)
	}
	switch {
	case !s.MayBe(statement.ImplicitTransactions, false):
		return text
	case name == "":
		return text + " IF @@TRANCOUNT > 1 COMMIT TRANSACTION"
	}
	return "IF @@OPTIONS & 2 = 0 " + text + " ELSE BEGIN SET IMPLICIT_TRANSACTIONS OFF " + text + " SET IMPLICIT_TRANSACTIONS ON END"
}
