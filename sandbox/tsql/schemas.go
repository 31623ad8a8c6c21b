package tsql

import "strings"

// transferStmt is ALTER SCHEMA name TRANSFER object.
type transferStmt struct {
	stmtPos
	to     string
	object tableName
	isType bool
}

// alterSchema parses the rest of ALTER SCHEMA.
func (p *parser) alterSchema(at stmtPos) (stmt, error) {
	s := &transferStmt{stmtPos: at}
	var err error
	if s.to, err = p.ident(); err != nil {
		return nil, err
	}
	if err = p.expectWord("TRANSFER"); err != nil {
		return nil, err
	}
	if p.peek(1).text == "::" {
		s.isType = p.advance().upper == "TYPE"
		p.advance()
	}
	s.object, err = p.tableName()
	return s, err
}

func (r *runner) transfer(x *transferStmt) error {
	c, d := r.s.eng.cat, r.s.db
	if r.s.schemaID(d, x.to) == 0 {
		return errf(15151, "Cannot alter the schema '%s', because it does not exist or you do not have permission.", x.to)
	}
	key := x.object.name
	if x.isType {
		key = typeKey(key)
	}
	moved := inSchema(c.get(d, x.object.schema, key), x.to)
	if moved == nil {
		return errf(15151, "Cannot find the object '%s', because it does not exist or you do not have permission.", x.object.name)
	}
	if c.get(d, x.to, key) != nil {
		return errf(15530, `The object with name "%s" already exists.`, x.object.name)
	}
	return r.s.write(r.ctx, true, func(*store) error {
		r.s.onRollback(c.put(d, x.object.schema, key, nil))
		r.s.onRollback(c.put(d, x.to, key, moved))
		return nil
	})
}

// inSchema returns a copy of o in the given schema, or nil if there is no such object.
func inSchema(o any, schema string) any {
	switch x := o.(type) {
	case *table:
		t := x.clone()
		t.schema = schema
		return t
	case *view:
		v := *x
		v.schema = schema
		return &v
	case *proc:
		p := *x
		p.schema = schema
		return &p
	case *function:
		f := *x
		f.schema = schema
		return &f
	case *synonym:
		y := *x
		y.schema = schema
		return &y
	case *tableType:
		t := *x
		t.schema = schema
		return &t
	case *aliasType:
		t := *x
		t.schema = schema
		return &t
	}
	return nil
}

func (r *runner) dropSchema(name string, exists bool) error {
	c, d := r.s.eng.cat, r.s.db
	if r.s.schemaID(d, name) == 0 {
		if exists {
			return nil
		}
		return errf(15151, "Cannot drop the schema '%s', because it does not exist or you do not have permission.", name)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range d.objects {
		if schema, object, _ := strings.Cut(key, "."); schema == strings.ToLower(name) {
			return errf(3729, "Cannot drop schema '%s' because it is being referenced by object '%s'.", name, strings.TrimPrefix(object, "type "))
		}
	}
	delete(d.schemas, strings.ToLower(name))
	return nil
}
