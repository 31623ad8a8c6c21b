package statement

import (
	"cmp"
	"slices"
	"unsafe"

	"sluice.internal/sluice.git/analysis/readonly"
)

// maxChanges limits the pieces of session state that one module may leave.
// Beyond it, the module pins its callers as UnseenCode.
const maxChanges = 64

// Module summarizes what a procedure or trigger does to the session that runs it. A Module is
// immutable. Its lists are sorted and deduplicated, so that Same can compare them. maxChanges and
// maxUnread limit their lengths.
type Module struct {
	effects          Effects
	tranControl      Effects // Begins, Commits and RollsBack, except for transactions that the module begins and ends
	tranNames        controlNames
	changes          []change
	context          Settings     // only the CONTEXT_INFO that the module sets, if it sets one
	setsContextInfo  bool         // the module sets CONTEXT_INFO
	assignments      []assignment // the context values that the module may leave
	unread           []Reference
	textParameters   []textParameter // the parameters whose arguments each caller analyzes
	defines          bool            // the module may change the stored code of its database
	replacesDatabase bool            // the module may replace a whole database
	lastingWrites    bool            // the module writes to more than scratch tables (scratch.go), or writes and has another obstacle

	sessionInfo sessionInfoReads
	tables      *TableReach // nil if it is empty
}

// Unread lists the stored code that the module runs and that has not been analyzed yet, sorted and
// without duplicates. Each entry pins the module's callers.
func (m *Module) Unread() []Reference { return m.unread }

// Harmless reports whether the module changes no session state, even if it fails.
func (m *Module) Harmless() bool {
	return len(m.changes) == 0 && len(m.unread) == 0 && !m.setsContextInfo
}

// Same reports whether two modules have the same effect.
func (m *Module) Same(o *Module) bool {
	sameEffects := m.effects == o.effects && m.sessionInfo == o.sessionInfo && m.lastingWrites == o.lastingWrites && m.tables.same(o.tables)
	sameContext := m.setsContextInfo == o.setsContextInfo && m.context == o.context && slices.Equal(m.assignments, o.assignments)
	sameDDL := m.defines == o.defines && m.replacesDatabase == o.replacesDatabase
	sameTransactions := m.tranControl == o.tranControl && m.tranNames.same(&o.tranNames)
	sameCode := slices.Equal(m.unread, o.unread) && slices.Equal(m.textParameters, o.textParameters)
	return sameEffects && sameContext && sameDDL && sameTransactions && sameCode && slices.Equal(m.changes, o.changes)
}

// Size is the approximate memory that the module holds, in bytes.
func (m *Module) Size() int {
	n := int(unsafe.Sizeof(*m)) + cap(m.changes)*int(unsafe.Sizeof(change{})) + cap(m.unread)*int(unsafe.Sizeof(Reference{}))
	for i := range m.changes {
		n += len(m.changes[i].name)
	}
	for _, ref := range m.unread {
		n += len(ref.Database) + len(ref.Schema) + len(ref.Name)
	}
	for _, p := range m.textParameters {
		n += int(unsafe.Sizeof(p)) + len(p.name) + len(p.database)
	}
	for i := range m.assignments {
		a := &m.assignments[i]
		n += int(unsafe.Sizeof(*a)) + len(a.key) + len(a.literal) + len(a.value.contextInfo) + len(a.parameter.name) + len(a.parameter.typ)
	}
	return n + len(m.context.contextInfo) + m.tranNames.size() + m.tables.size()
}

// Nothing returns a module that changes nothing.
func Nothing() *Module { return new(Module) }

// Unreadable returns a module whose definition the server does not show. It pins any client that
// runs it. name describes the module and how to avoid the pin.
func Unreadable(name string) *Module {
	unseen := change{stateKey: stateKey{UnseenCode, truncateName(name)}, acquisitions: 1, cannotProbe: true}
	return &Module{effects: Identity | Writes | Remembered, changes: []change{unseen}, tranNames: controlNames{unknownCode: true}}
}

// Trusted returns a module whose text the server does not show, and which is assumed to leave no
// state that its client needs.
func Trusted() *Module {
	reach := &TableReach{Unknown: true, SilentAfterRollback: AllTables()}
	return &Module{effects: Identity | Writes | Remembered | Unseen, tranNames: controlNames{unknownCode: true}, tables: reach}
}

// Join returns the effect of running either module or both, in any order and any number of times. It
// is commutative and associative.
//
// To summarize recursive code, start from Nothing and repeat
//
//	m = Join(m, judge.Module(definition))
//
// until m stops changing (see Same). The loop ends, because Join only adds possible effects and a
// Module is bounded. Without Join, m could oscillate if one procedure of a cycle creates state and
// another ends it.
func Join(a, b *Module) *Module {
	m := &Module{effects: a.effects | b.effects, setsContextInfo: a.setsContextInfo || b.setsContextInfo, defines: a.defines || b.defines, unread: slices.Concat(a.unread, b.unread)}
	m.tranControl = a.tranControl | b.tranControl
	m.assignments = slices.Concat(a.assignments, b.assignments)
	m.textParameters = slices.Concat(a.textParameters, b.textParameters)
	m.tranNames = a.tranNames
	m.tranNames.add(b.tranNames)
	m.lastingWrites = a.lastingWrites || b.lastingWrites
	m.tables = joinReaches(a.tables, b.tables)
	m.sessionInfo, m.replacesDatabase = a.sessionInfo|b.sessionInfo, a.replacesDatabase || b.replacesDatabase
	if m.setsContextInfo {
		m.context = m.context.Forget(1 << ContextInfo)
	}
	var s summary
	for _, c := range slices.Concat(a.changes, b.changes) {
		j := s.changeFor(c.stateKey)
		j.mayEnd = j.mayEnd || c.mayEnd || c.ends > 0
		j.all = j.all || c.all
		j.anyCase = j.anyCase || c.anyCase
		j.transient, j.cannotProbe = j.transient || c.transient, j.cannotProbe || c.cannotProbe
		j.several = j.transient && c.reason.counted()
		if c.acquisitions > 0 {
			j.optional = c.optional && (j.optional || j.acquisitions == 0)
			j.acquisitions = 1
			j.cond = true
			j.uncounted = true
		}
	}
	m.changes = s.changes
	return m.normalized()
}

// normalized sorts the module's lists, removes redundant entries, and applies the size limits. It
// modifies and returns m, so m must not be shared yet.
func (m *Module) normalized() *Module {
	slices.SortFunc(m.unread, compareReferences)
	m.unread = slices.Compact(m.unread)
	m.assignments = normalizeAssignments(m.assignments)
	m.textParameters = normalizeTextParameters(m.textParameters)
	if len(m.textParameters) > maxTextParameters {
		m.textParameters = m.textParameters[:maxTextParameters]
		m.changes = append(m.changes, Unreadable(dynamicSQL).changes...)
	}
	if len(m.unread) > maxUnread {
		m.unread = m.unread[:maxUnread]
		m.changes = append(m.changes, Unreadable("more calls than are tracked").changes...)
	}
	// One UnseenCode pin is enough. Keep the one whose name sorts first.
	unseen := func(c *change) bool { return c.reason == UnseenCode && c.name != overflowPinName }
	first := -1
	for i := range m.changes {
		if c := &m.changes[i]; unseen(c) && (first < 0 || c.name < m.changes[first].name) {
			first = i
		}
	}
	var changes []change
	for i, c := range m.changes {
		if c.reason != ExecuteAs && (!unseen(&c) || i == first) { // impersonation ends with the module
			changes = append(changes, c.saturated())
		}
	}
	m.changes, m.unread = slices.Clone(limitChanges(changes, maxChanges, UnseenCode)), slices.Clone(m.unread)
	return m
}

// saturated returns c with its counts capped and its irrelevant fields cleared.
func (c change) saturated() change {
	switch {
	case !c.reason.counted():
		c.acquisitions, c.uncounted = min(c.acquisitions, 1), false
		c.mayEnd = c.mayEnd && c.ends == 0
	case c.acquisitions > maxCount || c.uncounted:
		c.acquisitions, c.uncounted = 1, true
	}
	if c.ends > maxCount {
		c.ends, c.mayEnd = maxCount, true
	}
	c.cond = c.cond && c.reason != UnseenCode
	c.transient = c.leftOnlyByError()
	c.several = c.several && c.transient
	return c
}

func compareReferences(a, b Reference) int {
	kind := 0
	switch {
	case a.Triggers && !b.Triggers:
		kind = 1
	case b.Triggers && !a.Triggers:
		kind = -1
	case a.Queried && !b.Queried:
		kind = 1
	case b.Queried && !a.Queried:
		kind = -1
	}
	return cmp.Or(kind, cmp.Compare(a.Database, b.Database), cmp.Compare(a.Schema, b.Schema), cmp.Compare(a.Name, b.Name))
}

// module returns the effect of the stored code that r has read.
func (r *reader) module() *Module {
	textParameters := r.dynamic.moduleTextParameters(r)
	if r.v.cursor.writes {
		r.pinForUnknownCode("sp_cursor")
	}
	m := &Module{effects: r.v.Effects &^ (Cut | Resets | ReadsLast | LeavesLast | Inserts | NeedsScopeIdentity | replacesValues), unread: r.v.unread, sessionInfo: r.v.sessionInfo}
	m.tranControl = r.v.TransactionControl()
	m.tranNames, m.tables = r.v.tranNames, joinReaches(r.v.tables, nil)
	m.lastingWrites = m.effects&Writes != 0 && r.v.reads.Obstacle != readonly.None
	m.changes = summarize(r.v.events, r.v.Effects)
	m.assignments, m.textParameters = lastingAssignments(&r.scope), textParameters
	m.setsContextInfo = r.v.varied.Has(ContextInfo)
	if m.setsContextInfo {
		m.context.contextInfo = r.v.Settings.contextInfo
		m.context.unknown = r.v.Settings.unknown & (1 << ContextInfo)
	}
	return m.normalized()
}

// applyModule applies the effects of stored code at its call site. m is nil if
// the code has not been read yet.
func (r *reader) applyModule(m *Module, n ObjectName, triggers bool) {
	if m == nil {
		r.noteUnreadCall(n, triggers)
		return
	}
	if m.defines {
		r.v.defines = true
		r.noteChange(n.Database, true)
	}
	if m.replacesDatabase {
		r.noteDatabaseReplaced(AnyName)
	}
	r.values.noteModuleReads(&r.scope, m.effects, n, triggers)
	r.noteSessionInfoReads(m.sessionInfo)
	if m.tables != nil && r.v.tables != nil {
		r.reach.noteCallee(&r.scope, m.tables.inDatabase(n.Database), triggers)
	}
	r.v.Effects |= m.effects &^ (NeedsEarlier | dependsOnOrder)
	r.v.tranControl.inner |= m.tranControl
	names := m.tranNames
	names.savepoint = names.savepoint && !triggers // see Verdict.MaySave
	r.v.tranNames.add(names)
	for i := range m.unread {
		r.pinForUnknownCode(truncateName(m.unread[i].Name))
	}
	expand(m.changes, func(e event) {
		if !triggers && onlyLogsSPID(&r.scope, m, &e) {
			return
		}
		if (stateKey{e.reason, e.name}).hasLockParameter() {
			bindCalleeLock(&r.scope, &e)
		}
		if e.kind == pinEnded || e.kind == pinsAllEnded {
			if !triggers {
				r.notePinEnded(e)
				return
			}
			e.kind = pinMayHaveEnded
		}
		e.inCurrentDB = e.inCurrentDB && r.runsInSessionDatabase(n) && !hasSystemPrefix(n.Name)
		e.uncounted = e.uncounted || triggers // a trigger may fire many times: once per statement that writes
		r.addEvent(e)
	})
	if m.setsContextInfo || len(m.assignments) > 0 {
		applyContext(&r.scope, m)
	}
}

// applyContext applies the context values of stored code at its call site.
func applyContext(sc *scope, m *Module) {
	groups := calleeValues(sc, m)
	if m.setsContextInfo {
		next := sc.v.Settings
		next.contextInfo = m.context.contextInfo
		next.unknown = next.unknown&^(1<<ContextInfo) | m.context.unknown
		sc.assign(&next, sc.mayNotRun())
	}
	for _, values := range groups {
		sc.noteAssignment(values...)
	}
}
