package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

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
	r.beginStored(Judge{})
	r.noteBackendUse(use)
	r.pinForSPID()
	return r.module()
}

// Queried returns the effect of naming a function, view or synonym with the given definition, or a
// table with such an expression. It requires Judge.Code.
func (j Judge) Queried(definition string) *Module {
	var r reader
	r.beginStored(j)
	r.lex.b = tds.AppendUTF16(nil, definition)
	r.lex.final, r.mentions.onlyDefinition = true, true
	var t token
	for r.lex.next(&t); t.kind > tokCut; r.lex.next(&t) {
		r.noteMention(&t)
	}
	r.endName()
	r.v.Effects = 0 // the CREATE statement itself does not run
	r.noteBackendUse(j.Code.Names().BackendUseOf(definition))
	r.pinForSPID()
	r.applyQueried()
	return r.module()
}

// awaitsNames reports whether the objects of the database have not been listed yet.
func (j *Judge) awaitsNames() bool {
	_, never := j.Code.(Unread)
	return !never && j.Code.Names() == nil
}

// noteUnlistedFunction records schema.name as a possible function if t is the parenthesis after it. It applies only
// while the database's objects have not been listed.
func (r *reader) noteUnlistedFunction(t *token) {
	n := &r.mentions.name
	if n.parts == 2 && t.is('(') && !n.table && !r.mentions.inDDL && r.j.awaitsNames() && !equalsWord(n.part(0), "SYS") {
		r.noteQueried(n.part(0), n.part(1))
	}
}

// noteQueried records that the text names an unsearched object.
func (r *reader) noteQueried(schema, name []byte) {
	r.addQueried(ObjectName{Schema: schema, Name: name, Queried: true})
}

func (r *reader) addQueried(n ObjectName) {
	s := &r.mentions
	s.namesIndirectCode = true
	if r.placeholderIn(n.Schema) || len(n.Schema) == 0 && r.defaultSchemaUnknown() {
		n.Schema = []byte(anyName)
	}
	if r.stmt != kwDrop && r.stmt != kwGrant && len(s.queried) <= maxUnread && !slices.ContainsFunc(s.queried, n.equal) {
		s.queried = append(s.queried, n.clone())
	}
}

// applyQueried adds the effects of the unsearched objects that the text has named.
func (r *reader) applyQueried() {
	s := &r.mentions
	if len(s.queried) > maxUnread {
		r.pinForUnknownCode("more calls than are tracked")
	}
	for _, n := range s.queried {
		r.applyModule(r.j.Code.Triggers(n), n, true)
	}
	s.queried = nil
}
