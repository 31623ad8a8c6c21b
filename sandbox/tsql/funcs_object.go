package tsql

import "strings"

// objectFuncs are the functions that describe schemas, tables and their columns.
func objectFuncs(m map[string]scalarFunc) {
	m["SCHEMA_NAME"] = scalarFunc{0, 1, "i", fixed(tSysName), true, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		if len(v) == 0 {
			return "dbo", nil
		}
		return x.s.schemaName(v[0]), nil
	}}
	m["SCHEMA_ID"] = scalarFunc{0, 1, "n", fixed(tInt), true, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		name := "dbo"
		if len(v) > 0 {
			name = str(v[0])
		}
		if id := x.s.schemaID(x.s.db, name); id != 0 {
			return id, nil
		}
		return nil, nil
	}}
	m["PARSENAME"] = scalarFunc{2, 2, "ni", fixed(tSysName), false, false, false, func(_ *ectx, v []Value, _ []typ) (Value, error) {
		parts := nameParts(str(v[0]))
		if n := int(num(v[1])); n > 0 && n <= len(parts) && len(parts) <= 4 && parts[len(parts)-n] != "" {
			return parts[len(parts)-n], nil
		}
		return nil, nil
	}}
	m["OBJECT_ID"] = scalarFunc{1, 2, "n", fixed(tInt), false, false, false, objectID}
	m["OBJECT_NAME"] = scalarFunc{1, 2, "i", fixed(tSysName), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		if row := x.s.objectRow(v); row != nil {
			return row[0], nil
		}
		return nil, nil
	}}
	m["OBJECT_SCHEMA_NAME"] = scalarFunc{1, 2, "i", fixed(tSysName), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		if row := x.s.objectRow(v); row != nil {
			return x.s.schemaName(row[2]), nil
		}
		return nil, nil
	}}
	m["COL_NAME"] = scalarFunc{2, 2, "i", fixed(tSysName), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		var name Value
		x.s.eng.cat.each(x.s.db, func(o any) {
			if id, _ := identify(o); id != num(v[0]) {
				return
			}
			if cols := x.s.columnsOfObject(o); num(v[1]) >= 1 && num(v[1]) <= int64(len(cols)) {
				name = cols[num(v[1])-1].name
			}
		})
		return name, nil
	}}
	typeFuncs(m)
	m["OBJECT_DEFINITION"] = scalarFunc{1, 1, "b", fixed(tNVarCharMax), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		if err := x.s.awaitSchema(x.ctx, lockedObject{x.s.db, num(v[0])}); err != nil {
			return nil, err
		}
		for _, row := range moduleRows(x.s) {
			if v[0] != nil && num(row[0]) == num(v[0]) {
				return row[1], nil
			}
		}
		return nil, nil
	}}
	m["COL_LENGTH"] = scalarFunc{2, 2, "n", fixed(tSmallInt), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		n, err := splitName(str(v[0]))
		if err != nil {
			return nil, nil
		}
		if t, _, err := x.s.lookup(x.f, n); err == nil && t != nil {
			if _, c := t.col(str(v[1])); c != nil {
				return int64(c.t.maxLength()), nil
			}
		}
		for _, c := range x.s.eng.views[objectKey(n.schema, n.name)].cols {
			if strings.EqualFold(c.name, str(v[1])) {
				return int64(c.t.maxLength()), nil
			}
		}
		return nil, nil
	}}
	m["IDENT_CURRENT"] = scalarFunc{1, 1, "n", fixed(numericType(38, 0)), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		n, err := splitName(str(v[0]))
		if err != nil {
			return nil, nil
		}
		t, _, err := x.s.lookup(x.f, n)
		if err != nil || t == nil || t.identity == nil {
			return nil, nil
		}
		last, used := t.identity.current()
		if !used {
			last = t.identity.seed
		}
		return convert(last, tBigInt, numericType(38, 0), convOpts{})
	}}
}

// identify returns the id and the name of an object of the catalog.
func identify(o any) (id int64, name string) {
	switch x := o.(type) {
	case *table:
		return x.id, x.name
	case *view:
		return x.id, x.name
	case *proc:
		return x.id, x.name
	case *trigger:
		return x.id, x.name
	case *function:
		return x.id, x.name
	case *synonym:
		return x.id, x.name
	}
	return 0, ""
}

// objectRow returns the sys.objects row of the object with ID v[0], in database
// v[1] if given, or else in the current database.
func (s *Session) objectRow(v []Value) []Value {
	d := s.db
	if len(v) > 1 {
		for _, other := range s.eng.cat.databases() {
			if int64(other.id) == num(v[1]) {
				d = other
			}
		}
	}
	old := s.db
	s.db = d
	defer func() { s.db = old }()
	for _, row := range objectRows(s) {
		if num(row[1]) == num(v[0]) {
			return row
		}
	}
	return nil
}

// schemaName returns the name of the schema with the given ID in the current database.
func (s *Session) schemaName(id Value) Value {
	s.eng.cat.mu.RLock()
	defer s.eng.cat.mu.RUnlock()
	for name, n := range s.db.schemas {
		if id != nil && int64(n) == num(id) {
			return name
		}
	}
	return nil
}

func objectID(x *ectx, v []Value, _ []typ) (Value, error) {
	n, err := splitName(str(v[0]))
	if err != nil {
		return nil, nil
	}
	if strings.EqualFold(n.db, "tempdb") && strings.HasPrefix(n.name, "#") {
		n.db, n.schema = "", ""
	}
	kind := ""
	if len(v) > 1 {
		kind = strings.ToUpper(strings.TrimSpace(str(v[1])))
	}
	t, w, err := x.s.lookup(x.f, n)
	if err != nil {
		return nil, nil
	}
	switch {
	case t != nil && (kind == "" || kind == "U"):
		return t.id, nil
	case w != nil && (kind == "" || kind == "V"):
		return w.id, nil
	}
	if d := x.s.homeOf(n); d != nil {
		switch o := x.s.eng.cat.get(d, n.schema, n.name).(type) {
		case *proc:
			if kind == "" || kind == "P" {
				return o.id, nil
			}
		case *trigger:
			if kind == "" || kind == "TR" {
				return o.id, nil
			}
		case *function:
			if code, _ := o.kind(); kind == "" || kind == code {
				return o.id, nil
			}
		case *synonym:
			if kind == "" || kind == "SN" {
				return o.id, nil
			}
		}
	}
	return nil, nil
}

// nameParts splits a name of up to four parts, or returns nil if it is invalid.
func nameParts(s string) (parts []string) {
	for {
		part, rest := s, ""
		if s != "" && (s[0] == '[' || s[0] == '"') {
			end := map[byte]string{'[': "]", '"': `"`}[s[0]]
			at := 1
			for {
				n := strings.Index(s[at:], end)
				if n < 0 {
					return nil
				}
				if at += n + 1; !strings.HasPrefix(s[at:], end) { // a doubled delimiter is part of the name
					break
				}
				at++
			}
			part, rest = strings.ReplaceAll(s[1:at-1], end+end, end), s[at:]
			if rest != "" && rest[0] != '.' {
				return nil
			}
		} else if n := strings.IndexByte(s, '.'); n >= 0 {
			part, rest = s[:n], s[n:]
		}
		parts = append(parts, part)
		if rest == "" {
			return parts
		}
		s = rest[1:]
	}
}
