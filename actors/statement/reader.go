package statement

// Bounds of the work on one text.
const (
	maxTokens = 32       // of a statement that is looked into
	maxFrames = 32       // blocks inside each other
	maxLevels = 4        // EXEC('EXEC(''...'')')
	maxKept   = 16 << 10 // bytes of a token that is waited for
)

// frame is a BEGIN ... END or CASE ... END that is open.
type frame struct {
	isCase   bool
	cond     bool       // what is inside may not run, or not to its end
	loop     bool       // it may run many times
	head     bool       // it is the block of a WHILE itself
	guarded  bool       // it is the block of an IF, ELSE or WHILE
	test     statusTest // of that condition
	try      int        // its number, if it is a TRY block
	catch    bool
	catches  int // the number of its TRY block
	events   int // that there were when it began
	loosened int // its events before this one are loose
}

// reader judges one text as its tokens come.
type reader struct {
	reading
	toks   [maxTokens]token // the first n are those of the statement, without its first word
	frames [maxFrames]frame // the first nf are open
}

// reading is how far a text was read, and all that was found.
type reading struct {
	j      Judge
	lex    lexer
	v      Verdict
	nested bool // the text has a scope of its own
	level  int
	first  bool // no statement has begun yet
	misfit bool // the text cannot be right as it was read

	sentence
	flow
	awaited
	effected
	generating
	seeding
	resolving
	executing
	lockStatus
	tracing
	spid          spidUse
	loginFunction LoginValues // of the function that the last token named

	moreUnread map[Reference]bool // v.unread after its first

	// With a Code, see settle.
	callee         ObjectName // of the EXEC that is being judged
	stored         bool       // the text is that of a module
	makes          bool       // it runs text that it makes
	text           []byte     // the text, nil if it was not in memory as a whole
	seen           seen
	cursorTriggers *Module // the text is the query of an API cursor: see readsCursor
}

// sentence is the statement that is being read.
type sentence struct {
	stmt    keyword // that it began with; noKeyword between statements
	n       int     // tokens in toks
	saved   int     // of them, those whose text no longer aliases the input
	over    bool    // there were more
	collect bool
	cond    bool // it may not run

	prev      keyword // of the token before
	bare      bool    // EXEC was left out
	paren     int
	semicolon bool   // it ends an EXEC, unless the number of a procedure follows: p;1
	brace     bool   // ODBC's {call ...} is open
	update    bool   // the next SET belongs to an UPDATE
	rows      bool   // INSERT has seen where its rows come from
	granted   bool   // GRANT and its like: permissions are still being named
	body      bool   // CREATE PROCEDURE and its like: the rest is stored, not run
	access    string // the database that ALTER DATABASE ... SET is for
	wait      keyword
	into      uint8 // 1: SELECT INTO and a part of the name comes; 2: a dot may come
	target    token // last part of that name
}

// flow is what of a text runs, and how often.
type flow struct {
	nf       int
	deep     int  // frames beyond maxFrames
	guard    bool // the next statement is that of an IF, ELSE or WHILE
	guarded  bool // the statement is that of an IF, ELSE or WHILE itself
	again    bool // of a WHILE
	heads    bool // the next block is that of a WHILE
	loops    bool // the statement that is being read may run many times
	looped   bool // so may the whole text
	tried    bool // what is judged now ran inside a TRY block that has ended
	tries    int  // TRY blocks so far
	lastTry  int  // the number of the block that has just ended
	loosened int  // the events before this one are loose
	jumps    bool // there is a GOTO, perhaps backwards
	tran     tranState
	// transacted: a transaction may have ended, and tran stays unclear.
	transacted bool
	calls      int    // of procedures and texts
	left       bool   // RETURN or GOTO: nothing after is certain
	exists     string // IF OBJECT_ID('x') IS NOT NULL, unconditional: x
}

// effected is what the statements that have ended did to others of the session.
type effected struct {
	statements int     // that have ended
	ran        bool    // one that sets @@ROWCOUNT
	sure       bool    // it was not conditional
	idle       bool    // the one being judged is an EXEC of a text that may have none
	counted    bool    // the last one has rows, and certainly ran
	untold     bool    // it calls a procedure of the server, which may count without telling
	inserted   bool    // one that sets @@IDENTITY
	fetched    bool    // one that sets @@FETCH_STATUS
	opened     bool    // one that sets @@CURSOR_ROWS
	localCurs  bool    // a LOCAL cursor was declared
	madeTemp   bool    // this scope, or one around it that ends too, made a #table
	assigned   bool    // a setting was given a value, perhaps the one it had
	dated      Options // of DateFirst and DateFormat: a SET of this text has named it
	undone     Options // of Database and Language: set in a scope of its own
}

// begin makes r ready for a text, whatever it was used for before.
func (r *reader) begin(j Judge, s Settings, nested bool, level int) {
	r.reading = reading{}
	r.j, r.nested, r.level = j, nested, level
	r.v.Settings, r.v.firstly = s, s
	r.first = true
	r.lex.keep = maxKept
}

// run judges the tokens that are there.
func (r *reader) run() {
	var t token
	for !r.body || r.n < maxTokens {
		r.lex.next(&t)
		if t.kind <= tokCut {
			return
		}
		r.token(&t)
		r.followSPID(&t)
		r.followLoginValues(&t)
		r.prev = t.kw
	}
	r.lex.pos = len(r.lex.b) // the rest of a CREATE PROCEDURE
}

// end is called once after the last run.
func (r *reader) end() {
	if r.wait == kwEnd {
		r.wait = noKeyword
		r.pop()
	}
	r.intoDone()
	r.endStatement()
	r.pinForSPID()
	if r.nested && !r.counted || r.untold {
		r.v.Effects |= Uncounted
	}
	if !r.sure {
		r.v.Effects |= LeavesLast
	}
	r.settle()
	open := r.nf > 0 || r.deep > 0 || r.paren != 0
	if !r.fragment && (r.misfit || r.lex.broken || r.lex.odd || open && !r.body && r.v.Effects&Cut == 0) {
		r.event(event{kind: pinMade, reason: NotUnderstood})
	}
	if r.v.varied.Has(ParseOnly) && r.statements > 1 {
		// It counts while the text is parsed, so that what comes before it does
		// not run either, or perhaps does.
		r.event(event{kind: pinMade, reason: NotUnderstood, name: "SET PARSEONLY"})
	}
	if r.jumps && r.calls > 0 && r.j.Code != nil && r.v.varied.Has(Database) {
		r.unknownCode("USE and GOTO") // earlier calls may have run again in that database
	}
	r.v.wire, r.v.scoped = r.v.wire&^r.undone, r.undone
	for i := range r.v.events {
		e := &r.v.events[i]
		e.endless = e.endless || r.jumps
		if e.kind == pinWithStatus && (r.nested || r.calls > 1 || e.endless) {
			e.kind = pinMade // the status that the response has is another's
		}
	}
}

// cut notes that the text goes on unseen.
func (r *reader) cut() {
	if r.body {
		return
	}
	r.v.Effects |= Cut
	r.event(event{kind: pinMade, reason: TooLong})
}

func (r *reader) token(t *token) {
	if r.semicolon { // no statement begins with a number
		if r.semicolon = false; t.kind == tokNumber {
			r.add(&token{kind: tokPunct, punct: ';'})
		} else {
			r.endStatement()
		}
	}
	if r.j.Code != nil {
		if r.log != nil {
			r.log.add(t)
		}
		if r.tracer != nil && r.traced(t) {
			return
		}
		r.mention(t)
	}
	if r.wait != noKeyword && r.resolve(t) {
		return
	}
	if r.into != 0 && r.intoPart(t) {
		return
	}
	if r.seedParen != 0 {
		r.seedToken(t)
	}
	switch t.kind {
	case tokPunct:
		r.punct(t)
		return
	case tokWord:
		if t.kw != noKeyword && r.keyword(t) {
			return
		}
		if r.access != "" {
			r.databaseAccess(t)
		}
	case tokVar:
		if t.kw != noKeyword {
			r.last(t.kw)
		}
	}
	if r.first {
		r.first = false
		if t.kind == tokWord && !verb(t.kw) || t.kind == tokBracket || t.kind == tokDouble {
			r.start(kwExec) // the procedure a batch begins with needs no EXEC
			r.bare = true
		}
	}
	if r.collect {
		r.add(t)
	}
}

// verb reports whether a word that is not a starter can begin a statement.
func verb(k keyword) bool {
	switch k {
	case kwWith, kwAdd, kwDisable, kwEnable, kwGet, kwMove, kwReceive, kwSend:
		return true
	}
	return false
}

func (r *reader) punct(t *token) {
	if t.punct != ';' {
		r.first = false
	}
	switch t.punct {
	case '(':
		r.paren++
		if r.prev == kwRand && r.seedParen == 0 && !r.body {
			r.seedParen = r.paren
		}
		if r.stmt == kwUpdate && r.prev == kwUpdate {
			r.update, r.guard = false, true // IF UPDATE(column)
		}
	case ')':
		r.paren--
		if r.paren < 0 {
			r.paren, r.misfit = 0, true
		}
	case ';':
		if r.paren == 0 && !r.body {
			if r.semicolon = r.stmt == kwExec; !r.semicolon {
				r.endStatement()
			}
			r.merging = false
			return
		}
	case '{':
		r.brace = true
	case '}':
		r.brace = false
		return
	case ':':
		r.values, r.generatedIn = false, 0 // a GOTO may lead to a label
		if r.bare && r.n == 1 {            // a label, not a procedure
			r.stmt, r.n, r.saved, r.collect, r.bare, r.first = noKeyword, 0, 0, false, false, true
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

// add keeps a token of the statement.
func (r *reader) add(t *token) {
	if r.n == maxTokens {
		r.over = true
		return
	}
	r.toks[r.n] = *t
	r.n++
	if r.n > 1 {
		return
	}
	switch r.stmt { // most statements of these kinds are not worth more
	case kwDeclare, kwSet:
		r.collect = t.kind != tokVar
	case kwIf:
		r.collect = t.kw == kwObjectID || r.followsLock()
	}
}

// assign adopts the settings that a statement makes.
func (r *reader) assign(next *Settings, cond bool) {
	r.assigned = true
	d := diff(&r.v.Settings, next)
	if d == 0 {
		return
	}
	if cond {
		*next = next.Forget(d)
	}
	r.v.Settings = *next
	r.v.varied |= diff(&r.v.firstly, next)
}
