package statement

import (
	"slices"

	"sluice.internal/sluice.git/tds"
)

// maxChanged is how many databases a verdict lists as changed. More count as all.
const maxChanged = 16

// ChangedDatabases lists the databases whose objects or permissions the
// request may change. "" is the database that it started in, and AnyName is an
// unknown one. It requires Judge.Code.
func (v *Verdict) ChangedDatabases() []string { return v.changed }

// DropsDatabase reports whether the request may drop a database.
func (v *Verdict) DropsDatabase() bool { return v.drops }

// Defines reports whether the module may change the stored code of its database.
func (m *Module) Defines() bool { return m.defines }

func (v *Verdict) addChanged(database string) {
	switch {
	case slices.Contains(v.changed, database), slices.Contains(v.changed, AnyName):
	case len(v.changed) == maxChanged:
		v.changed = []string{AnyName}
	default:
		v.changed = append(slices.Clip(v.changed), database)
	}
}

// noteChange records a change to a database, given as reader.database returns
// it.
func (r *reader) noteChange(database []byte, known bool) {
	if !known {
		r.v.addChanged(AnyName)
		return
	}
	r.v.addChanged(tds.DecodeUTF16(database))
}

// calleeChangesCatalog is changesCatalog for a system procedure, which acts on the database that its
// name is qualified with.
func (r *reader) calleeChangesCatalog() {
	if r.j.Code != nil {
		r.v.Effects |= Private
		at := r.calleePlace()
		r.noteChange(at.name, !at.unknown)
	}
}
