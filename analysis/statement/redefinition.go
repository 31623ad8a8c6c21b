package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// Summaries describe the code before a request. A request that changes code and runs stored code may run the new
// version, and may even restore the old one before any lookup. So the new code counts as possibly run.

// maxRedefinitions limits the changes that are analyzed for one text.
const maxRedefinitions = 64

// These effects mean that code which has run earlier may no longer be readable. Module summaries pass them on.
const (
	replacesView      Effects = 1 << (48 + iota) // ALTER or DROP of a view
	replacesProcedure                            // ALTER or DROP of a procedure or synonym, or a rename
	replacesTrigger                              // ALTER or DROP of a trigger
	redirectsCalls                               // any procedure name may now mean other code
)

// ReplacesCode reports whether the request may alter or drop code that a call or a write runs.
func (v *Verdict) ReplacesCode() bool {
	return v.Effects&(replacesView|replacesProcedure|replacesTrigger) != 0
}

// ReplacesProcedures reports whether the request may alter, drop or rename a procedure.
func (v *Verdict) ReplacesProcedures() bool { return v.Effects&replacesProcedure != 0 }

// ReplacesTriggers reports whether the request may alter or drop a trigger.
func (v *Verdict) ReplacesTriggers() bool { return v.Effects&replacesTrigger != 0 }

// redefinition is new code that a text makes reachable: a module's definition, or an existing object under another name.
type redefinition struct {
	kind   keyword    // kwProcedure, kwTrigger, kwView or kwFunction for a definition; kwTable if only writes reach object
	text   string     // the definition; "" if it is not known
	object ObjectName // for other kinds; without a name if the object is not known
}

// redefinitions collects the changes of a text and its inner scopes, until one of them runs stored code.
type redefinitions struct {
	list   []redefinition
	calls  bool // the text calls a user's procedure
	writes bool // an inner scope has a write
}

func (s *redefinitions) add(d redefinition) {
	if len(s.list) < maxRedefinitions {
		s.list = append(s.list, d)
	} else {
		s.list[0] = redefinition{kind: kwProcedure}
	}
}

func (s *redefinitions) merge(inner *mentions) {
	s.calls, s.writes = s.calls || inner.redefined.calls, s.writes || inner.redefined.writes || inner.writes
	for _, d := range inner.redefined.list {
		s.add(d)
	}
}

// noteStoredCall precedes the effects of a user's procedure.
func (r *reader) noteStoredCall() {
	r.mentions.redefined.calls = true
	if r.v.Effects&redirectsCalls != 0 {
		r.pinForUnknownCode(changedAndCalled)
	}
}

const changedAndCalled = "code that is changed and run at once"

// noteReplacement is called for the token after CREATE, ALTER or DROP.
func (r *reader) noteReplacement(t *token) {
	switch {
	case r.prev != kwAlter && r.prev != kwDrop:
	case t.kw == kwView:
		r.v.Effects |= replacesView
	case t.kw == kwTrigger:
		r.v.Effects |= replacesTrigger
	case t.kw == kwProcedure, isAnyWord(t, "SYNONYM"):
		r.v.Effects |= replacesProcedure
	}
}

// noteAliasStatement looks for CREATE SYNONYM and ALTER SCHEMA ... TRANSFER in a complete CREATE or ALTER statement.
func (r *reader) noteAliasStatement() {
	toks := r.toks[:r.n]
	if r.j.Code == nil || len(toks) == 0 || !isAnyWord(&toks[0], "SYNONYM", "SCHEMA") {
		return
	}
	at := slices.IndexFunc(toks, func(t token) bool { return t.kw == kwFor || isAnyWord(&t, "TRANSFER") })
	if at < 0 {
		return
	}
	toks = toks[at+1:]
	if len(toks) > 3 && toks[1].is(':') { // OBJECT::name
		toks = toks[3:]
	}
	r.noteAlias(noKeyword, toks)
}

// noteRename records a call of sp_rename.
func (r *reader) noteRename(args []argument) {
	kind, old := findArgument(args, "@objtype", 2), findArgument(args, "@objname", 0)
	if r.j.Code == nil || kind != nil && kind.value.isText() && !equalFold(kind.value.value(), "OBJECT") {
		return
	}
	r.v.Effects |= replacesProcedure
	var toks []token
	if old != nil && old.value.isText() && !old.value.incomplete && len(r.callee.Database) == 0 {
		l := lexer{b: tds.AppendUTF16(nil, old.value.value()), final: true}
		var t token
		for l.next(&t); t.kind > tokCut; l.next(&t) {
			toks = append(toks, t)
		}
	}
	r.noteAlias(noKeyword, toks)
}

// noteAlias records that the object which toks name becomes reachable through another name.
func (r *reader) noteAlias(kind keyword, toks []token) {
	d := redefinition{kind: kind}
	if n := parseName(toks); n.n > 0 && n.n <= 3 && n.size == len(toks) {
		if object, known := r.qualifyName(n.objectName()); known {
			d.object = object.clone()
		}
	}
	r.mentions.redefined.add(d)
}

// noteCascade records that writes to another table now reach the triggers of this one.
func (r *reader) noteCascade(table ddlName) {
	var toks []token
	for _, part := range []string{table.schema, table.name} {
		if part != "" {
			toks = append(toks, token{kind: tokPunct, punct: '.'}, token{kind: tokWord, text: tds.AppendUTF16(nil, part)})
		}
	}
	r.noteAlias(kwTable, toks)
}

// noteDefinition records the module that a text in an inner scope defines. It must precede endObjectDDL.
func (r *reader) noteDefinition() {
	if !r.inModuleBody || !r.nested || r.mentions.ddl.object.temporary() {
		return
	}
	d := redefinition{kind: r.mentions.ddl.objectType}
	if database, known := r.database(); known && len(database) == 0 && r.lex.final {
		d.text = tds.DecodeUTF16(r.text)
	}
	if d.kind != kwView && d.kind != kwFunction && r.fragment && hasPlaceholder(d.text) {
		d.text = ""
	}
	r.mentions.redefined.add(d)
}

// applyRedefinitions adds the effects of the new code that the text may have run. A module's callers may run it later.
func (r *reader) applyRedefinitions() {
	s := &r.mentions.redefined
	if _, never := r.j.Code.(Unread); never || len(s.list) == 0 {
		return
	}
	writes, final := s.calls || s.writes || r.mentions.writes, r.isModule && r.level == 0
	r.cond = true
	s.list = slices.DeleteFunc(s.list, func(d redefinition) bool {
		queried := d.kind == kwView || d.kind == kwFunction
		switch {
		case d.kind == noKeyword || d.kind == kwTable:
			r.applyAlias(d, writes)
			return s.calls
		case d.text == "" && (writes || queried && r.v.namesObjects):
			r.pinForUnknownCode(changedAndCalled)
		case d.text == "":
			r.v.Effects |= redirectsCalls
			return false
		case d.kind == kwView && (writes || final):
			r.applyNewCode(r.j.MayWrite(d.text))
		case queried && (writes || final || r.v.namesObjects):
			r.applyNewCode(r.j.Queried(d.text))
			return writes
		case writes || final:
			r.applyNewCode(r.j.Module(d.text))
		default:
			return false
		}
		return true
	})
}

// applyAlias adds the effects of calling or writing an object that has got another name.
func (r *reader) applyAlias(d redefinition, writes bool) {
	calls, n := r.mentions.redefined.calls, d.object
	final := r.isModule && r.level == 0
	if len(n.Name) == 0 {
		n = ObjectName{Schema: []byte(anyName), Name: []byte(anyName)}
		writes = writes && r.v.Effects&Writes != 0
	} else {
		calls, writes = calls || final, writes || final
	}
	if names := r.j.Code.Names(); writes && (len(n.Database) > 0 || len(d.object.Name) == 0 || names == nil || names.Has(n.Name)) {
		r.applyModule(r.j.Code.Triggers(n), n, true)
	}
	switch {
	case d.kind == kwTable:
	case len(d.object.Name) == 0 && calls:
		r.pinForUnknownCode(changedAndCalled)
	case len(d.object.Name) == 0:
		r.v.Effects |= redirectsCalls
	case calls:
		if m := r.j.Code.Procedure(n); m == nil || !m.Same(Missing()) { // a table is missing as a procedure
			r.applyModule(m, n, m != nil)
		}
	}
}

// applyNewCode adds the effects of code that may have run any number of times.
func (r *reader) applyNewCode(m *Module) {
	known := *m
	known.unread, known.effects = nil, m.effects&^callsMissing
	r.applyModule(&known, ObjectName{}, true)
	for _, ref := range m.unread {
		r.v.Effects |= Identity | Writes | Remembered
		r.addUnread(ref)
	}
}
