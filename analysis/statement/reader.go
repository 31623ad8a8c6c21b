package statement

// Limits on the work for one text.
const (
	maxTokens            = 32       // tokens kept per statement
	maxFrames            = 32       // maximum depth of nested blocks
	maxLevels            = 4        // nesting of dynamic SQL, as in EXEC('EXEC(''...'')')
	maxPartialTokenBytes = 16 << 10 // bytes of an unfinished token that are kept
)

// frame is a BEGIN ... END or CASE ... END block whose END has not been read yet.
type frame struct {
	isCase       bool
	cond         bool       // some or all of the block's statements might not run
	loop         bool       // the block may run many times
	isLoopBody   bool       // the block is the body of a WHILE
	guarded      bool       // the block is the body of an IF, ELSE or WHILE
	test         statusTest // whether the block's condition implies that sp_getapplock succeeded or failed
	try          int        // the block's number, if it is a TRY block
	catch        bool
	branch       int // the innermost branch that the block is in
	catches      int // for a CATCH block, the number of its TRY block
	events       int // number of events when the block opened
	undoableFrom int // undo can no longer cancel the block's events before this index
}

// reader analyzes one text, token by token.
type reader struct {
	readerState
	toks   [maxTokens]token // toks[:n] are the statement's tokens, without its first word
	frames [maxFrames]frame // frames[:frameCount] are the open blocks
}

// readerState is the part of a reader that is cleared for each text.
type readerState struct {
	j                    Judge
	lex                  lexer
	v                    Verdict
	nested               bool // the text has its own scope
	level                int
	beforeFirstStatement bool // no statement has begun yet
	malformed            bool // the text is invalid T-SQL as this package parses it

	currentStatement
	controlFlow
	statementEffects
	identityInserts
	cursorStatements
	randSeed
	nameResolution
	dynamicSites
	passedText
	lockStatus
	tracing
	params        parameters
	spid          spidUse
	reads         readScan
	tempdb        tempdbScan
	setConfig     setConfigCall
	loginFunction LoginValues // the value that the last token names, if it is a function such as HOST_NAME

	longLiteral *longLiteral       // the latest executed string that was too long to keep; usually nil
	moreUnread  map[Reference]bool // the elements of v.unread except the first, as a set
	textHandles []textHandle       // variables that hold handles which this text has created; see handlecalls.go

	// The remaining fields are used if Judge.Code is set; see analyzeIndirect.
	callee           ObjectName // the procedure of the current EXEC
	firstArgToken    int        // index in toks of the current EXEC's first argument
	argumentsPending bool       // a lock or a context value depends on a procedure's parameter, whose RPC value has not arrived yet
	isModule         bool       // the text is a module's definition
	runsDynamic      bool       // the text runs dynamic SQL that is not a literal
	text             []byte     // the whole text; nil if it is streamed
	mentions         mentions
	cursorTriggers   *Module // for an API cursor's query, the triggers that a write through the cursor may fire
}

// currentStatement is the state of the statement that is being read.
type currentStatement struct {
	stmt         keyword // the statement's first keyword; noKeyword between statements
	n            int     // number of tokens in reader.toks
	copiedTokens int     // number of leading tokens whose text was copied out of the input buffer
	truncated    bool    // the statement has more than maxTokens tokens
	overflow     overflow
	collect      bool
	cond         bool // the statement might not run

	prev              keyword // keyword of the previous token
	isBareCall        bool    // the statement is a call without the word EXEC
	paren             int
	semicolon         bool   // a semicolon was read, which ends the EXEC unless a procedure number follows, as in p;1
	inODBCCall        bool   // inside ODBC's {call ...} escape
	expectsUpdateSet  bool   // the next SET belongs to an UPDATE
	sawRowSource      bool   // the INSERT's row source has been seen
	hasEquals         bool   // the statement has = outside parentheses, as a DECLARE with a value does
	inPermissionList  bool   // a GRANT, DENY or REVOKE is still listing permissions
	inModuleBody      bool   // the rest is a module's body, which is stored and not run
	alteredDatabase   string // the database of ALTER DATABASE ... SET
	pendingBeginOrEnd keyword
	into              uint8 // the token expected in the name after SELECT INTO: 1 for a name part, 2 for an optional dot
	target            token // last part of the name after SELECT INTO
}

// controlFlow tracks which statements of a text run, and how often.
type controlFlow struct {
	tranBalance        transactionBalance
	begunVariables     []string // variables that still hold the name of a BEGIN TRANSACTION
	frameCount         int
	overflowFrames     int  // number of open blocks beyond maxFrames
	nextIsGuarded      bool // the next statement is the body of an IF, ELSE or WHILE
	guarded            bool // the current statement is the body of an IF, ELSE or WHILE
	loopNext           bool // the next statement may run many times
	nextBlockIsLoop    bool // the next block is the body of a WHILE
	statementMayRepeat bool // the current statement may run many times
	textMayRepeat      bool // the whole text may run many times
	inEndedTry         bool // the code being analyzed ran inside a TRY block that has ended
	branches           int  // bodies of IF, ELSE, WHILE and CATCH so far, which are numbered from 1
	branch             int  // the innermost such branch that the current statement is in, or 0
	nextBranch         int  // the branch whose statement or block comes next, or 0
	outerBranch        int  // the branch of the statement that runs this text
	tries              int  // TRY blocks so far
	lastTry            int  // the number of the TRY block that has just ended, or 0
	undoableFrom       int  // undo can no longer cancel the events before this index
	hasGoto            bool // the text has a GOTO, which may jump backwards
	tran               tranState
	// tranMayHaveEnded means that an earlier statement may have ended a transaction, so the
	// transaction state is unknown for the rest of the text.
	tranMayHaveEnded bool
	calls            int    // calls of procedures and dynamic SQL so far
	mayHaveExited    bool   // after RETURN or GOTO, no statement is certain to run
	guardedObject    string // x in an unconditional IF OBJECT_ID('x') IS NOT NULL
}

// statementEffects summarizes what the completed statements did to the
// session.
type statementEffects struct {
	statements          int     // number of completed statements
	maySetRowCount      bool    // a statement may have set @@ROWCOUNT
	continues           bool    // the last token joins two parts of one statement; see followContinuation
	didSetRowCount      bool    // a statement has certainly set @@ROWCOUNT
	hasJumped           bool    // a GOTO or RETURN may have skipped the following statements
	mayKeepRowCount     bool    // the current EXEC runs a text that may leave @@ROWCOUNT unchanged
	lastReportsRowCount bool    // the last statement reports a row count, and certainly ran
	hiddenCount         bool    // the last row count may go unreported, as after a system procedure; see noteHiddenCount
	hasCounted          bool    // a statement may have reported a row count
	testFollowsCount    bool    // the test of an IF or WHILE may run after such a statement
	inserted            bool    // a statement may have set @@IDENTITY
	hasLocalCursor      bool    // a LOCAL cursor was declared
	madeTemp            bool    // this procedure or dynamic SQL scope, or an enclosing one, created a #table
	assigned            bool    // a setting was assigned, perhaps to its existing value
	valueSearches       int     // calls of variableValue that have searched the text
	datesSet            Options // which of DateFirst and DateFormat this text has set
	setInInnerScope     Options // which of Database and Language an inner scope has set
}

// begin resets r for a new text.
func (r *reader) begin(j Judge, s Settings, nested bool, level int) {
	r.readerState = readerState{}
	r.j = j
	r.nested = nested
	r.level = level
	r.v.Settings, r.v.initial = s, s
	r.v.reads.Full = j.FullFootprint
	r.beforeFirstStatement = true
	r.lex.maxRetryBytes = maxPartialTokenBytes
}

// run analyzes the available tokens.
func (r *reader) run() {
	var t token
	for !r.inModuleBody || r.n < maxTokens {
		r.lex.next(&t)
		if t.kind <= tokCut {
			return
		}
		if r.j.Code != nil {
			r.followObjectDDL(&t)
		}
		if r.inModuleBody { // a module body does not run; only the module's name matters
			r.add(&t)
			continue
		}
		r.handleToken(&t)
		r.followSPID(&t)
		r.followReads(&t)
		r.followTempdb(&t)
		r.followLoginValues(&t)
		r.followSetConfig(&t)
		r.followContinuation(&t)
		r.prev = t.kw
	}
	r.followModuleBody()
	r.lex.pos = len(r.lex.b) // skip the rest of a CREATE PROCEDURE
}

// end completes the analysis. It is called once, after the last call of run.
func (r *reader) end() {
	if r.pendingBeginOrEnd == kwEnd {
		r.pendingBeginOrEnd = noKeyword
		r.pop()
	}
	r.endInto()
	r.endStatement()
	r.pinForSPID()
	r.endReads()
	r.endTargets()
	if r.nested && !r.lastReportsRowCount || r.hiddenCount {
		r.v.Effects |= Uncounted
	}
	if !r.didSetRowCount {
		r.v.Effects |= LeavesLast
	}
	r.analyzeIndirect()
	if r.mentions.namesIndirectCode { // an INSTEAD OF trigger may insert nothing
		r.v.Effects &^= ReplacesIdentity | ReplacesScopeIdentity
	}
	r.bindPendingArguments(nil)
	r.v.mayCall = r.mayCall()
	if !r.fragment && (r.isInvalid() || r.lex.ambiguous) {
		r.addEvent(event{kind: pinMade, reason: NotUnderstood})
	}
	if r.v.varied.Has(ParseOnly) && r.statements > 1 {
		// PARSEONLY takes effect at parse time, so earlier statements may not
		// run either.
		r.addEvent(event{kind: pinMade, reason: NotUnderstood, name: "SET PARSEONLY"})
	}
	if r.hasGoto && r.calls > 0 && r.j.Code != nil && r.v.varied.Has(Database) {
		r.pinForUnknownCode("USE and GOTO") // earlier calls may have run again in the new database
	}
	r.v.reported, r.v.scoped = r.v.reported&^r.setInInnerScope, r.setInInnerScope
	for i := range r.v.events {
		e := &r.v.events[i]
		e.uncounted = e.uncounted || r.hasGoto
		if e.kind == pinWithStatus && (r.nested || r.calls > 1 || e.uncounted) {
			e.kind, e.cond = pinMade, true // the response does not show whether the lock was granted
		}
	}
}

// noteTruncated records that the rest of the text will not be seen.
func (r *reader) noteTruncated() {
	r.v.unnamedChange = true
	r.v.reads.Partial = true
	if r.inModuleBody {
		return
	}
	r.v.Effects |= Cut
	r.addEvent(event{kind: pinMade, reason: TooLong})
}

func (r *reader) handleToken(t *token) {
	if r.semicolon { // a number after the semicolon is a procedure number (p;1): no statement begins with one
		r.semicolon = false
		if t.kind == tokNumber {
			r.add(&token{kind: tokPunct, punct: ';'})
		} else {
			r.endStatement()
		}
	}
	if r.j.Code != nil {
		if r.log != nil {
			r.log.add(t)
		}
		if r.tracer != nil && r.handleTracedToken(t) {
			return
		}
		r.noteMention(t)
		r.followTargets(t)
	}
	if r.pendingBeginOrEnd != noKeyword && r.afterBeginOrEnd(t) {
		return
	}
	if r.into != 0 && r.readIntoPart(t) {
		return
	}
	if r.seedParen != 0 {
		r.handleSeedToken(t)
	}
	switch t.kind {
	case tokPunct:
		r.handlePunct(t)
		return
	case tokWord:
		if t.kw != noKeyword && r.handleKeyword(t) {
			return
		}
		if r.alteredDatabase != "" {
			r.noteDatabaseAccess(t)
		}
	case tokVar:
		r.forgetBegunVariable(t)
		if t.kw != noKeyword {
			r.noteLastValueRead(t.kw)
		}
	}
	if r.beforeFirstStatement {
		r.handleFirstToken(t)
	}
	if r.collect {
		r.add(t)
	}
}

// handleFirstToken recognizes a call at the start of a batch, which needs no EXEC.
func (r *reader) handleFirstToken(t *token) {
	r.beforeFirstStatement = false
	if t.startsName() && !canStartStatement(t.kw) {
		r.start(kwExec)
		r.isBareCall = true
	}
}

func (r *reader) handlePunct(t *token) {
	if r.beforeFirstStatement && t.punct != ';' {
		r.handleFirstToken(t)
	}
	switch t.punct {
	case '(':
		r.paren++
		if r.prev == kwRand && r.seedParen == 0 {
			r.seedParen = r.paren
		}
		if r.stmt == kwUpdate && r.prev == kwUpdate {
			r.expectsUpdateSet, r.nextIsGuarded = false, true // this is the function in IF UPDATE(column), not an UPDATE statement
			r.nextBranch = r.branch
		}
	case ')':
		r.paren--
		if r.paren < 0 {
			r.paren, r.malformed = 0, true
		}
	case ';':
		if r.paren == 0 {
			r.semicolon = r.stmt == kwExec
			if !r.semicolon {
				r.endStatement()
			}
			r.merging = false
			return
		}
	case ',':
		if r.handleDropListComma() {
			return
		}
	case '=':
		r.hasEquals = r.hasEquals || r.paren == 0
	case '{':
		r.inODBCCall = true
	case '}':
		r.inODBCCall = false
		return
	case ':':
		r.values = false // a GOTO to this label may skip an earlier INSERT or FETCH
		r.forgetValuesSetBelow(-1)
		if r.isBareCall && r.n == 1 { // a label, not a procedure
			r.stmt = noKeyword
			r.n = 0
			r.copiedTokens = 0
			r.collect = false
			r.isBareCall = false
			r.beforeFirstStatement = true
			return
		}
		if r.stmt == kwSet && r.n > 1 && r.toks[r.n-1].kind == tokWord { // a label after the statement
			r.n--
			r.endStatement()
			return
		}
	}
	if r.collect {
		r.add(t)
	}
}

// add appends a token to the current statement.
func (r *reader) add(t *token) {
	if r.n == maxTokens {
		r.truncated = true
		if r.stmt == kwExec {
			r.addOverflow(t)
		}
		return
	}
	r.toks[r.n] = *t
	r.n++
	if r.n == maxTokens {
		r.overflow = overflow{from: r.lex.pos}
	}
	if r.n > 1 {
		return
	}
	switch r.stmt { // the first token decides whether the statement's other tokens are collected
	case kwDeclare, kwSet:
		r.collect = t.kind != tokVar
	case kwIf:
		r.collect = t.kw == kwObjectID || r.followsLock()
	}
}

// assign makes next the current settings. Set cond if the statement might not run: each option that it
// would change then becomes unknown, in *next too.
func (r *reader) assign(next *Settings, cond bool) {
	r.assigned = true
	d := diff(&r.v.Settings, next)
	if d == 0 {
		return
	}
	if cond {
		r.noteOptionValues(d, next)
		*next = next.Forget(d)
	} else if lost := d & next.unknown; lost != 0 {
		r.noteOptionValues(lost, next)
	}
	r.v.Settings = *next
	r.v.varied |= diff(&r.v.initial, next)
}
