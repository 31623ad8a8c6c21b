package statement

import (
	"bytes"
	"slices"
)

// A scratch table is a table variable, or a #table that the running procedure has certainly created. It
// ends before the request does, so a write to it leaves nothing that a rollback could undo.

// maxOwnTables limits the #tables that are tracked in one procedure.
const maxOwnTables = 64

// scratchFilter is the state of the search for writes to anything but scratch tables.
type scratchFilter struct {
	writeFinder
	hasTable     bool // the text may have declared or created a table
	writes       bool // the text names a scratch table as a target
	usesOwnTable bool // the text relies on the creation of a #table
	ownTables    []ownTable
	alias        aliasTarget
}

// ownTable is a #table whose creation precedes the current statement on every path.
type ownTable struct {
	name  []byte // a part of the module's text
	depth int    // the number of blocks around its creation
}

// isLocalTempTable reports whether a token is a name such as #t. A heading such as [# of rows] is not.
func (t *token) isLocalTempTable() bool {
	return t.isName() && t.hasPrefix("#") && len(t.text) > 2 && !t.hasPrefix("##") && !t.hasPrefix("# ")
}

// followWrites consumes a token. It returns false if the text may write to anything but scratch tables.
func (f *scratchFilter) followWrites(sc *scope, t *token) bool {
	for len(f.ownTables) > 0 && f.ownTables[len(f.ownTables)-1].depth > sc.frameCount {
		f.ownTables = f.ownTables[:len(f.ownTables)-1]
	}
	if len(f.ownTables) > 0 && sc.stmt == kwCreate && t.isWord("CONSTRAINT") { // CREATE fails if another session uses the name
		f.ownTables = nil
	}
	ok := (f.alias.name == nil || f.followAlias(sc, t)) && f.stepWrite(sc, t)
	f.hasTable = f.hasTable || t.kw == kwTable
	return ok
}

// endWrites is like followWrites, for the end of the text.
func (f *scratchFilter) endWrites(sc *scope) bool {
	return f.complete() && f.alias.resolved() &&
		(!f.writes || !f.shadowing.mayShadow()) && (!f.usesOwnTable || !sc.hasGoto)
}

func (f *scratchFilter) stepWrite(sc *scope, t *token) bool {
	if f.expects == afterTarget && t.is('.') {
		return false
	}
	switch f.step(&sc.syntax) {
	case noWrite:
		return true
	case rowTarget:
		f.writes = true
		return f.isScratch(t) || f.beginAlias(sc, t)
	case newTable:
		return f.readNewTable(sc, t)
	case droppedTable:
		return f.readDroppedTable(sc, t)
	case truncatedTable, indexedTable:
		return f.verb != kwDrop && f.owns(t)
	}
	return false
}

// readNewTable reads the name after CREATE TABLE or SELECT INTO. The table counts as created until the end
// of the enclosing block.
func (f *scratchFilter) readNewTable(sc *scope, t *token) bool {
	f.hasTable = true
	if !sc.isModule || sc.level > 0 || !t.isLocalTempTable() {
		return false
	}
	if !sc.guarded && sc.overflowFrames == 0 && sc.noExecOptions() == 0 && len(f.ownTables) < maxOwnTables {
		f.ownTables = append(f.ownTables, ownTable{t.text, sc.frameCount})
	}
	return true
}

// readDroppedTable reads the name of a table that the procedure must have created itself. After a DROP, the name may
// mean a table of the caller. In a loop that also affects earlier statements, so a DROP there returns false.
func (f *scratchFilter) readDroppedTable(sc *scope, t *token) bool {
	owned := f.owns(t)
	f.ownTables = slices.DeleteFunc(f.ownTables, func(o ownTable) bool { return mayBeSameName(o.name, t.text) })
	return owned && !sc.statementMayRepeat
}

// mayBeSameName reports whether a collation may find two names in UTF-16LE equal.
func mayBeSameName(a, b []byte) bool {
	return !isPlainASCII(a) || !isPlainASCII(b) || bytes.EqualFold(a, b)
}

func isPlainASCII(name []byte) bool {
	for i := 0; i < len(name); i += 2 {
		if c := utf16At(name, i); c <= ' ' || c > '~' {
			return false
		}
	}
	return true
}

func (f *scratchFilter) isScratch(t *token) bool {
	return t.kind == tokVar && !t.hasPrefix("@@") || f.owns(t)
}

// owns reports whether t names a #table that the procedure has created. It compares names exactly, because tempdb may
// be case-sensitive.
func (f *scratchFilter) owns(t *token) bool {
	found := t.isName() && slices.ContainsFunc(f.ownTables, func(o ownTable) bool { return bytes.Equal(o.name, t.text) })
	f.usesOwnTable = f.usesOwnTable || found
	return found
}
