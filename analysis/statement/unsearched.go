package statement

import "slices"

// Until all definitions of a database have been searched for dependencies on the backend, such as @@SPID,
// Names does not list every object that has one. An object whose definition is still to be searched is
// unsearched. A text that names such an object needs that object's own summary, as it does for a
// procedure.

// WithUnsearched returns a copy of n in which the given objects may depend on the backend in further
// ways. The analyzer asks Code.Triggers about each one that a text names, with ObjectName.Queried.
func (n *Names) WithUnsearched(objects *Names) *Names {
	with := *n
	with.unsearched = objects
	return &with
}

func (n *Names) hasUnsearched() bool { return n != nil && n.unsearched != nil }

// Unsearched reports whether a UTF-16LE name may be one of those passed to WithUnsearched.
func (n *Names) Unsearched(name []byte) bool { return n.hasUnsearched() && n.unsearched.has(name) }

// Searched returns the effect of naming an object, based only on the BackendUse that n already lists for it.
func (n *Names) Searched(name []byte) *Module { return n.backendUses[n.backendUseKey(name)].module() }

func (use BackendUse) module() *Module {
	if use == 0 {
		return Nothing()
	}
	var r reader
	r.beginStored(Judge{}, "")
	r.noteBackendUse(use)
	r.spid.pinForSPID(&r.scope)
	return r.module()
}

// Queried returns the effect of naming a function, view or synonym with the given definition, or a
// table with such an expression. It requires Judge.Code.
func (j Judge) Queried(definition string) *Module {
	var r reader
	r.beginStored(j, definition)
	for r.nextInDefinition() {
		r.noteBackendUse(r.tables.step(&r.scope, &r.tok))
	}
	r.v.Effects = 0 // the CREATE statement itself does not run
	r.noteBackendUse(j.Code.Names().BackendUseOf(definition))
	r.spid.pinForSPID(&r.scope)
	r.applyQueried()
	return r.module()
}

// awaitsNames reports whether the objects of the database have not been listed yet.
func (j *Judge) awaitsNames() bool {
	_, never := j.Code.(Unread)
	return !never && j.Code.Names() == nil
}

// noteUnlistedFunction records a call of schema.name, while the database's objects have not been listed.
func (m *tableMentions) noteUnlistedFunction(sc *scope, o ObjectName) {
	if sc.j.awaitsNames() && !equalsWord(o.Schema, "SYS") {
		m.noteQueried(sc, o.Schema, o.Name)
	}
}

// noteQueried records that the text names an unsearched object.
func (m *tableMentions) noteQueried(sc *scope, schema, name []byte) {
	m.addQueried(sc, ObjectName{Schema: schema, Name: name, Queried: true})
}

func (m *tableMentions) addQueried(sc *scope, n ObjectName) {
	m.namesIndirectCode = true
	if sc.placeholderIn(n.Schema) || len(n.Schema) == 0 && sc.defaultSchemaUnknown() {
		n.Schema = []byte(anyName)
	}
	if sc.stmt != kwDrop && sc.stmt != kwGrant && len(m.queried) <= maxUnread && !slices.ContainsFunc(m.queried, n.equal) {
		m.queried = append(m.queried, n.clone())
	}
}
