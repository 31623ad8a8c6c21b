package statement

// Policy selects how to treat unseen code: procedures, and dynamic SQL from variables.
type Policy uint8

// The policies, which pool.procedures selects.
const (
	// TrustUnseen assumes that unseen code leaves no state except transactions, which the
	// response shows. The server restores SET options when a procedure ends. The client may
	// lose CONTEXT_INFO, session context, session-owned application locks, ##tables, global
	// cursors, trace flags and XML documents.
	TrustUnseen Policy = iota
	// PinUnseen keeps the client on its backend after the first unseen code.
	PinUnseen
)

// Effects is the set of a request's side effects, other than changes to settings and pins.
type Effects uint64

// Each effect's comment describes the request that has it.
const (
	// Identity: rows may have been inserted, so the next request may ask for
	// SCOPE_IDENTITY() or @@IDENTITY.
	Identity Effects = 1 << iota
	// Writes: rows were changed, so the next request may ask for @@ROWCOUNT.
	Writes
	// ReadsLast: the request reads @@ROWCOUNT, @@ERROR, @@IDENTITY or SCOPE_IDENTITY() as the
	// previous request left them.
	ReadsLast
	// Unseen: the request runs code that is not in its text. Triggers do not count.
	Unseen
	// Begins, Commits, RollsBack, Saves: transaction statements, for servers
	// that send no ENVCHANGE. They may be conditional.
	Begins
	Commits
	RollsBack
	Saves
	// Implicit: IMPLICIT_TRANSACTIONS may be ON, and a statement may begin a
	// transaction.
	Implicit
	// Handles: the request uses prepared statement handles, as with sp_execute or sp_unprepare
	// inside a batch.
	Handles
	// Resets: the request is an RPC of sp_reset_connection, which resets the session unless it fails.
	Resets
	// Bulk: the request has INSERT BULK, whose rows follow in a separate message.
	Bulk
	// OpensCursor: the request is an RPC that returns a cursor handle. The pin is named
	// cursorName(0) until State.NameCursor renames it.
	OpensCursor
	// Cut: the text was not read to its end.
	Cut
	// Private: the request may fire triggers that are not analyzed (DDL triggers, or triggers that
	// the login cannot see). Such a request counts as a write when MARS runs it on another
	// connection.
	Private
	// BatchIdentity: like Identity, but at batch scope, which SCOPE_IDENTITY()
	// in later batches shares.
	BatchIdentity
	// Remembered: the request may change @@FETCH_STATUS or @@CURSOR_ROWS.
	Remembered
	// ReadsScopeIdentity, ReadsRemembered: the request reads SCOPE_IDENTITY(), or else @@IDENTITY or a value listed
	// under Remembered. The value may come from an earlier request even if this one inserts rows.
	ReadsScopeIdentity
	ReadsRemembered
	// NeedsFetchStatus, NeedsCursorRows: the request may read @@FETCH_STATUS or @@CURSOR_ROWS as an earlier request left it.
	NeedsFetchStatus
	NeedsCursorRows
	// Uncounted: the response does not determine the final @@ROWCOUNT. This applies to a text that
	// ends with a system procedure, a DECLARE with a value, or a condition that may reset an earlier count.
	// It also applies to a text with its own scope, if it sets NOCOUNT
	// or its last statement might not report a row count.
	Uncounted
	// LeavesLast: the request may run no statement that sets @@ROWCOUNT and @@ERROR, so they
	// may keep the previous request's values.
	LeavesLast

	// NeedsRowCount, NeedsError, NeedsIdentity, NeedsScopeIdentity: the request reads @@ROWCOUNT,
	// @@ERROR, @@IDENTITY or SCOPE_IDENTITY() before any of its own statements can have set that value.
	NeedsRowCount
	NeedsError
	NeedsIdentity
	NeedsScopeIdentity
	// Inserts: like Identity, but the inserting statement is in the request's own text, not in stored code.
	Inserts

	// NeedsEarlier combines the effects of reading a value that an earlier request has set.
	NeedsEarlier = NeedsRowCount | NeedsError | NeedsIdentity | NeedsScopeIdentity

	// Transactions combines all effects on transactions that a text can have.
	Transactions = Begins | Commits | RollsBack | Saves | Implicit
)

// Verdict is the analysis of a request. It is valid for the settings that the
// request was analyzed with.
type Verdict struct {
	// Settings are the client's settings after the request, if it had no error.
	Settings Settings
	Effects  Effects
	// Digest is the digest of the text. It is set if the request changes pins
	// or settings.
	Digest string

	varied            Options // options that differed from their initial value at some point
	reported          Options // which of Database and Language the response will report
	scoped            Options // which of Database and Language an inner scope has set
	events            []event
	assignments       []assignment // the last values of what Settings do not show; see assignments.go
	unread            []Reference
	changedDatabases  []string        // databases whose objects or permissions the request may change
	changedObjects    *[]ObjectChange // objects whose code the request may change; may be nil
	unnamedChange     bool            // the request may change objects that are not listed in changedObjects
	defines           bool
	replacesDatabase  bool // the request may replace a whole database
	dropsDatabase     bool // the request may drop a database; see DropsDatabase
	rollsBackToName   bool // a ROLLBACK names a savepoint or a transaction
	leavesOpen        bool // the request begins a transaction and runs no query in it; see LeavesTransactionOpen
	lacksCommit       bool // no COMMIT follows the last BEGIN TRANSACTION
	namesObjects      bool
	sessionInfo       sessionInfoReads
	hidesErrors       bool // unread or unreadable code ran inside TRY, which hides its errors
	passesCode        bool // an unread procedure gets an argument that would have an effect as part of dynamic SQL
	setsContextKey    bool // the request sets a session context key, perhaps to its tracked value
	compacted         bool // events were replaced by their net effect
	mayCall           bool // the request may run a procedure or dynamic SQL; see Rejected
	endsConditionally bool
	tranControl       transactionControl
	tranNames         controlNames
	cursor            cursorUse
	reads             readAnalysis
	tables            *TableReach // nil without Judge.FollowsTables
	initial           Settings    // the settings before the request
}

// Harmless reports whether the request leaves settings and pins unchanged.
func (v *Verdict) Harmless() bool {
	mayPin := len(v.events) > 0 || len(v.unread) > 0 || v.cursor.writes
	return v.varied == 0 && !mayPin && v.Effects&Resets == 0
}

// ChangesSession reports whether the request changes settings or other state that later requests may
// rely on. Unreadable code counts, but code that is not read yet does not.
func (v *Verdict) ChangesSession() bool { return v.ChangesKnownState() || v.runsUnseenCode() }

// ChangesKnownState is ChangesSession without the unreadable code.
func (v *Verdict) ChangesKnownState() bool {
	for i := range v.events {
		e := &v.events[i]
		lasts := e.kind != transactionRolledBack && e.kind != pinTransient && e.kind != pinUndone
		if lasts && e.reason != UnseenCode && !e.isFetchPin() {
			return true
		}
	}
	return v.varied != 0 || v.Effects&Resets != 0
}

// Changes returns the options that the request sets to new values.
func (v *Verdict) Changes() Options { return v.varied }

// Pins reports whether the request makes a pin or ends one.
func (v *Verdict) Pins() bool {
	for i := range v.events {
		if k := v.events[i].kind; k != transactionRolledBack && k != keySet {
			return true
		}
	}
	return len(v.unread) > 0
}

// Reasons returns the reasons of the pins that the request creates and does
// not end. It is only for statistics.
func (v *Verdict) Reasons() []Reason {
	if v.Harmless() {
		return nil
	}
	st := State{Settings: v.initial}
	st.Apply(v, Outcome{})
	var all []Reason
	for i := range st.pins {
		all = append(all, st.pins[i].Reason)
	}
	return all
}

// onlyDocument returns the event index of the request's only call of
// sp_xml_preparedocument, or -1 if there is not exactly one. An error of that
// procedure must then come from this call.
func (v *Verdict) onlyDocument() int {
	only := -1
	for i := range v.events {
		if e := &v.events[i]; e.reason == XMLDocument && e.kind == pinMade {
			if only >= 0 || e.uncounted || v.compacted || v.Effects&Unseen != 0 {
				return -1
			}
			only = i
		}
	}
	return only
}

type eventKind uint8

const (
	pinMade               eventKind = iota
	pinTransient                    // the state was created and ended, so it remains only if the response has an error
	pinEnded                        // the named pin ended
	pinsAllEnded                    // CLOSE ALL SYMMETRIC KEYS ended the pins of all symmetric keys
	pinMayHaveEnded                 // the named pin ended, if the statement ran
	pinWithStatus                   // a pin was created, unless the return status is negative
	transactionRolledBack           // the transaction was rolled back at all levels
	pinUndone                       // the request ended state that it had created
	keySet                          // a session context key was set; pins if the response has an error
)

// tranState is the transaction state at one point of a text, as far as the text shows it.
type tranState uint8

const (
	tranAsBefore tranState = iota // the transaction state is the same as before the request
	tranInside                    // a transaction is certainly open
	tranUnclear
)

// event is one thing that a statement does to the client's pins, such as creating or dropping a
// #table. State.Apply applies a request's events in order, once the response is known.
type event struct {
	kind        eventKind
	reason      Reason
	exact       bool // the name must match case-sensitively
	cond        bool // the statement might not have run, or might not have had this effect
	optional    bool // an IF, WHILE, RETURN or GOTO decides whether the statement creates its table or cursor
	loose       bool // scope.undo can no longer cancel the event, for example after a RETURN
	uncounted   bool // the statement may have run many times
	inCurrentDB bool // a lock that APPLOCK_MODE can check; see getAppLock
	tran        tranState
	lock        int // identifies an sp_getapplock call whose return status is stored; see lockStatus
	endedInTry  int // number of the TRY block that releases the state; 0 if none
	repeats     int // additional acquisitions; the pin's count grows by 1 + repeats
	name        string
	principal   string // the user or login of EXECUTE AS, if it is known
}
