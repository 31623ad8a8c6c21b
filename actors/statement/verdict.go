package statement

// Policy is how code that is not seen (procedures, dynamic text from variables)
// is taken.
type Policy uint8

// Policies: what the key pool.procedures may say.
const (
	// TrustUnseen assumes that unseen code leaves no state but what the response
	// shows (transactions). The server restores SET options when a procedure ends.
	// The client may lose CONTEXT_INFO, session context, session-owned application
	// locks, ##tables, global cursors, trace flags and XML documents.
	TrustUnseen Policy = iota
	// PinUnseen keeps the client on its backend after the first unseen code.
	PinUnseen
)

// Effects are what else a request does, beside settings and pins.
type Effects uint32

// Effects.
const (
	// Identity: rows may have been inserted, so the next request may ask for
	// SCOPE_IDENTITY() or @@IDENTITY.
	Identity Effects = 1 << iota
	// Writes: rows were changed, so the next request may ask for @@ROWCOUNT.
	Writes
	// ReadsLast: reads @@ROWCOUNT, @@ERROR, @@IDENTITY or SCOPE_IDENTITY() of
	// the request before.
	ReadsLast
	// Unseen: ran code that was not seen. Triggers are not counted.
	Unseen
	// Begins, Commits, RollsBack, Saves: transaction statements, for servers
	// that send no ENVCHANGE. They may be conditional.
	Begins
	Commits
	RollsBack
	Saves
	// Implicit: IMPLICIT_TRANSACTIONS may be ON and a statement may begin one.
	Implicit
	// Handles: the text names prepared statements by number (sp_execute,
	// sp_unprepare and their like inside a batch).
	Handles
	// Resets: an RPC of sp_reset_connection, which resets if it has no error.
	Resets
	// Bulk: INSERT BULK; rows follow in a message of their own.
	Bulk
	// OpensCursor: an RPC whose output parameter is the handle of a cursor. Its
	// pin is named CursorName(0) until State.NameCursor says better.
	OpensCursor
	// Cut: the text was not read to its end.
	Cut
	// Private: triggers may fire that are not read: those of DDL, or ones that the login
	// cannot see. Such a request counts as a write when MARS runs it on another connection.
	Private
	// BatchIdentity: like Identity, in the scope of a batch, which SCOPE_IDENTITY()
	// of later batches is in too.
	BatchIdentity
	// Remembered: @@IDENTITY, @@FETCH_STATUS or @@CURSOR_ROWS may be other than
	// before.
	Remembered
	// ReadsScopeIdentity, ReadsRemembered: shows those values, which may be of an
	// earlier request even if this one inserts rows.
	ReadsScopeIdentity
	ReadsRemembered
	// OthersBatchIdentity, OthersRemembered: left by an earlier client; see HandOver.
	//
	// Deprecated: no request has these effects.
	OthersBatchIdentity
	OthersRemembered
	// Uncounted: a text of which the response does not tell for certain what it leaves in
	// @@ROWCOUNT. It has a scope of its own and may not end with a statement that has rows,
	// or sets NOCOUNT; or it ends with a procedure of the server.
	Uncounted
	// LeavesLast: it is not certain that a statement ran which sets @@ROWCOUNT and @@ERROR.
	// They may still be those of the request before.
	LeavesLast

	// NeedsRowCount, NeedsError, NeedsIdentity, NeedsScopeIdentity: reads @@ROWCOUNT, @@ERROR,
	// @@IDENTITY or SCOPE_IDENTITY() before any of its own statements can have set that value.
	NeedsRowCount
	NeedsError
	NeedsIdentity
	NeedsScopeIdentity
	// Inserts: like Identity, by a statement of the request itself and not of stored code.
	Inserts

	// NeedsEarlier is every read of a value that an earlier request has set.
	NeedsEarlier = NeedsRowCount | NeedsError | NeedsIdentity | NeedsScopeIdentity

	// Transactions is every effect on transactions that a text can have.
	Transactions = Begins | Commits | RollsBack | Saves | Implicit
)

// Verdict is what a request does. It holds good for the settings it was judged
// with.
type Verdict struct {
	// Settings are the client's after the request, if it had no error.
	Settings Settings
	Effects  Effects
	// Digest of the text; set if the request pins.
	Digest string

	varied       Options // took a value at some time that differs from before
	wire         Options // of Database and Language: the response says what they are
	scoped       Options // of those two: set in a scope of its own
	events       []event
	unread       []Reference
	changed      []string // see ChangedDatabases
	defines      bool
	toName       bool // see RollsBackToName
	namesObjects bool
	login        LoginValues
	catches      bool // unread code ran inside TRY, which hides its errors
	compacted    bool // events were replaced by their net effect
	cursor       cursorUse
	firstly      Settings // what it was judged with
}

// Harmless tells that the request leaves settings and pins as they were.
func (v *Verdict) Harmless() bool {
	return v.varied == 0 && len(v.events) == 0 && len(v.unread) == 0 && !v.cursor.writes && v.Effects&Resets == 0
}

// Changes returns the options the request sets, to other values than before.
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

// Reasons returns the reasons for which the request pins, without those that it
// ends itself; for counting only.
func (v *Verdict) Reasons() []Reason {
	if v.Harmless() {
		return nil
	}
	st := State{Settings: v.firstly}
	st.Apply(v, Outcome{})
	var all []Reason
	for i := range st.pins {
		all = append(all, st.pins[i].Reason)
	}
	return all
}

// onlyDocument returns the event of the request's only call of sp_xml_preparedocument,
// -1 if there are more or none: an error of that procedure is then its own.
func (v *Verdict) onlyDocument() int {
	only := -1
	for i := range v.events {
		if e := &v.events[i]; e.reason == XMLDocument && e.kind == pinMade {
			if only >= 0 || e.endless || v.compacted || v.Effects&Unseen != 0 {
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
	pinTransient                    // made and ended again, so left only if the response has an error
	pinEnded                        // ended by name
	pinsAllEnded                    // all of the reason ended
	pinMayHaveEnded                 // ended by name, if that statement ran
	pinWithStatus                   // made unless the return status is negative
	transactionRolledBack           // with all its levels
	pinUndone                       // what the same request has made ended
	keySet                          // a key of the session context got a value: a pin if the response has an error
)

// tranState is what a text says of the transaction that is open at one place.
type tranState uint8

const (
	tranAsBefore tranState = iota // the one that was open before the request, if any
	tranInside                    // one is open for certain
	tranUnclear
)

type event struct {
	kind    eventKind
	reason  Reason
	exact   bool // the name must agree in case too
	cond    bool // it may not have run
	loose   bool // the request may have been left after it, see undo
	endless bool // it may have run many times
	here    bool // a lock that the session's database tells of, see lockHere
	tran    tranState
	lock    int // identifies a lock whose status is kept, see lockStatus
	endedIn int // the TRY block in which it ended, unless that had an error
	more    int // times it was made beyond the first
	name    string
}
