package statement

import "sluice.internal/sluice.git/tds"

// Code is what is known of the code that is stored in a database: procedures
// that a text calls, triggers of the tables that it writes. With it a Judge
// need not trust what a text does not show. Many goroutines may use it at once.
type Code interface {
	// Procedure returns what a procedure does, nil if it was not read yet.
	Procedure(n ObjectName) *Module
	// Triggers returns what a write to a table or view, or through a synonym,
	// does besides; nil if that was not read yet.
	Triggers(n ObjectName) *Module
	// Names are those that make a text worth asking Triggers for.
	Names() *Names
}

// Unread is a Code of which nothing was read, nor will be.
type Unread struct{}

// Procedure implements Code.
func (Unread) Procedure(ObjectName) *Module { return nil }

// Triggers implements Code.
func (Unread) Triggers(ObjectName) *Module { return nil }

// Names implements Code.
func (Unread) Names() *Names { return nil }

// ObjectName is a name as a text has it, in UTF-16LE and without delimiters.
// Parts that were left out are empty.
type ObjectName struct{ Database, Schema, Name []byte }

// Reference is stored code that was not read yet.
type Reference struct {
	Triggers               bool // of the object, not the procedure itself
	Database, Schema, Name string
}

// Unread lists the stored code that the request runs and Code did not know,
// without duplicates. Each pins the client until State.Learn.
func (v *Verdict) Unread() []Reference { return v.unread }

// HidesErrors reports whether unread code ran inside TRY, so that it may have failed without an error.
func (v *Verdict) HidesErrors() bool { return v.catches }

// Defines reports whether the request may change stored code. It is noted where
// there is a Code.
func (v *Verdict) Defines() bool { return v.defines }

// Module judges the definition of a procedure, trigger, function or view, as
// CREATE has it. The judge's Code is that of the module's database.
func (j Judge) Module(definition string) *Module {
	text := tds.AppendUTF16(nil, definition)
	var r reader
	r.beginStored(j)
	r.lex.b, r.lex.final = text, true
	r.header()
	r.text = text[r.lex.pos:]
	r.run()
	r.end()
	m := r.module()
	m.defines = r.v.defines
	return m
}

// Call judges the call of a procedure by a name for it, such as a synonym.
func (j Judge) Call(name string) *Module {
	var r reader
	r.beginStored(j)
	r.lex.b, r.lex.final = tds.AppendUTF16(nil, "EXEC "+name), true
	r.run()
	r.end()
	return r.module()
}

// MayWrite judges a text that only names what a write to a view or through a
// synonym reaches: its definition, or the name of a table. It also judges a column default.
func (j Judge) MayWrite(text string) *Module {
	var r reader
	r.beginStored(j)
	r.seen.writes = true
	r.lex.b, r.lex.final = tds.AppendUTF16(nil, text), true
	var t token
	for r.lex.next(&t); t.kind > tokCut; r.lex.next(&t) {
		r.mention(&t)
		r.spid.step(&t, true)
		r.followLoginValues(&t)
	}
	r.pinForSPID()
	r.settle()
	return r.module()
}

// beginStored makes r ready for stored code. The caller's CONTEXT_INFO is not known
// here: it starts as a value that no literal has, so that every SET changes it.
func (r *reader) beginStored(j Judge) {
	r.begin(j, Settings{contextInfo: "the caller's"}, true, 0)
	r.stored = true
}

// header steps over what comes before the body of a module: up to an AS that
// is neither a parameter's nor that of EXECUTE AS, or the BEGIN of a function
// that has none.
func (r *reader) header() {
	var t, before token
	depth := 0
	for {
		from := r.lex.pos
		r.lex.next(&t)
		switch {
		case t.kind <= tokCut:
			return
		case t.is('('):
			depth++
		case t.is(')'):
			depth--
		case depth > 0:
		case t.kw == kwAs && before.kind != tokVar && before.kw != kwExec:
			return
		case t.kw == kwBegin:
			r.lex.pos = from
			return
		}
		before = t
	}
}

// callStored judges the call of a procedure that is not the system's. It returns
// false if nobody knows such code.
func (r *reader) callStored(n ObjectName) bool {
	if r.j.Code == nil {
		return false
	}
	// The summary tells whether it writes or inserts, but not in which order its statements run.
	r.v.Effects |= Unseen
	r.tran, r.transacted = tranUnclear, true
	r.mayBegin(kwExec)
	if n, ok := r.resolved(n); ok {
		r.runs(r.j.Code.Procedure(n), n, false)
	} else {
		r.v.Effects |= Identity | Writes | Remembered
		r.unknownCode(known(tds.DecodeUTF16(n.Name)))
	}
	return true
}

// objectName is a parsed name of at most three parts.
func (n *name) objectName() (o ObjectName) {
	if n.n > len(n.parts) { // the server will refuse it
		return o
	}
	part := func(i int) []byte {
		if i < 0 || n.parts[i] == nil {
			return nil
		}
		if t := n.parts[i]; t.doubled {
			return tds.AppendUTF16(nil, t.value())
		}
		return n.parts[i].text
	}
	return ObjectName{part(n.n - 3), part(n.n - 2), part(n.n - 1)}
}
