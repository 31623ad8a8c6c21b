package tsql

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"
)

// Session is one client's session. Its methods are called by one goroutine at
// a time.
type Session struct {
	eng       *Engine
	spid      int
	login     LoginOptions
	loginTime time.Time
	info      atomic.Pointer[SessionInfo]
	bound     atomic.Uint32 // the boundState after the last request

	db    *database
	opts  options
	store *store
	tran  transaction
	temps []tempTable

	sharedTemps []*table  // the #tables that other sessions see
	soughtTemp  *table    // see sysRows.onlyTemp
	tempProcs   *database // see homeOf

	schemaLocks []lockedObject // held until the transaction ends
	hasRowLocks bool
	activity    activity

	globals  []*table // ##tables this session made
	top      *frame
	rowcount int64
	lastErr  int32
	identity Value // @@IDENTITY
	caught   []*sqlError
	context  []byte // CONTEXT_INFO
	keys     map[string]sessionKey
	openKeys map[string]bool // open symmetric keys
	handles  map[int64]*prepared
	lastID   int64 // last prepared statement handle

	cursors           map[int64]*cursor
	lastCursor        int64
	declared          map[string]*declaredCursor // global cursors
	cursorRows        int64                      // @@CURSOR_ROWS
	lastOpened        *declaredCursor            // the cursor that cursorRows describes
	fetchStatus       int64                      // @@FETCH_STATUS
	impersonations    []principal                // impersonation stack; the last is current
	role              string                     // application role set by sp_setapprole
	gotoLabel         string
	text              string  // the last batch
	runningBatch      string  // the same as text while the batch runs; otherwise empty
	calls             int     // nesting depth of function calls
	insteadOfTriggers []int64 // the running INSTEAD OF triggers
	requestSink       Sink    // nil between requests and in a bulk load
	closed            bool
}

// sessionKey is a value of SESSION_CONTEXT.
type sessionKey struct {
	v        Value
	t        typ
	readOnly bool
}

// frame holds the variables of a batch or of a procedure's run.
type frame struct {
	s         *Session
	outer     *frame // enclosing frame, whose table variables are visible
	vars      map[string]*localVar
	tables    map[string]*table
	proc      string
	scopeID   Value                      // SCOPE_IDENTITY
	cursors   map[string]*declaredCursor // local cursors
	status    int64
	failure   int32 // number of the last error reported in this frame
	isProc    bool
	isDynamic bool
	trigger   *firing   // set in a trigger's body
	result    *localVar // the return value, in a function's body
}

// recordError stores the number of the frame's latest error. In a procedure, an error of class 11
// to 16 also sets the return status, to -1 through -6. That status applies unless the procedure
// returns a value itself.
func (f *frame) recordError(m Message) {
	f.failure = m.Number
	if f.isProc && m.Class <= 16 {
		f.status = 10 - int64(m.Class)
	}
}

// localVar is a T-SQL variable.
type localVar struct {
	t   typ
	val Value
}

// publish updates the session's row in sys.dm_exec_sessions.
func (s *Session) publish(running bool) {
	status := "sleeping"
	if running {
		status = "running"
	} else {
		s.bound.Store(uint32(s.boundState()))
		s.shareTemps()
	}
	authenticatedBy := ""
	if s.login.Contained {
		authenticatedBy = s.login.Database
	}
	s.info.Store(&SessionInfo{
		AuthenticatedBy: authenticatedBy,
		ID:              s.spid, LoginTime: s.loginTime, Login: s.login.User, Host: s.login.HostName, Program: s.login.AppName, Status: status,
		Database: s.db.name, Isolation: s.opts.isolation, OpenTransactions: s.tran.count, LastRequest: time.Now().UTC(),
		TextSize: s.opts.textSize, Language: s.opts.language, DateFormat: s.opts.dateFormat, DateFirst: s.opts.dateFirst, LockTimeout: s.opts.lockTimeout, Text: s.text,
	})
}

// Transaction is the descriptor of the open transaction, or 0.
func (s *Session) Transaction() uint64 {
	if s.tran.count == 0 {
		return 0
	}
	return s.tran.id
}

// Close rolls back, drops temporary tables and ends the session.
func (s *Session) Close() {
	if s.closed {
		return
	}
	s.closed = true
	s.rollbackAll()
	s.eng.locks.releaseSession(s)
	s.dropGlobals()
	s.temps = nil
	s.shareTemps()
	if s.store != nil {
		_ = s.store.close() // an error is harmless, because there is no unsaved data
		s.store = nil
	}
	s.Unlist()
}

// Unlist removes a session that is about to be closed from the system views.
func (s *Session) Unlist() {
	s.eng.mu.Lock()
	defer s.eng.mu.Unlock()
	delete(s.eng.sessions, s)
}

// Reset returns the session to its state after login, as sp_reset_connection does.
// The isolation level stays, except on Azure SQL Database. An open transaction is
// rolled back unless keepTransaction is set. No events are sent.
func (s *Session) Reset(keepTransaction bool) {
	if !keepTransaction {
		s.rollbackAll()
	}
	s.eng.locks.releaseSession(s)
	s.dropTemps(0)
	s.tempProcs = nil
	s.dropGlobals()
	iso := s.opts.isolation
	s.opts = initialOptions(s.login)
	if s.eng.opts.Product != AzureSQL {
		s.opts.isolation = iso
	}
	if d := s.eng.cat.db(s.login.Database); d != nil {
		s.db = d
	}
	s.top = &frame{s: s}
	s.rowcount, s.lastErr, s.identity, s.context, s.keys, s.openKeys = 0, 0, nil, nil, nil, nil
	s.handles, s.lastID, s.cursors, s.declared, s.cursorRows, s.fetchStatus = nil, 0, nil, nil, 0, 0
	s.publish(false)
}

// Run executes a batch. Errors of the batch go to the sink; the error returned
// is ctx.Err(), that of the sink, or a failure of the engine.
func (s *Session) Run(ctx context.Context, sql string, sink Sink) error {
	s.text = sql
	s.runningBatch = sql
	defer func() { s.runningBatch = "" }()
	return s.request(ctx, sink, func(r *runner) error {
		r.f = &frame{s: s, scopeID: s.top.scopeID}
		err := r.batch(sql, nil)
		s.top.scopeID = r.f.scopeID
		return err
	})
}

// request calls work with a new runner, and does the setup and cleanup that every request needs.
func (s *Session) request(ctx context.Context, sink Sink, work func(r *runner) error) error {
	s.publish(true)
	defer s.publish(false)
	s.requestSink = sink
	defer func() { s.requestSink = nil }()
	r := &runner{ctx: ctx, s: s, f: s.top, sink: sink}
	err := work(r)
	aborted := errors.Is(err, errBatchEnd) || errors.Is(err, errScopeEnd)
	if aborted {
		err = nil
	}
	var se *sqlError
	if errors.As(err, &se) {
		r.report(se)
		err = nil
	}
	if err == nil && s.tran.doomed {
		r.message(errf(3998, "Uncommittable transaction is detected at the end of the batch. The transaction is rolled back."))
		s.rollback(sink)
	}
	if s.tran.idRead { // an ID matters only if its transaction outlasts the request that read it
		s.tran.record(effectID)
	}
	s.caught = nil
	if len(s.temps) > 0 {
		s.dropTemps(1) // drop the batch's table variables
	}
	s.endUnneededStoreTransaction()
	s.releaseRowLocks()
	if err == nil && !r.rpc && (aborted || !r.anyDone) {
		r.done(Done{CurCmd: cmdNone, Failed: aborted})
	}
	return err
}

// Values of Done.CurCmd.
const (
	cmdSelect      = 0xC1
	cmdInsert      = 0xC3
	cmdDelete      = 0xC4
	cmdUpdate      = 0xC5
	cmdRollback    = 0xD2
	cmdBegin       = 0xD4
	cmdCommit      = 0xD5
	cmdSet         = 0xBE
	cmdSetOn       = 0xB9
	cmdSetOff      = 0xBA
	cmdSetDates    = 0xF9
	cmdSelectInto  = 0xC2
	cmdCreateTable = 0xC6
	cmdDropTable   = 0xC7
	cmdUse         = 0xE2
	cmdRaise       = 0xF6
	cmdExecute     = 0xE0
	cmdOpen        = 0x20
	cmdMerge       = 0x117
	cmdNone        = 0xFD
)

// Error is a SQL Server error, returned by methods that have no Sink to send it to.
type Error struct {
	Message Message
	// Terminated means that INFO 3621 follows the message.
	Terminated bool
}

func (e *Error) Error() string { return e.Message.Text }

// exportError turns an internal error into one callers can inspect.
func exportError(err error) error {
	var se *sqlError
	if errors.As(err, &se) {
		m := se.msg
		if m.Line == 0 {
			m.Line = 1
		}
		return &Error{m, se.terminated}
	}
	return err
}

// options are the SET options of a session.
type options struct {
	flags       map[string]bool // keyed by option name; the map is shared, and copied on write
	isolation   byte
	textSize    int64
	rowCount    int64
	dateFormat  string
	dateFirst   int
	language    string
	lockTimeout int // milliseconds; -1: no timeout
	deadlock    int64
	identityOn  string // table with IDENTITY_INSERT ON
	identityID  int64
	fmtOnly     bool
}

var (
	ansiFlags  = map[string]bool{"ANSI_NULLS": true, "ANSI_PADDING": true, "ANSI_WARNINGS": true, "ANSI_NULL_DFLT_ON": true, "QUOTED_IDENTIFIER": true, "CONCAT_NULL_YIELDS_NULL": true}
	plainFlags = map[string]bool{}
)

func initialOptions(o LoginOptions) options {
	opt := options{isolation: 2, textSize: defaultTextSize, dateFormat: "mdy", dateFirst: 7, language: "us_english", lockTimeout: -1, flags: plainFlags}
	if o.ANSIDefaults {
		opt.flags, opt.textSize = ansiFlags, 2147483647
	}
	if l, ok := languages[strings.ToLower(o.Language)]; ok {
		opt.language, opt.dateFormat, opt.dateFirst = l.name, l.dateFormat, l.dateFirst
	}
	return opt
}

func (o *options) on(name string) bool { return o.flags[name] }

var exclusive = map[string]string{"ANSI_NULL_DFLT_ON": "ANSI_NULL_DFLT_OFF", "ANSI_NULL_DFLT_OFF": "ANSI_NULL_DFLT_ON"}

// set changes a flag without touching the shared map.
func (o *options) set(name string, v bool) {
	if other := exclusive[name]; v && other != "" { // the two options are mutually exclusive
		o.set(other, false)
	}
	if o.flags[name] == v {
		return
	}
	m := make(map[string]bool, len(o.flags)+1)
	for k, x := range o.flags {
		m[k] = x
	}
	m[name] = v
	o.flags = m
}

type language struct {
	name       string
	dateFormat string
	dateFirst  int
	id         int
	message    string // text of INFO 5703
}

var languages = map[string]language{
	"us_english":      {"us_english", "mdy", 7, 0, "Changed language setting to us_english."},
	"english":         {"us_english", "mdy", 7, 0, "Changed language setting to us_english."},
	"deutsch":         {"Deutsch", "dmy", 1, 1, "Die Spracheneinstellung wurde in Deutsch geändert."},
	"german":          {"Deutsch", "dmy", 1, 1, "Die Spracheneinstellung wurde in Deutsch geändert."},
	"français":        {"Français", "dmy", 1, 2, "Le paramètre de langue est passé à Français."},
	"french":          {"Français", "dmy", 1, 2, "Le paramètre de langue est passé à Français."},
	"español":         {"Español", "dmy", 1, 5, "Se cambió la configuración de idioma a Español."},
	"spanish":         {"Español", "dmy", 1, 5, "Se cambió la configuración de idioma a Español."},
	"italiano":        {"Italiano", "dmy", 1, 6, "L'impostazione della lingua è stata sostituita con Italiano."},
	"italian":         {"Italiano", "dmy", 1, 6, "L'impostazione della lingua è stata sostituita con Italiano."},
	"british":         {"British", "dmy", 1, 23, "Changed language setting to British."},
	"british english": {"British", "dmy", 1, 23, "Changed language setting to British."},
}
