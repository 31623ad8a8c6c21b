package statement

// writeFinder finds the target of each write. Each word that begins a write must be followed by a table, in one of a
// few forms.
type writeFinder struct {
	verb         keyword // the word that began the latest write
	expects      writePart
	mayFollowCTE bool // a common table expression may precede verb
	shadowing    shadowFilter
}

// writePart is a place in a write.
type writePart uint8

const (
	noWrite      writePart = iota
	unknownWrite           // the statement has none of the known forms
	lockedRows             // FOR UPDATE
	topCount               // after TOP
	objectKind             // after CREATE, DROP or TRUNCATE
	indexName              // after CREATE INDEX or DROP INDEX
	indexOn                // after the name of the index
	afterTarget            // in or after the target's name

	// The targets.
	rowTarget // after INSERT, UPDATE, DELETE, MERGE or INTO
	newTable  // after CREATE TABLE or SELECT INTO
	droppedTable
	truncatedTable
	indexedTable
)

func (p writePart) isTarget() bool { return p >= rowTarget }

// step consumes the current token. It returns the kind of the target whose name the token begins, or else noWrite,
// unknownWrite or lockedRows.
func (f *writeFinder) step(s *syntax) writePart {
	found := noWrite
	if f.expects != noWrite || s.tok.kw != noKeyword { // only a keyword begins a write
		found = f.read(s)
	}
	if found.isTarget() {
		f.expects = afterTarget
	} else if found == unknownWrite {
		f.expects = noWrite
	}
	f.shadowing.step(s, f.expects == afterTarget, s.verb == kwMerge)
	return found
}

// complete reports whether the latest write has its target.
func (f *writeFinder) complete() bool { return f.expects == noWrite || f.expects == afterTarget }

// allowsAlias reports whether the target of the latest write can be an alias of its FROM clause.
func (f *writeFinder) allowsAlias() bool { return f.verb == kwUpdate || f.verb == kwDelete }

func (f *writeFinder) read(s *syntax) writePart {
	t, known := &s.tok, true
	switch f.expects {
	case noWrite, afterTarget:
		return f.begin(s)
	case rowTarget:
		return f.readRowTarget(s)
	case topCount:
		if t.is(')') {
			f.expects = rowTarget
		}
		known = t.is('(') || t.is(')') || t.kind == tokNumber || t.kind == tokVar
	case objectKind:
		known = f.readObjectKind(t)
	case indexName:
		f.expects, known = indexOn, t.isName()
	case indexOn:
		f.expects, known = indexedTable, t.kw == kwOn
	default:
		if f.expects != droppedTable || t.kw != kwIf && t.kw != kwExists {
			return f.expects
		}
	}
	if !known {
		return unknownWrite
	}
	return noWrite
}

// begin starts a write, if the current token is its first word.
func (f *writeFinder) begin(s *syntax) writePart {
	t, followsTarget := &s.tok, f.expects == afterTarget
	if followsTarget && s.link != outsideName {
		return noWrite
	}
	f.expects = noWrite
	switch {
	case followsTarget && f.verb == kwDrop && t.is(','):
		f.expects = droppedTable
	case t.kw == noKeyword, s.isMergeAction(): // an action has no target of its own
	case t.kw == kwUpdate && s.prev == kwFor:
		return lockedRows
	case startsWrite(t.kw), t.kw == kwInto:
		f.verb, f.expects = t.kw, rowTarget
		f.mayFollowCTE = f.shadowing.hasWith && f.shadowing.afterParen
	case t.kw == kwCreate, t.kw == kwDrop, t.kw == kwTruncate:
		f.verb, f.expects = t.kw, objectKind
	}
	return noWrite
}

func (f *writeFinder) readObjectKind(t *token) (known bool) {
	switch {
	case t.kw == kwTable && f.verb == kwCreate:
		f.expects = newTable
	case t.kw == kwTable && f.verb == kwDrop:
		f.expects = droppedTable
	case t.kw == kwTable:
		f.expects = truncatedTable
	case t.isWord("INDEX"):
		f.expects = indexName
	default:
		return f.verb == kwCreate && t.isWord("UNIQUE", "CLUSTERED", "NONCLUSTERED", "COLUMNSTORE")
	}
	return true
}

func (f *writeFinder) readRowTarget(s *syntax) writePart {
	switch t := &s.tok; {
	case s.prev == kwMerge && t.isWord("JOIN", "UNION"): // a hint
		f.expects = noWrite
	case t.isWord("TOP"):
		f.expects = topCount
	case t.isWord("PERCENT"), t.kw == kwFrom && f.verb == kwDelete, t.kw == kwInto && (f.verb == kwInsert || f.verb == kwMerge):
	case f.verb == kwInto && s.verb == kwSelect && s.depth == 0:
		return newTable
	default:
		return rowTarget
	}
	return noWrite
}
