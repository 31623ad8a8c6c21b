package statement

import (
	"hash/fnv"
	"slices"
	"strings"
	"unicode"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/tds"
)

// Access describes the tables of a text, from its tokens alone. It is for the rare requests that are compared with a
// skipped one, so unlike a Verdict it is not computed for every request.
type Access struct {
	// Named has the last parts of the names that may be tables, and of the procedures, in lower case. Written has those
	// that the text may write. Neither has table variables, or the alias or common table expression through which a
	// statement writes.
	Named, Written []string
	// Opaque means that the text may write other tables too, as through a procedure or dynamic SQL.
	Opaque bool
	// OnlyScratch means that the text writes nothing but #tables, ##tables and table variables.
	OnlyScratch bool
	// FillsOlder means that the text changes the rows of a #table or ##table that it has not created.
	FillsOlder bool
	// TakesAppLock means that the text calls sp_getapplock.
	TakesAppLock bool
	// Queries means that the text has a SELECT, a FETCH or a call.
	Queries bool
	// Shape is equal for texts that differ only in their literals, comments, case and spacing. It is 0 if the text is
	// malformed or too long.
	Shape uint64
}

// ReadAccess parses a whole text.
func ReadAccess(utf16 []byte) Access {
	r := accessReader{syntax: newSyntax(utf16), atStart: true}
	shape, part, tokens := fnv.New64a(), make([]byte, 0, 64), 0
	for ; tokens <= maxListedTokens && r.next(); tokens++ {
		r.endName()
		r.readToken()
		part = r.tok.appendShape(part[:0])
		_, _ = shape.Write(part) // a hash returns no error
	}
	if tokens == 0 || tokens > maxListedTokens || !r.lex.isClear() {
		return Access{Opaque: true, Queries: true}
	}
	r.endName()
	r.endStatement()
	if r.mayUseAlias {
		r.Written = append(r.Written, r.Named...)
	}
	r.Opaque = r.Opaque || !r.writes.complete()
	r.OnlyScratch = !r.lasting && !r.Opaque && (!r.changesRows || !r.writes.shadowing.mayShadow())
	r.Shape = max(shape.Sum64(), 1)
	return r.Access
}

type accessReader struct {
	Access
	syntax
	writes      writeFinder
	query       clauseFilter
	created     []string // #tables
	lasting     bool     // a target may be a permanent table
	changesRows bool
	mayUseAlias bool // a target may stand for another table of the text
	awaitsFrom  bool // a FROM clause may define the alias of an earlier target
	atStart     bool // the text has had only semicolons so far

	// The name that is being read.
	target      writePart
	isCallee    bool
	wantsCallee bool

	// The current statement.
	aliasTarget    string   // its target, which is recorded at its end unless it proves to be an alias
	aliasMayFollow bool     // a FROM has followed that target
	ctes           []string // the names of its common table expressions
}

func (r *accessReader) readToken() {
	t := &r.tok
	if t.starts != startsNo {
		r.endStatement()
	}
	isBareCall := r.atStart && t.starts == startsNo && !t.is('(') // the first statement of a batch needs no EXEC
	r.atStart = r.atStart && t.is(';')
	found := r.writes.step(&r.syntax)
	if r.link == outsideName {
		r.target, r.isCallee = found, isBareCall || r.wantsCallee && t.isName() && r.last != roleOperand
		inStatusPrefix := r.wantsCallee && (t.kind == tokVar || t.is('='))
		r.wantsCallee = t.kw == kwExec || t.kw == kwCall || inStatusPrefix
	}
	r.lasting = r.lasting || found.isTarget() && r.reserved // as in UPDATE STATISTICS
	if found == rowTarget {
		r.changesRows = true
		r.awaitsFrom = r.awaitsFrom || r.writes.allowsAlias()
		r.mayUseAlias = r.mayUseAlias || r.writes.mayFollowCTE
	}
	r.mayUseAlias = r.mayUseAlias || r.awaitsFrom && t.kw == kwFrom
	calls := isBareCall || r.wantsCallee
	lacksName := found.isTarget() && !t.isName() && t.kind != tokVar
	r.Queries = r.Queries || calls || t.kw == kwSelect || t.kw == kwFetch
	if r.hidesWrites() || calls || lacksName || found == unknownWrite {
		r.Opaque = true
	}
	r.readAlias()
}

// hidesWrites reports whether the current token shows a write that has no target in the text.
func (r *accessReader) hidesWrites() bool {
	if o := r.query.step(&r.tok, r.prev, r.depth); o == readonly.Writes || o == readonly.Remote { // NEXT VALUE FOR, or OPENQUERY
		return true
	}
	switch r.tok.kw {
	case kwDialog, kwDistributed:
		return r.prev == kwBegin
	case kwAlter, kwBackup, kwBulk, kwCheckpoint, kwDBCC, kwDeny, kwGrant, kwKill, kwReconfigure, kwRestore, kwRevoke, kwSave, kwShutdown,
		kwUpdatetext, kwWritetext, kwDisable, kwEnable, kwConversation, kwReceive, kwAdd:
		return r.link == outsideName
	}
	return false
}

// readAlias notes a token that defines the name of a common table expression, or the alias that the statement writes.
func (r *accessReader) readAlias() {
	t := &r.tok
	if r.depth > 0 || r.link != outsideName || !t.isName() {
		return
	}
	switch {
	case r.verb == kwWith && t.kw == noKeyword:
		r.ctes = append(r.ctes, strings.ToLower(t.value()))
	case t.kw == kwFrom:
		r.aliasMayFollow = r.aliasTarget != ""
	case !r.aliasMayFollow || r.clause != fromClause:
	case (r.prev == kwAs || !r.last.takesSubquery()) && strings.ToLower(t.value()) == r.aliasTarget:
		r.aliasTarget, r.aliasMayFollow, r.lasting = "", false, true
	}
}

// endName records the name before the current token, if it is that of a table or a procedure.
func (r *accessReader) endName() {
	if !r.nameEnded || !r.target.isTarget() && !r.isCallee && !r.name.position.mayBeWritten() {
		return
	}
	name, unqualified := strings.ToLower(tds.DecodeUTF16(r.name.last())), r.name.parts == 1
	if r.target.isTarget() {
		r.classifyTarget(name, unqualified)
	}
	switch {
	case r.isCallee:
		r.TakesAppLock = r.TakesAppLock || procedureNamed(name) == procGetAppLock
		r.addWritten(name)
	case unqualified && r.target != newTable && slices.Contains(r.ctes, name):
		r.lasting = r.lasting || r.target.isTarget()
	case unqualified && r.target == rowTarget && r.writes.allowsAlias() && r.aliasTarget == "":
		r.aliasTarget = name
	case r.target.isTarget():
		r.addWritten(name)
	default:
		r.Named = append(r.Named, name)
	}
}

func (r *accessReader) classifyTarget(name string, unqualified bool) {
	switch table := (token{kind: tokWord, text: r.name.last()}); {
	case !unqualified || !table.isLocalTempTable() && !table.hasPrefix("##"):
		r.lasting = true
	case r.target != rowTarget && r.target != truncatedTable:
		r.created = append(r.created, name)
	case !slices.Contains(r.created, name):
		r.FillsOlder = true
	}
}

func (r *accessReader) endStatement() {
	if r.aliasTarget != "" {
		r.addWritten(r.aliasTarget)
	}
	r.aliasTarget, r.aliasMayFollow, r.ctes = "", false, r.ctes[:0]
}

func (r *accessReader) addWritten(name string) {
	r.Named, r.Written = append(r.Named, name), append(r.Written, name)
}

// appendShape appends the token as Access.Shape sees it.
func (t *token) appendShape(b []byte) []byte {
	switch b = append(b, 0); {
	case t.kind == tokPunct:
		return append(b, t.punct)
	case t.kind == tokString, t.kind == tokNumber, t.kind == tokBinary, t.kw == kwNull:
		return b
	case t.doubled || !isPlainASCII(t.text):
		return append(b, strings.ToLower(t.value())...)
	}
	for i := 0; i < len(t.text); i += 2 {
		b = append(b, byte(unicode.ToLower(rune(t.text[i]))))
	}
	return b
}
