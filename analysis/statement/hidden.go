package statement

import "slices"

// Hidden returns the summary of a procedure or trigger whose text the server withholds, as it does for
// encrypted code. It pins like Unreadable, and it may read the host and application names.
func Hidden(name string) *Module {
	m := Unreadable(name)
	m.effects |= Unseen
	return m.ReadingNames()
}

// InQuery returns a copy of m for a function or a view, which cannot write.
func (m *Module) InQuery() *Module {
	with := *m
	with.effects &= UsesHostName
	with.tranNames = controlNames{}
	return &with
}

// ReadingNames returns a copy of m that also reads the host and application names.
func (m *Module) ReadingNames() *Module {
	with := *m
	with.effects |= UsesHostName
	with.sessionInfo |= sessionInfoReads(LoginNames)
	return &with
}

// InOtherDatabase returns a copy of m for code that runs in another database than its caller. A probe in the
// caller's database cannot see the application locks of such code.
func (m *Module) InOtherDatabase() *Module {
	with := *m
	with.changes = slices.Clone(m.changes)
	for i := range with.changes {
		c := &with.changes[i]
		c.cannotProbe = c.cannotProbe || c.reason == AppLock
	}
	return &with
}

// RunsUnreadableCode reports whether the request runs code that Sluice cannot read, as opposed to code
// that it has not read yet.
func (v *Verdict) RunsUnreadableCode() bool {
	return slices.ContainsFunc(v.events, func(e event) bool { return e.reason == UnseenCode && e.kind == pinMade })
}
