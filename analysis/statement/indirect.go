package statement

import "slices"

// analyzeIndirect adds the effects of code that a text runs indirectly: triggers and dynamic SQL. It
// runs at the end of the text. The triggers of every table that may be a target (targets.go) count as
// possibly fired.
func (r *reader) analyzeIndirect() {
	if r.j.Code == nil {
		return
	}
	s := &r.tables
	r.catalog.end(&r.scope)
	if names := r.j.Code.Names(); s.writes && names != nil && names.partial {
		r.v.Effects |= Private
	}
	r.redefined.noteDefinition(&r.scope, &r.objectDDL)
	r.objectDDL.endObjectDDL(&r.scope)
	if s.writes && (s.hasUntrackedTables || s.hasUse && r.hasGoto) {
		r.pinForUnknownCode("triggers of tables that are not known")
	}
	if s.writes && len(s.touched) > 0 {
		r.cond = true // the triggers might not fire: the text may name the table without writing to it
		s.namesIndirectCode = true
		for _, n := range s.touched {
			r.applyModule(r.j.Code.Triggers(n), n, true)
		}
	}
	s.touched = nil
	s.span = targetSpan{}
	r.applyQueried()
	r.applyDDLTriggers()
	r.dynamic.analyzeDynamicSQL(r)
	r.applyRedefinitions()
	if both := createsCode | callsMissing; r.v.Effects&both == both {
		r.pinForUnknownCode("a procedure that is created and called at once")
	}
}

// applyQueried adds the effects of the unsearched objects that the text has named.
func (r *reader) applyQueried() {
	if len(r.tables.queried) > maxUnread {
		r.pinForUnknownCode("more calls than are tracked")
	}
	for _, n := range r.tables.queried {
		r.applyModule(r.j.Code.Triggers(n), n, true)
	}
	r.tables.queried = nil
}

// applyDDLTriggers adds the effects of the DDL triggers that the text may fire. A text that drops, restores or
// alters a database is exempt, because a lookup would open a connection that obstructs it.
func (r *reader) applyDDLTriggers() {
	databases := r.catalog.ddlIn
	r.catalog.ddlIn = nil
	if _, never := r.j.Code.(Unread); never || r.v.replacesDatabase {
		return
	}
	for _, database := range databases {
		if n := (ObjectName{Database: database, Schema: ddlSchema, Name: ddlTable}); r.j.mayHaveTriggers(n) {
			r.cond = true
			r.applyModule(r.j.Code.Triggers(n), n, true)
		}
	}
}

// applyRedefinitions adds the effects of the new code that the text may have run. A module's callers may run it later.
func (r *reader) applyRedefinitions() {
	s := &r.redefined
	if _, never := r.j.Code.(Unread); never || len(s.list) == 0 {
		return
	}
	writes, final := s.calls || s.writes || r.tables.writes, r.isModule && r.level == 0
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
	calls, n := r.redefined.calls, d.object
	final := r.isModule && r.level == 0
	if len(n.Name) == 0 {
		n = ObjectName{Schema: []byte(anyName), Name: []byte(anyName)}
		writes = writes && r.v.Effects&Writes != 0
	} else {
		calls, writes = calls || final, writes || final
	}
	if writes && (len(d.object.Name) == 0 || r.j.mayHaveTriggers(n)) {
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
