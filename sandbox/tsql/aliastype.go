package tsql

import (
	"strings"
	"time"
)

// aliasType is an alias type, created by CREATE TYPE ... FROM.
type aliasType struct {
	id           int64
	db           *database
	schema, name string
	t            typ
	notNull      bool
	created      time.Time
}

type createAliasStmt struct {
	stmtPos
	name    tableName
	t       typ
	notNull bool
}

func (p *parser) createAlias(at stmtPos, n tableName) (stmt, error) {
	s := &createAliasStmt{stmtPos: at, name: n}
	var err error
	if s.t, err = p.dataType(1); err != nil {
		return nil, err
	}
	if s.notNull = p.acceptWords("NOT", "NULL"); !s.notNull {
		p.acceptWords("NULL")
	}
	return s, nil
}

func (r *runner) createAlias(x *createAliasStmt) error {
	d := r.s.database(x.name.db)
	if d == nil {
		return errNoDatabase(x.name.db)
	}
	if r.s.eng.cat.get(d, x.name.schema, typeKey(x.name.name)) != nil {
		return errf(219, "The type '%s' already exists, or you do not have permission to create it.", x.name.full())
	}
	t := &aliasType{id: r.s.eng.cat.newID(), db: d, schema: orDBO(x.name.schema), name: x.name.name, t: x.t, notNull: x.notNull, created: time.Now().UTC()}
	return r.s.write(r.ctx, true, func(*store) error {
		r.s.onRollback(r.s.eng.cat.put(d, t.schema, typeKey(t.name), t))
		d.aliases.Store(true)
		return nil
	})
}

// parse parses a batch. The plan cache is bypassed in a database with alias types, because they may
// change.
func (s *Session) parse(src string, vars []string) ([]stmt, error) {
	if !s.db.aliases.Load() {
		return s.eng.plans.parse(src, s.opts.on("QUOTED_IDENTIFIER"), vars)
	}
	return parseWith(src, s.opts.on("QUOTED_IDENTIFIER"), vars, func(n tableName) *aliasType {
		d := s.database(n.db)
		if d == nil {
			return nil
		}
		t, _ := s.eng.cat.get(d, n.schema, typeKey(n.name)).(*aliasType)
		return t
	})
}

// aliasOf consumes the name of a type made by CREATE TYPE, if one comes next.
func (p *parser) aliasOf() *aliasType {
	if p.types == nil || p.cur().kind != tokIdent && p.cur().kind != tokQuoted || typeWords[p.cur().upper] != 0 {
		return nil
	}
	start := p.i
	n, err := p.tableName()
	if err == nil {
		if t := p.types(n); t != nil {
			return t
		}
	}
	p.i = start
	return nil
}

func (s *Session) eachAlias(f func(t *aliasType)) {
	s.eng.cat.each(s.db, func(o any) {
		if t, ok := o.(*aliasType); ok {
			f(t)
		}
	})
}

// typeRows returns the rows of sys.types.
func typeRows(s *Session) (rows [][]Value) {
	row := func(name string, id, user int64, t typ, null bool) []Value {
		precision, scale := t.digits()
		var coll Value
		if t.isString() && t.kind != kXML {
			coll = collationName
		}
		return []Value{name, id, user, int64(4), int64(t.maxLength()), precision, scale, null, id != user && user > 256, false, false, coll}
	}
	for _, st := range sysTypes {
		t := typ{kind: st.kind}
		switch {
		case t.isDecimal():
			t.prec, t.scale = 38, 38
		case t.kind == kTime || t.kind == kDateTime2 || t.kind == kDateTimeOffset:
			t.scale = 7
		case st.kind == kText || st.kind == kNText || st.kind == kImage || st.kind == kXML:
			t.size = maxSize
		case t.isNational():
			t.size = 4000
		case t.isString() || t.isBinary():
			t.size = 8000
		}
		rows = append(rows, row(st.name, int64(st.id), int64(st.id), t, true))
	}
	rows = append(rows, row("sysname", 231, sysNameTypeID, tSysName, false),
		row("timestamp", rowVersionTypeID, rowVersionTypeID, typ{kind: kBinary, size: 8}, false),
		row("sql_variant", variantTypeID, variantTypeID, typ{kind: kVarBinary, size: 8016}, true))
	s.eachAlias(func(a *aliasType) {
		r := row(a.name, int64(sysTypeOf(a.t).id), a.id, a.t, !a.notNull)
		r[3] = s.schemaID(a.db, a.schema)
		rows = append(rows, r)
	})
	return rows
}

// digits returns a type's precision and scale as the catalog reports them.
func (t typ) digits() (precision, scale Value) {
	switch {
	case t.isDecimal():
		return int64(t.prec), int64(t.scale)
	case t.isMoney():
		return int64(sysTypeOf(t).precision), int64(4)
	case t.kind == kDateTime:
		return int64(23), int64(3)
	case t.kind == kTime, t.kind == kDateTime2, t.kind == kDateTimeOffset: // precision 16, 27 and 34 at scale 7
		p := sysTypeOf(t).precision - 7 + int(t.scale)
		if t.scale == 0 {
			p-- // no decimal point
		}
		return int64(p), int64(t.scale)
	case t.isNumeric(), t.isDateTime():
		return int64(sysTypeOf(t).precision), int64(0)
	}
	return int64(0), int64(0)
}

func typeFuncs(m map[string]scalarFunc) {
	m["TYPE_NAME"] = scalarFunc{1, 1, "i", fixed(tSysName), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		for _, row := range typeRows(x.s) {
			if num(row[2]) == num(v[0]) {
				return row[0], nil
			}
		}
		return nil, nil
	}}
	m["TYPE_ID"] = scalarFunc{1, 1, "n", fixed(tInt), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		n, err := splitName(str(v[0]))
		if err != nil {
			return nil, nil
		}
		for _, row := range typeRows(x.s) {
			if strings.EqualFold(str(row[0]), n.name) {
				return row[2], nil
			}
		}
		return nil, nil
	}}
}
