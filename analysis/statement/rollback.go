package statement

import (
	"slices"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/tds"
)

// Undo describes a text for the question whether a cancel, a rollback and a reset undo it. It refines the text's
// Footprint, whose objects remain to be checked.
type Undo struct {
	// Irreversible means that the text may do more than read, lock and change rows, or was not completely analyzed.
	Irreversible bool
	// Targets are the permanent objects that the text may write. Like the candidates for triggers, they include aliases
	// and some tables that are only read.
	Targets []readonly.Object
	// TempWrites means that a module may write a #table that it has not created.
	TempWrites bool
	// Partway means that the text may wait for a lock after one of its writes has completed, or sets XACT_ABORT.
	Partway bool
	// WaitsAfterCall means that the text may wait for a lock after one of its calls has returned.
	WaitsAfterCall bool
}

// IsZero reports whether the text adds nothing to its Footprint.
func (u *Undo) IsZero() bool {
	return !u.Irreversible && len(u.Targets) == 0 && !u.TempWrites && !u.Partway && !u.WaitsAfterCall
}

// ForUndo returns an analyzer whose verdicts have an Undo. It uses no cache and no summary, so it is for rare requests.
func (j Judge) ForUndo() Judge {
	j.Code = Unread{}
	j.Texts = nil
	j.FullFootprint = true
	j.forUndo = true
	return j
}

// UndoOf returns the result of Judge.ForUndo. The verdict of any other analyzer is irreversible.
func UndoOf(v *Verdict) Undo {
	f, p := &v.reads, v.reads.undo
	if p == nil || !v.FullFootprint() || f.Irreversible || f.Cursors.Fetched || f.Cursors.Closed > 0 {
		return Undo{Irreversible: true}
	}
	return p.Undo
}

// undoScan is the pass that fills an Undo. It exists only with Judge.ForUndo.
type undoScan struct {
	Undo
	finder     writeFinder
	writes     bool // a target so far may be permanent
	inserts    bool // such a write may generate an identity value, or evaluate a column default
	inTempName bool // the previous token began a target that is a #table or a table variable
	hasCursor  bool
	setsAbort  bool
	accesses   bool // the text has named an object
	wrote      bool // an earlier statement has a permanent target
	called     bool
}

// step consumes a token.
func (p *undoScan) step(sc *scope, t *token) {
	p.wrote = p.wrote || p.writes && sc.isVerb
	p.hasCursor = p.hasCursor || t.kw == kwCursor
	p.inserts = p.inserts || t.kw == kwDefault && sc.verb.in(kwUpdate, kwMerge)
	p.setsAbort = p.setsAbort || sc.verb == kwSet && t.isWord("XACT_ABORT")
	p.Partway = p.Partway || p.setsAbort
	if !p.followWrite(sc, t) || outlastsRollback(sc, t) {
		p.Irreversible = true
	}
}

// followWrite returns false for DDL other than on a module's #tables, and for a write whose target cannot be looked up.
func (p *undoScan) followWrite(sc *scope, t *token) bool {
	afterTempName := p.inTempName
	p.inTempName = false
	switch found := p.finder.step(&sc.syntax); {
	case found == unknownWrite:
		return false
	case !found.isTarget(): // the rest of a name, as in tempdb..#t
		return p.finder.expects != afterTarget || !afterTempName && !t.hasPrefix("#")
	case t.isLocalTempTable():
		p.inTempName, p.TempWrites = true, true
		return sc.isModule
	case found != rowTarget:
		return false
	case t.kind == tokVar:
		p.inTempName = true
	case t.is('(') && sc.prev == kwUpdate: // the function in IF UPDATE(column)
	default:
		p.writes = true
		p.inserts = p.inserts || !p.finder.allowsAlias()
		return t.isName() && !sc.reserved && !t.hasPrefix("#")
	}
	return true
}

// outlastsRollback finds the tokens of a plain read after which a rollback and a reset do not restore everything, or
// with which the request does not behave as its session's settings predict.
func outlastsRollback(sc *scope, t *token) bool {
	switch {
	case sc.verb == kwRaiserror:
		return sc.depth == 0 && t.isWord("LOG")
	case sc.verb == kwSet: // a reset keeps the isolation level
		return t.isWord("LOCK_TIMEOUT", "IMPLICIT_TRANSACTIONS", "ANSI_DEFAULTS") || !sc.isModule && t.isWord("ISOLATION")
	case sc.prev == kwOpen:
		return t.isWord("SYMMETRIC", "MASTER")
	}
	return t.kw == kwUse && sc.depth == 0
}

// usesOwnCursor reports whether a token that is no plain read belongs to a cursor of the text. p may be nil.
func (p *undoScan) usesOwnCursor(t *token) bool {
	return p != nil && p.hasCursor && t.kw.in(kwCursor, kwOpen, kwFetch, kwClose, kwDeallocate)
}

// noteAccess records the use of an object, which may wait for a lock. p may be nil.
func (p *undoScan) noteAccess(isCall bool) {
	if p != nil {
		p.accesses = true
		p.Partway = p.Partway || p.wrote
		p.WaitsAfterCall = p.WaitsAfterCall || p.called
		p.called = p.called || isCall
	}
}

// end takes the tables that the text may write from the search for triggers.
func (p *undoScan) end(sc *scope, tables *tableMentions, hasLoop bool) {
	if hasLoop {
		p.wrote = p.wrote || p.writes
		p.noteAccess(false)
	}
	touched := tables.touched
	tables.touched = nil
	if !sc.v.reads.BeyondLocks { // all targets are scratch tables, perhaps behind aliases
		p.TempWrites, p.Partway = false, p.setsAbort
		return
	}
	hidesTarget := p.finder.verb != noKeyword && p.finder.shadowing.mayShadow()
	if !p.finder.complete() || hidesTarget || p.writes && (len(touched) == 0 || tables.hasUntrackedTables) {
		p.Irreversible = true
	}
	if !p.writes {
		return
	}
	access := readonly.Changes
	if p.inserts {
		access = readonly.Inserts
	}
	for _, n := range touched {
		o := readonly.Object{Access: access, Database: tds.DecodeUTF16(n.Database), Schema: tds.DecodeUTF16(n.Schema), Name: tds.DecodeUTF16(n.Name)}
		p.Irreversible = p.Irreversible || o.Name == AnyName
		p.Targets = append(p.Targets, o)
	}
}

// with returns the state after an inner text has run. It does not modify p, which a savedReader may share. p may be nil.
func (p *undoScan) with(inner *undoScan) *undoScan {
	if p == nil {
		return nil
	}
	next := *p
	if inner.accesses {
		next.noteAccess(inner.called)
	}
	next.wrote = next.wrote || len(inner.Targets) > 0
	next.setsAbort = next.setsAbort || inner.setsAbort
	next.Undo = Undo{
		Irreversible:   next.Irreversible || inner.Irreversible,
		Targets:        slices.Concat(next.Targets, inner.Targets),
		TempWrites:     next.TempWrites || inner.TempWrites,
		Partway:        next.Partway || inner.Partway,
		WaitsAfterCall: next.WaitsAfterCall || inner.WaitsAfterCall,
	}
	return &next
}
