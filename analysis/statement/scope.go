package statement

// scope is what the passes over one text share: where the current token is, whether its statement runs, and the verdict
// so far. It has no pass's state. Passes get it as a parameter, because a stored pointer would move it to the heap.
type scope struct {
	scopeState
	flow
	toks [maxTokens]token // toks[:n] are the statement's tokens, without its first word
}

// scopeState is the part of a scope that is cleared for each text, together with its controlFlow.
type scopeState struct {
	syntax
	currentStatement
	nameResolution
	tracing

	j        Judge
	v        Verdict
	text     []byte // the whole text; nil if it is streamed
	params   parameters
	level    int  // the nesting of dynamic SQL
	nested   bool // the text has its own scope
	isModule bool // the text is a module's definition

	assigned         bool               // a setting was assigned, perhaps to its existing value
	setInInnerScope  Options            // which of Database and Language an inner scope has set
	argumentsPending bool               // a lock or a context value depends on a procedure's parameter, whose RPC value has not arrived yet
	moreUnread       map[Reference]bool // the elements of v.unread except the first, as a set
}

// currentStatement is the state of the statement that is being read.
type currentStatement struct {
	stmt         keyword // the statement's first keyword; noKeyword between statements
	collect      bool    // its handler needs its tokens
	n            int     // number of tokens in scope.toks
	copiedTokens int     // number of leading tokens whose text was copied out of the input buffer
	truncated    bool    // the statement has more than maxTokens tokens
	isBareCall   bool    // the statement is a call without the word EXEC
	inModuleBody bool    // the rest is a module's body, which is stored and not run

	callee        ObjectName // the procedure of the current EXEC
	firstArgToken int        // index in toks of its first argument
}

func (s *currentStatement) clearStatement() {
	s.stmt, s.n, s.copiedTokens = noKeyword, 0, 0
	s.collect, s.truncated, s.isBareCall = false, false, false
}

// mayNotRun reports whether a condition, a jump or an option may skip the current statement.
func (sc *scope) mayNotRun() bool { return sc.cond || sc.noExecOptions() != 0 }

// noteImplicitBegin records that a statement may begin a transaction where
// IMPLICIT_TRANSACTIONS is ON. A subquery counts as a statement.
func (sc *scope) noteImplicitBegin(k keyword) {
	if !sc.v.Settings.MayBe(ImplicitTransactions, false) {
		return
	}
	switch k {
	case kwSet, kwUse, kwDeclare, kwIf, kwPrint, kwBegin, kwCommit, kwRollback:
	default:
		sc.v.Effects |= Implicit
	}
}

// notePinEnded records that a pin has ended, or may have.
func (sc *scope) notePinEnded(e event) {
	if sc.cond && sc.noExecOptions() == 0 && sc.undo(e) {
		return
	}
	switch cond := sc.mayNotRun(); {
	case sc.noExecOptions()&^sc.v.Settings.unknown != 0, cond && e.kind == pinsAllEnded:
		return
	case cond:
		e.kind = pinMayHaveEnded
	case e.kind != pinsAllEnded:
		e.kind = pinEnded
	}
	sc.addEvent(e)
}

// noExecOptions returns the options that are or may be ON and keep statements
// from executing.
func (sc *scope) noExecOptions() Options { return sc.v.Settings.noExecOptions() }

func (s *Settings) noExecOptions() Options { return (s.on | s.unknown) & noExecMask }

// assign makes next the current settings. Set cond if the statement might not run: each option that it
// would change then becomes unknown, in *next too.
func (sc *scope) assign(next *Settings, cond bool) {
	sc.assigned = true
	d := diff(&sc.v.Settings, next)
	if d == 0 {
		return
	}
	if cond {
		sc.noteOptionValues(d, next)
		*next = next.Forget(d)
	} else if lost := d & next.unknown; lost != 0 {
		sc.noteOptionValues(lost, next)
	}
	sc.v.Settings = *next
	sc.v.varied |= diff(&sc.v.initial, next)
}
