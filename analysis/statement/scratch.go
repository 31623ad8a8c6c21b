package statement

import (
	"bytes"
	"slices"
)

// A scratch table is a table variable, or a #table that the running procedure has certainly created. It
// ends before the request does, so a write to it leaves nothing that a rollback could undo.

// maxOwnTables limits the #tables that are tracked in one procedure.
const maxOwnTables = 64

// scratchFilter is the state of the search for writes to anything but scratch tables. Each word that
// begins a write must be followed by a scratch table, in one of a few forms.
type scratchFilter struct {
	verb         keyword // the word that began the latest write
	expects      writePart
	mayFollowCTE bool // a common table expression may precede verb
	afterThen    bool
	merging      bool // inside a MERGE statement
	hasTable     bool // the text may have declared or created a table
	writes       bool // the text names a scratch table as a target
	usesOwnTable bool // the text relies on the creation of a #table
	ownTables    []ownTable

	shadowing shadowFilter
	alias     aliasTarget
}

// ownTable is a #table whose creation precedes the current statement on every path.
type ownTable struct {
	name  []byte // a part of the module's text
	depth int    // the number of blocks around its creation
}

// writePart is what must come next in a write.
type writePart uint8

const (
	noWrite       writePart = iota
	rowTarget               // after INSERT, UPDATE, DELETE, MERGE or INTO
	topCount                // after TOP
	objectKind              // after CREATE, DROP or TRUNCATE
	indexName               // after CREATE INDEX
	indexOn                 // after the name of the index
	newTable                // after CREATE TABLE
	existingTable           // after DROP TABLE, TRUNCATE TABLE or CREATE INDEX ... ON
	afterTarget             // after the target's name, which a dot must not continue
)

var indexKinds = []string{"UNIQUE", "CLUSTERED", "NONCLUSTERED", "COLUMNSTORE"}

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
	ok := f.followAlias(sc, t) && f.stepWrite(sc, t)
	f.shadowing.step(t, sc.prev, f.expects == afterTarget, f.merging)
	f.afterThen = f.merging && t.isWord("THEN")
	f.merging = f.merging && !t.is(';')
	f.hasTable = f.hasTable || t.kw == kwTable
	return ok
}

// endWrites is like followWrites, for the end of the text.
func (f *scratchFilter) endWrites(sc *scope) bool {
	return (f.expects == noWrite || f.expects == afterTarget) && f.alias.resolved() &&
		(!f.writes || !f.shadowing.mayShadow()) && (!f.usesOwnTable || !sc.hasGoto)
}

func (f *scratchFilter) stepWrite(sc *scope, t *token) bool {
	switch f.expects {
	case noWrite:
		f.begin(t)
	case rowTarget:
		return f.readRowTarget(sc, t)
	case topCount:
		if t.is(')') {
			f.expects = rowTarget
		}
		return t.is('(') || t.is(')') || t.kind == tokNumber || t.kind == tokVar
	case objectKind:
		return f.readObjectKind(t)
	case indexName:
		f.expects = indexOn
		return t.isName()
	case indexOn:
		f.expects = existingTable
		return t.kw == kwOn
	case newTable:
		return f.readNewTable(sc, t)
	case existingTable:
		return f.readExistingTable(sc, t)
	case afterTarget:
		f.expects = noWrite
		if f.verb == kwDrop && t.is(',') {
			f.expects = existingTable
		}
		f.begin(t)
		return !t.is('.')
	}
	return true
}

// begin starts a write, if t is its first word.
func (f *scratchFilter) begin(t *token) {
	switch t.kw {
	case kwInsert, kwUpdate, kwDelete, kwMerge, kwInto:
		if f.afterThen && t.kw != kwMerge && t.kw != kwInto { // an action of MERGE has no target of its own
			return
		}
		f.expects = rowTarget
	case kwCreate, kwDrop, kwTruncate:
		f.expects = objectKind
	default:
		return
	}
	f.verb = t.kw
	f.mayFollowCTE = f.shadowing.hasWith && f.shadowing.afterParen
}

func (f *scratchFilter) readObjectKind(t *token) bool {
	switch {
	case t.kw == kwTable && f.verb == kwCreate:
		f.expects = newTable
	case t.kw == kwTable:
		f.expects = existingTable
	case f.verb == kwCreate && t.isWord("INDEX"):
		f.expects = indexName
	default:
		return f.verb == kwCreate && t.isWord(indexKinds...)
	}
	return true
}

func (f *scratchFilter) readRowTarget(sc *scope, t *token) bool {
	switch {
	case sc.prev == kwMerge && t.isWord("JOIN", "UNION"): // a hint
		f.expects = noWrite
	case t.isWord("TOP"):
		f.expects = topCount
	case t.isWord("PERCENT"), t.kw == kwFrom && f.verb == kwDelete, t.kw == kwInto && (f.verb == kwInsert || f.verb == kwMerge):
	case f.verb == kwInto && sc.stmt == kwSelect && sc.depth == 0:
		return f.readNewTable(sc, t)
	default:
		f.expects = afterTarget
		f.writes = true
		f.merging = f.merging || f.verb == kwMerge
		return f.isScratch(t) || f.beginAlias(sc, t)
	}
	return true
}

// readNewTable reads the name after CREATE TABLE or SELECT INTO. The table counts as created until the end
// of the enclosing block.
func (f *scratchFilter) readNewTable(sc *scope, t *token) bool {
	f.expects = afterTarget
	f.hasTable = true
	if !sc.isModule || sc.level > 0 || !t.isLocalTempTable() {
		return false
	}
	if !sc.guarded && sc.overflowFrames == 0 && sc.noExecOptions() == 0 && len(f.ownTables) < maxOwnTables {
		f.ownTables = append(f.ownTables, ownTable{t.text, sc.frameCount})
	}
	return true
}

// readExistingTable reads the name of a table that the procedure must have created itself. After a DROP, the name may
// mean a table of the caller. In a loop that also affects earlier statements, so a DROP there returns false.
func (f *scratchFilter) readExistingTable(sc *scope, t *token) bool {
	if f.verb == kwDrop && (t.kw == kwIf || t.kw == kwExists) {
		return true
	}
	f.expects = afterTarget
	owned := f.owns(t)
	if f.verb != kwDrop {
		return owned
	}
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
