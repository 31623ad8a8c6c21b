package tsql

import "strings"

// property is an extended property of a database, a schema, an object or a column.
type property struct {
	class        int64
	major, minor int64
	name         string
	value        Value
	t            typ
}

func propertyProcs() map[string]builtinProc {
	const add, update, drop = 0, 1, 2
	change := func(what int) builtinProc {
		return func(r *runner, args []procArg) (int64, error) {
			names := []string{"@name", "@value", "@level0type", "@level0name", "@level1type", "@level1name", "@level2type", "@level2name"}
			if what == drop {
				names = append(names[:1:1], names[2:]...)
			}
			a := arrangeArgs(args, len(names), names...)
			levels := a[len(a)-6:]
			p := property{name: str(a[0].val)}
			if what != drop {
				p.value, p.t = a[1].val, a[1].t
			}
			if !r.locate(&p, levels) {
				return 1, errf(15135, "Object is invalid. Extended properties are not permitted on '%s', or the object does not exist.", levelName(levels))
			}
			c := r.s.eng.cat
			c.mu.Lock()
			defer c.mu.Unlock()
			at := -1
			for i, old := range r.s.db.properties {
				if old.class == p.class && old.major == p.major && old.minor == p.minor && strings.EqualFold(old.name, p.name) {
					at = i
				}
			}
			switch {
			case what == add && at >= 0:
				return 1, errf(15233, "Property cannot be added. Property '%s' already exists for '%s'.", p.name, levelName(levels))
			case what != add && at < 0:
				return 1, errf(15217, "Property cannot be updated or deleted. Property '%s' does not exist for '%s'.", p.name, levelName(levels))
			}
			list := append([]property(nil), r.s.db.properties...)
			switch what {
			case add:
				list = append(list, p)
			case update:
				list[at] = p
			default:
				list = append(list[:at], list[at+1:]...)
			}
			r.s.db.properties = list
			return 0, nil
		}
	}
	return map[string]builtinProc{"sp_addextendedproperty": change(add), "sp_updateextendedproperty": change(update), "sp_dropextendedproperty": change(drop)}
}

// levelName joins the @levelNname arguments of a procedure into schema.table.column.
func levelName(levels []procArg) string {
	var parts []string
	for i := 1; i < len(levels); i += 2 {
		if levels[i].val != nil {
			parts = append(parts, str(levels[i].val))
		}
	}
	if parts == nil {
		return "object specified"
	}
	return strings.Join(parts, ".")
}

// locate finds the object that the @levelNname arguments name, or the database if there are none.
func (r *runner) locate(p *property, levels []procArg) bool {
	schema, object, part := str(levels[1].val), str(levels[3].val), str(levels[5].val)
	switch {
	case schema == "":
		return true
	case object == "":
		p.class, p.major = 3, r.s.schemaID(r.s.db, schema)
		return p.major != 0
	}
	o := r.s.eng.cat.get(r.s.db, schema, object)
	p.class = 1
	if p.major, _ = identify(o); p.major == 0 || part == "" {
		return p.major != 0
	}
	for i, c := range r.s.columnsOfObject(o) {
		if strings.EqualFold(c.name, part) {
			p.minor = int64(i + 1)
		}
	}
	return p.minor != 0
}

func propertyRows(s *Session) (rows [][]Value) {
	s.eng.cat.mu.RLock()
	defer s.eng.cat.mu.RUnlock()
	classes := map[int64]string{0: "DATABASE", 1: "OBJECT_OR_COLUMN", 3: "SCHEMA"}
	for _, p := range s.db.properties {
		var text Value
		if v, err := toText(p.value, p.t, convOpts{}); err == nil && p.value != nil {
			text = v
		}
		rows = append(rows, []Value{p.class, classes[p.class], p.major, p.minor, p.name, text})
	}
	return rows
}
