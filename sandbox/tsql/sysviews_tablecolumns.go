package tsql

// columnsOfObject lists the columns of a table or view.
func (s *Session) columnsOfObject(o any) []sourceColumn {
	switch x := o.(type) {
	case *table:
		return x.scols()
	case *view:
		c := s.newCompiler(&frame{s: s})
		sc := &scope{}
		if _, err := c.viewSQL(x, &namedTable{name: tableName{name: x.name}}, sc); err != nil {
			return nil
		}
		return sc.sources[0].cols
	}
	return nil
}

func columnRows(s *Session) (rows [][]Value) {
	add := func(o any) {
		var id int64
		t, _ := o.(*table)
		if v, ok := o.(*view); ok {
			id = v.id
		} else if t != nil {
			id = t.id
		}
		for i, c := range s.columnsOfObject(o) {
			def := &column{t: c.t} // a view's column
			if t != nil {
				def = t.cols[i]
			}
			system, user, length := def.catalogType()
			p, scale := c.t.digits()
			coll := c.t.collationValue()
			if def.variant {
				coll = nil
			}
			rows = append(rows, []Value{
				id, c.name, t.columnID(i), system, user, length, p, scale, coll, c.nullable, c.identity, def.computed != nil, t.defaultID(i),
				def.isPadded(), def.rowGUID, def.sparse, def.masked,
			})
		}
	}
	s.eachVisible(add)
	for _, t := range s.describedTemps() {
		add(t)
	}
	return rows
}

func allColumnRows(s *Session) [][]Value {
	return append(columnRows(s), []Value{int64(-100), "column_1", int64(1), int64(56), int64(56), int64(4), int64(10), int64(0), nil, true, false, false, int64(0)})
}

func schemaColumns(s *Session) (rows [][]Value) {
	s.eachVisible(func(o any) {
		schema, name, kind := describe(o)
		if kind == "" {
			return
		}
		for i, c := range s.columnsOfObject(o) {
			var deflt, chars, octets, precision, radix, scale, fraction, charset, coll Value
			if t, ok := o.(*table); ok && t.cols[i].deflt != nil {
				deflt = defaultText(t.cols[i])
			}
			switch {
			case c.t.isString() || c.t.isBinary():
				chars, octets = int64(c.t.size), int64(c.t.maxLength())
				if c.t.isString() {
					charset, coll = "iso_1", "SQL_Latin1_General_CP1_CI_AS"
					if c.t.isNational() {
						charset = "UNICODE"
					}
				}
			case c.t.isDecimal():
				precision, radix, scale = int64(c.t.prec), int64(10), int64(c.t.scale)
			case c.t.isNumeric() && c.t.kind != kBit:
				precision, radix, scale = int64(sysTypeOf(c.t).precision), int64(10), int64(0)
			case c.t.isDateTime():
				fraction = int64(c.t.scale)
				if c.t.kind == kDateTime {
					fraction = int64(3)
				}
			}
			yes := "NO"
			if c.nullable {
				yes = "YES"
			}
			rows = append(rows, []Value{s.db.name, schema, name, c.name, int64(i + 1), deflt, yes, kindNames[c.t.kind], chars, octets, precision, radix, scale, fraction, charset, coll})
		}
	})
	return rows
}

// Type IDs in sys.types that no kind stands for.
const (
	variantTypeID    = 98
	rowVersionTypeID = 189
	sysNameTypeID    = 256
)

// catalogType returns the column's system_type_id, user_type_id and max_length.
func (c *column) catalogType() (system, user, length int64) {
	system, length = int64(sysTypeOf(c.t).id), int64(c.t.maxLength())
	switch {
	case c.isRowVersion:
		system = rowVersionTypeID
	case c.variant:
		system, length = variantTypeID, 8016
	}
	if c.alias != 0 {
		return system, c.alias, length
	}
	return system, system, length
}

// isPadded is is_ansi_padded. The setting does not apply to Unicode types, which always pad.
func (c *column) isPadded() bool {
	switch c.t.kind {
	case kNChar, kNVarChar:
		return true
	case kChar, kVarChar, kBinary, kVarBinary:
		return !c.isRowVersion && (!c.unpadded || c.t.isMax())
	}
	return false
}
