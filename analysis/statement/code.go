package statement

import "sluice.internal/sluice.git/tds"

// Code provides summaries of a database's modules: the procedures that a text
// calls, and the triggers of the tables that it writes. With it, a Judge need
// not trust code that the text does not show. It must be safe for concurrent
// use.
type Code interface {
	// Procedure returns the summary of a procedure, or nil if it has not been
	// read yet.
	Procedure(n ObjectName) *Module
	// Triggers returns the side effects of a write to a table, view or synonym,
	// or nil if they have not been read yet.
	Triggers(n ObjectName) *Module
	// Names returns the objects for which Triggers may return side effects.
	Names() *Names
}

// Unread is a Code that reports every module as not read yet.
type Unread struct{}

// Procedure implements Code.
func (Unread) Procedure(ObjectName) *Module { return nil }

// Triggers implements Code.
func (Unread) Triggers(ObjectName) *Module { return nil }

// Names implements Code.
func (Unread) Names() *Names { return nil }

// ObjectName is a multi-part name in UTF-16LE, without delimiters. Omitted
// parts are empty.
type ObjectName struct {
	Database, Schema, Name []byte
	// Queried makes Code.Triggers return the effect of naming the object, as in a query, instead of
	// the effect of a write. See Names.WithUnsearched.
	Queried bool
}

// Reference identifies stored code whose definition has not been read yet.
type Reference struct {
	Triggers               bool // refers to the object's triggers, not to a procedure
	Database, Schema, Name string
	Queried                bool // refers to the effect of naming the object in a query; implies Triggers
}

// Unread lists the stored code that the request runs and that has not been analyzed yet, without
// duplicates. Each entry pins the client until State.Learn is called for it.
func (v *Verdict) Unread() []Reference { return v.unread }

// HidesErrors reports whether unread or unreadable stored code ran inside TRY, so that it may
// have failed without an error in the response.
func (v *Verdict) HidesErrors() bool { return v.hidesErrors }

// Defines reports whether the request may change stored code. It requires
// Judge.Code.
func (v *Verdict) Defines() bool { return v.defines }

// Module analyzes the CREATE statement of a procedure, trigger, function or view. j.Code must
// belong to the module's database.
func (j Judge) Module(definition string) *Module {
	var r reader
	r.beginStored(j, definition)
	r.params = parameters{declaration: r.skipModuleHeader()}
	r.params.textStart = r.lex.pos
	r.run()
	r.end()
	m := r.module()
	if r.transactions.balancesTransactions(&r.scope) {
		m.tranControl = r.v.tranControl.inner
	}
	m.dropTriggerLoginTimePin(r.params.declaration)
	m.noteListAsOwner(r.params.declaration)
	m.defines, m.replacesDatabase = r.v.defines, r.v.replacesDatabase
	return m
}

// Call analyzes a call of the named procedure, such as the target of a
// synonym.
func (j Judge) Call(name string) *Module {
	var r reader
	r.beginStored(j, "EXEC "+name)
	r.dynamic.forwards = true
	r.run()
	r.end()
	return r.module()
}

// MayWrite returns the combined effect of the triggers on all tables that text names, assuming that
// any of them may be written. For a view, pass its definition. For a synonym, pass the name of its
// target.
//
// The result also records uses of @@SPID and login values, so MayWrite can analyze a column default
// too.
func (j Judge) MayWrite(text string) *Module {
	var r reader
	r.beginStored(j, text)
	r.tables.writes = true
	r.nextPosition = asTarget // the text may consist of only a table's name
	for t := &r.tok; r.nextInDefinition(); {
		r.noteBackendUse(r.tables.step(&r.scope, t))
		r.values.noteIdentityUse(&r.scope, r.values.identityUse(t).inDefinition(text), true)
		r.spid.step(&r.syntax, t, true)
		r.reach.step(&r.scope, t)
	}
	r.spid.pinForSPID(&r.scope)
	r.analyzeIndirect()
	return r.module()
}

// nextInDefinition reads a token of a definition that is not divided into statements, such as that of a view.
func (r *reader) nextInDefinition() bool {
	more := r.next()
	if r.nameEnded {
		r.endName()
	}
	return more
}

// beginStored prepares r to analyze a module. The module's caller may have any CONTEXT_INFO. So r
// starts with a dummy value that no literal equals, and every SET CONTEXT_INFO counts as a change.
func (r *reader) beginStored(j Judge, text string) {
	j.FollowsTables = !j.forUndo
	r.begin(j, Settings{contextInfo: "the caller's"}, true, 0)
	r.isModule = true
	r.lex = newLexer(toUTF16(text))
}

// skipModuleHeader advances the lexer to the body of a module, and returns the header. The body starts after the first
// AS, not counting "@p AS int" and EXECUTE AS. A function may omit the AS, and its body then starts at BEGIN.
func (r *reader) skipModuleHeader() []byte {
	s := syntax{lex: r.lex}
	afterVariable := false
	for s.read() {
		t := &s.tok
		if t.kind == tokPunct { // only the depth matters
			s.place()
		}
		if s.depth == 0 && t.kw == kwBegin {
			s.lex.pos -= len(t.text)
			break
		}
		if s.depth == 0 && t.kw == kwAs && !afterVariable && s.prev != kwExec {
			break
		}
		afterVariable = t.kind == tokVar
	}
	r.lex = s.lex
	r.text = s.lex.b[s.lex.pos:]
	return s.lex.b[:s.lex.pos]
}

// callStored analyzes a call of a user procedure. It returns false if there is
// no Code.
func (r *reader) callStored(n ObjectName) bool {
	if r.j.Code == nil {
		return false
	}
	// The summary shows whether the procedure writes or inserts, but not in which order its statements
	// run.
	r.v.Effects |= Unseen
	r.tran, r.tranMayHaveEnded = tranUnclear, true
	r.noteImplicitBegin(kwExec)
	r.redefined.noteStoredCall(&r.scope)
	if n, ok := r.qualifyName(n); ok {
		m := r.j.Code.Procedure(n)
		noteUserCall(&r.scope, n, m)
		if !r.isModule {
			r.v.tables.addCall(n)
		}
		r.applyModule(m, n, false)
		r.dynamic.passToModule(r, m, n)
	} else {
		r.noteUnreadableCall()
		r.v.Effects |= Identity | Writes | Remembered
		r.pinForUnknownCode(truncateName(tds.DecodeUTF16(n.Name)))
	}
	return true
}

// objectName converts a parsed name of at most three parts.
func (n *name) objectName() (o ObjectName) {
	if n.n > len(n.parts) { // the server rejects a name with too many parts
		return o
	}
	part := func(i int) []byte {
		if i < 0 || n.parts[i] == nil {
			return nil
		}
		return n.parts[i].unescaped()
	}
	return ObjectName{Database: part(n.n - 3), Schema: part(n.n - 2), Name: part(n.n - 1)}
}
