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

func (s *redefinitions) merge(inner *redefinitions, writes bool) {
	s.calls, s.writes = s.calls || inner.calls, s.writes || inner.writes || writes
	for _, d := range inner.list {
		s.add(d)
	}
}

// noteStoredCall precedes the effects of a user's procedure.
func (s *redefinitions) noteStoredCall(sc *scope) {
	s.calls = true
	if sc.v.Effects&redirectsCalls != 0 {
		sc.pinForUnknownCode(changedAndCalled)
	}
}

const changedAndCalled = "code that is changed and run at once"

// noteReplacement is called for the token after CREATE, ALTER or DROP.
func noteReplacement(sc *scope, t *token) {
	switch {
	case sc.prev != kwAlter && sc.prev != kwDrop:
	case t.kw == kwView:
		sc.v.Effects |= replacesView
	case t.kw == kwTrigger:
		sc.v.Effects |= replacesTrigger
	case t.kw == kwProcedure, t.isWord("SYNONYM"):
		sc.v.Effects |= replacesProcedure
	}
}

// noteAliasStatement looks for CREATE SYNONYM and ALTER SCHEMA ... TRANSFER in a complete CREATE or ALTER statement.
func (s *redefinitions) noteAliasStatement(sc *scope) {
	toks := sc.toks[:sc.n]
	if sc.j.Code == nil || len(toks) == 0 || !toks[0].isWord("SYNONYM", "SCHEMA") {
		return
	}
	at := slices.IndexFunc(toks, func(t token) bool { return t.kw == kwFor || t.isWord("TRANSFER") })
	if at < 0 {
		return
	}
	toks = toks[at+1:]
	if len(toks) > 3 && toks[1].is(':') { // OBJECT::name
		toks = toks[3:]
	}
	s.noteAlias(sc, noKeyword, toks)
}

// noteRename records a call of sp_rename.
func (s *redefinitions) noteRename(sc *scope, args []argument) {
	kind, old := findArgument(args, "@objtype", 2), findArgument(args, "@objname", 0)
	if sc.j.Code == nil || kind != nil && kind.value.isText() && !equalFold(kind.value.value(), "OBJECT") {
		return
	}
	sc.v.Effects |= replacesProcedure
	var toks []token
	if old != nil && old.value.isText() && !old.value.incomplete && len(sc.callee.Database) == 0 {
		toks = newLexer(toUTF16(old.value.value())).appendRest(nil)
	}
	s.noteAlias(sc, noKeyword, toks)
}

// noteAlias records that the object which toks name becomes reachable through another name.
func (s *redefinitions) noteAlias(sc *scope, kind keyword, toks []token) {
	d := redefinition{kind: kind}
	if n := parseName(toks); n.n > 0 && n.n <= 3 && n.size == len(toks) {
		if object, known := sc.qualifyName(n.objectName()); known {
			d.object = object.clone()
		}
	}
	s.add(d)
}

// noteCascade records that writes to another table now reach the triggers of this one.
func (s *redefinitions) noteCascade(sc *scope, table ddlName) {
	var toks []token
	for _, part := range []string{table.schema, table.name} {
		if part != "" {
			toks = append(toks, token{kind: tokPunct, punct: '.'}, token{kind: tokWord, text: tds.AppendUTF16(nil, part)})
		}
	}
	s.noteAlias(sc, kwTable, toks)
}

// noteDefinition records the module that a text in an inner scope defines. It must precede endObjectDDL.
func (s *redefinitions) noteDefinition(sc *scope, ddl *objectDDL) {
	if !sc.inModuleBody || !sc.nested || ddl.object.temporary() {
		return
	}
	d := redefinition{kind: ddl.objectType}
	if database, known := sc.database(); known && len(database) == 0 && sc.lex.final {
		d.text = tds.DecodeUTF16(sc.text)
	}
	if d.kind != kwView && d.kind != kwFunction && sc.fragment && hasPlaceholder(d.text) {
		d.text = ""
	}
	s.add(d)
}
