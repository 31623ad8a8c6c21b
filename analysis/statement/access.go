package statement

import (
	"hash/fnv"
	"slices"
	"strings"
)

// Access describes the tables of a text, from its tokens alone. It is for the rare requests that are compared with a
// skipped one, so unlike a Verdict it is not computed for every request.
type Access struct {
	// Named has the last parts of the names that may be tables, and of the procedures, in lower case. Written has those
	// that the text may write. Neither has table variables.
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
	toks, _ := allTokens(utf16)
	if len(toks) == 0 {
		return Access{Opaque: true, Queries: true}
	}
	r := accessReader{toks: toks, Access: Access{Shape: toks.shape()}}
	if first := toks.skipSemicolons(0); !toks.startsStatement(first) && toks.kw(first) != kwWith && !toks[first].is('(') {
		r.readCall(first) // the first statement of a batch needs no EXEC
	}
	s := newSyntax(utf16)
	for i := range toks {
		s.next()
		if i > 0 && toks[i-1].is('.') {
			continue
		}
		if name, _ := toks.objectName(i); s.atTable() && name != "" {
			r.Named = append(r.Named, name)
		}
		r.readKeyword(i)
	}
	if r.mayUseAlias {
		r.Written = append(r.Written, r.Named...)
	}
	r.OnlyScratch = !r.lasting && !r.Opaque
	return r.Access
}

type accessReader struct {
	Access
	toks        tokenList
	created     []string // #tables
	lasting     bool     // a target may be a permanent table
	mayUseAlias bool     // a target may stand for another table of the text
}

func (r *accessReader) readKeyword(i int) {
	toks := r.toks
	switch toks[i].kw {
	case kwSelect, kwFetch:
		r.Queries = true
	case kwExec, kwCall:
		r.readCall(i + 1)
	case kwInsert, kwUpdate, kwDelete, kwMerge:
		if i == 0 || toks[i-1].kw != kwFor { // FOR UPDATE belongs to a cursor
			r.readWrite(i)
		}
	case kwInto:
		if i > 0 && toks[i-1].kw != kwInsert && toks[i-1].kw != kwMerge {
			r.readTarget(i+1, true)
		}
	case kwCreate, kwDrop, kwTruncate:
		r.readDefinition(i)
	case noKeyword:
		r.Opaque = r.Opaque || isAmong(toks[i].text, "OPENQUERY", "OPENROWSET") || toks[i].isWord("NEXT") && toks.kw(i+2) == kwFor
	case kwBegin:
		r.Opaque = r.Opaque || slices.Contains([]keyword{kwDialog, kwConversation, kwDistributed}, toks.kw(i+1))
	case kwAlter, kwBackup, kwBulk, kwCheckpoint, kwDBCC, kwDeny, kwGrant, kwKill, kwReconfigure, kwRestore, kwRevoke, kwSave, kwShutdown,
		kwUpdatetext, kwWritetext, kwDisable, kwEnable, kwConversation, kwReceive, kwAdd:
		r.Opaque = true
	}
}

func (r *accessReader) readCall(i int) {
	r.Opaque, r.Queries = true, true
	if i+1 < len(r.toks) && r.toks[i].kind == tokVar && r.toks[i+1].is('=') {
		i += 2
	}
	if name, _ := r.toks.objectName(i); name != "" {
		r.Named = append(r.Named, name)
		r.Written = append(r.Written, name)
		r.TakesAppLock = r.TakesAppLock || procedureNamed(name) == procGetAppLock
	}
}

// readWrite reads the target of the INSERT, UPDATE, DELETE or MERGE at i.
func (r *accessReader) readWrite(i int) {
	toks, at := r.toks, i+1
	if toks.kw(at) == kwInto || toks.kw(at) == kwFrom {
		at++
	}
	if at < len(toks) && toks[at].isWord("TOP") {
		r.lasting, r.mayUseAlias = true, true
		return
	}
	// A common table expression ends with a parenthesis, and an UPDATE or DELETE can name an alias of its FROM clause.
	followsParenthesis := i > 0 && toks[i-1].is(')') && slices.ContainsFunc(toks[:i], func(t token) bool { return t.kw == kwWith })
	hasFrom := toks[i].kw != kwInsert && slices.ContainsFunc(toks[at:], func(t token) bool { return t.kw == kwFrom })
	r.mayUseAlias = r.mayUseAlias || followsParenthesis || hasFrom
	r.readTarget(at, false)
}

// readDefinition reads the CREATE, DROP or TRUNCATE at i.
func (r *accessReader) readDefinition(i int) {
	toks, at := r.toks, i+2
	if toks.kw(i+1) == kwTable {
		if toks.kw(at) == kwIf {
			at += 2
		}
		for next := r.readTarget(at, toks[i].kw != kwTruncate); next < len(toks) && toks[next].is(','); {
			next = r.readTarget(next+1, true)
		}
		return
	}
	const longestPrefix = 5 // as in CREATE UNIQUE CLUSTERED INDEX name ON
	isIndex := false
	for at = i + 1; at < min(len(toks), i+longestPrefix) && toks[at].kw != kwOn; at++ {
		isIndex = isIndex || toks[at].isWord("INDEX")
	}
	if isIndex && toks.kw(at) == kwOn {
		r.readTarget(at+1, true)
	} else {
		r.Opaque = true
	}
}

// readTarget records the table at i, and returns the index after its name. defines means that the statement creates or
// drops the table, or an index of it.
func (r *accessReader) readTarget(i int, defines bool) (next int) {
	name, next := r.toks.objectName(i)
	switch {
	case i < len(r.toks) && r.toks[i].kind == tokVar:
		return i + 1
	case name == "":
		r.Opaque = true
		return next
	case next > i+1 || !r.toks[i].isLocalTempTable() && !r.toks[i].hasPrefix("##"):
		r.lasting = true
	case defines:
		r.created = append(r.created, name)
	case !slices.Contains(r.created, name):
		r.FillsOlder = true
	}
	r.Named = append(r.Named, name)
	r.Written = append(r.Written, name)
	return next
}

// objectName returns the last part of the name that starts at i, in lower case, and the index after the name.
func (toks tokenList) objectName(i int) (name string, next int) {
	for i < len(toks) && toks[i].isName() {
		name = strings.ToLower(toks[i].value())
		if i++; i == len(toks) || !toks[i].is('.') {
			break
		}
		for i < len(toks) && toks[i].is('.') {
			i++
		}
	}
	return name, i
}

func (toks tokenList) shape() uint64 {
	h := fnv.New64a()
	for i := range toks {
		part := []byte{0}
		switch t := &toks[i]; {
		case t.kind == tokPunct:
			part = append(part, t.punct)
		case t.kind == tokString, t.kind == tokNumber, t.kind == tokBinary, t.kw == kwNull:
		default:
			part = append(part, strings.ToLower(t.value())...)
		}
		_, _ = h.Write(part) // a hash returns no error
	}
	return max(h.Sum64(), 1)
}
