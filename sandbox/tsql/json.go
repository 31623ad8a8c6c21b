package tsql

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
)

// The JSON functions are built on those of SQLite, but give SQL Server's results and
// errors. SQLite returns fragments without whitespace between tokens.

func jsonFuncs(m map[string]scalarFunc) {
	ask := func(sql string) func(*ectx, []Value, []typ) (Value, error) {
		return func(x *ectx, v []Value, _ []typ) (Value, error) {
			path := "$"
			if len(v) > 1 {
				path = str(v[1])
			}
			return x.queryJSON(sql, str(v[0]), path)
		}
	}
	m["JSON_VALUE"] = scalarFunc{1, 2, "n", fixed(nvarchar(4000)), false, false, false, ask(
		"SELECT CASE json_type(?1,?2) WHEN 'object' THEN NULL WHEN 'array' THEN NULL WHEN 'true' THEN 'true' WHEN 'false' THEN 'false' ELSE CAST(?1->>?2 AS TEXT) END")}
	m["JSON_PATH_EXISTS"] = scalarFunc{2, 2, "n", fixed(tInt), false, false, false, ask("SELECT json_type(?1,?2) IS NOT NULL")}
	m["STRING_ESCAPE"] = scalarFunc{2, 2, "n", fixed(tNVarCharMax), false, false, false, func(_ *ectx, v []Value, _ []typ) (Value, error) {
		if !strings.EqualFold(str(v[1]), "json") {
			return nil, abortf(8116, "Argument value '%s' is invalid for argument 2 of string_escape function.", str(v[1]))
		}
		text := quoteJSON(str(v[0]))
		return text[1 : len(text)-1], nil
	}}
	m["ISJSON"] = scalarFunc{1, 1, "n", fixed(tInt), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		return x.queryJSON("SELECT CASE WHEN json_valid(?1) THEN json_type(?1) IN ('object','array') ELSE 0 END WHERE ?2=?2", str(v[0]), "$")
	}}
}

// queryJSON runs a SQLite query with a JSON text and a path as parameters.
func (x *ectx) queryJSON(sql, text, path string, more ...driverValue) (Value, error) {
	st, err := x.s.open()
	if err != nil {
		return nil, err
	}
	strict := strings.HasPrefix(path, "strict ")
	path = strings.TrimSpace(strings.TrimPrefix(strings.TrimPrefix(path, "strict"), "lax"))
	ctx := x.ctx
	if ctx == nil {
		ctx = context.Background()
	}
	row, err := st.firstRow(ctx, sql, append([]driverValue{text, path}, more...)...)
	switch {
	case err != nil && strings.Contains(err.Error(), "bad JSON path"):
		return nil, abortf(13607, "JSON path is not properly formatted. Unexpected character '%.1s' is found at position 0.", path)
	case err != nil && strings.Contains(err.Error(), "malformed JSON"):
		return nil, badJSON(text)
	case err != nil:
		return nil, x.s.storeError(ctx, err)
	case len(row) == 0 || row[0] == nil:
		if strict {
			return nil, abortf(13608, "Property cannot be found on the specified JSON path.")
		}
		return nil, nil
	}
	return row[0], nil
}

// badJSON returns the error for a text that is not JSON, with its first wrong
// character.
func badJSON(text string) error {
	at := 0
	var se *json.SyntaxError
	if err := json.Unmarshal([]byte(text), new(any)); errors.As(err, &se) {
		at = int(max(se.Offset-1, 0))
	}
	return abortf(13609, "JSON text is not properly formatted. Unexpected character '%.1s' is found at position %d.", text[min(at, len(text)):], at).state(4)
}

// bindJSONQuery binds JSON_QUERY, whose result FOR JSON embeds without escaping.
func bindJSONQuery(c *compiler, x *funcExpr, sc *scope) (*boundExpr, error) {
	if err := argCount(x, 1, 2); err != nil {
		return nil, err
	}
	args, err := c.bindAll(x.args, sc)
	if err != nil {
		return nil, err
	}
	for i := range args {
		if args[i], err = c.coerce(args[i], tNVarCharMax); err != nil {
			return nil, err
		}
	}
	e := compose(tNVarCharMax, args, func(x *ectx) (Value, error) {
		v, err := evalStrings(x, args)
		if err != nil || v == nil {
			return nil, err
		}
		if len(v) == 1 {
			v = append(v, "$")
		}
		return x.queryJSON("SELECT CASE WHEN json_type(?1,?2) IN ('object','array') THEN ?1->?2 END", v[0], v[1])
	})
	e.json = true
	return e, nil
}

// bindJSONModify binds JSON_MODIFY(text, path, value): a NULL value removes the
// key, and a path that begins with append adds to an array.
func bindJSONModify(c *compiler, x *funcExpr, sc *scope) (*boundExpr, error) {
	if err := argCount(x, 3, 3); err != nil {
		return nil, err
	}
	args, err := c.bindAll(x.args, sc)
	if err != nil {
		return nil, err
	}
	for i := range 2 {
		if args[i], err = c.coerce(args[i], tNVarCharMax); err != nil {
			return nil, err
		}
	}
	value := args[2]
	e := compose(tNVarCharMax, args, func(x *ectx) (Value, error) {
		v, err := evalStrings(x, args[:2])
		if err != nil || v == nil {
			return nil, err
		}
		to, err := value.eval(x)
		if err != nil {
			return nil, err
		}
		path, adds := strings.CutPrefix(v[1], "append ")
		there, err := x.queryJSON("SELECT json_type(?1,?2) IS NOT NULL", v[0], path)
		if err != nil {
			return nil, err
		}
		strict := strings.HasPrefix(path, "strict ")
		switch exists := num(there) == 1; {
		case strict && !exists:
			return nil, abortf(13608, "Property cannot be found on the specified JSON path.")
		case to == nil && !adds && strict:
			return x.queryJSON("SELECT json_set(?1,?2,json('null'))", v[0], path)
		case to == nil && !adds && exists:
			return x.queryJSON("SELECT json_remove(?1,?2)", v[0], path)
		case to == nil && !adds:
			return v[0], nil
		case !exists && !adds:
			if holder, err := x.queryJSON("SELECT ifnull(json_type(?1,?2),'none')", v[0], parentPath(path)); err != nil || holder == "none" {
				return v[0], err // a missing parent object is not created
			}
		}
		text, err := jsonText(to, &outCol{t: value.t, e: value})
		if err != nil {
			return nil, err
		}
		if adds {
			return x.queryJSON("SELECT json_insert(?1,?2||'[#]',json(?3))", v[0], path, text)
		}
		return x.queryJSON("SELECT json_set(?1,?2,json(?3))", v[0], path, text)
	})
	e.json = true
	return e, nil
}

// parentPath returns the path of the object that contains a path's last key.
func parentPath(path string) string {
	quoted, at := false, 0
	for i, c := range path {
		if c == '"' {
			quoted = !quoted
		}
		if c == '.' && !quoted {
			at = i
		}
	}
	if at == 0 {
		return "$"
	}
	return path[:at]
}

// openJSON parses OPENJSON(text [, path]) [WITH (columns)]. It rewrites the WITH form as a subquery
// over OPENJSON's rows, which extracts each column with JSON_VALUE or JSON_QUERY.
func (p *parser) openJSON() (tableRef, error) {
	p.advance()
	if err := p.expectOp("("); err != nil {
		return nil, err
	}
	f := &funcTable{name: "OPENJSON"}
	var err error
	if f.args, err = p.arguments(); err != nil {
		return nil, err
	}
	if !p.is("WITH") {
		f.alias, err = p.alias(false)
		return f, err
	}
	p.advance()
	if err = p.expectOp("("); err != nil {
		return nil, err
	}
	items, err := commaList(p, p.jsonColumn)
	if err != nil {
		return nil, err
	}
	if err = p.expectOp(")"); err != nil {
		return nil, err
	}
	f.alias = "rows"
	f.name = "OPENJSON_OBJECTS"
	d := &derivedTable{sel: &selectStmt{body: &querySpec{items: items, from: []tableRef{f}}}}
	if d.alias, err = p.alias(false); d.alias == "" {
		d.alias = "openjson"
	}
	return d, err
}

// jsonColumn parses name type ['path'] [AS JSON].
func (p *parser) jsonColumn() (selectItem, error) {
	var it selectItem
	name, err := p.anyIdent()
	if err != nil {
		return it, err
	}
	t, err := p.dataType(1)
	if err != nil {
		return it, err
	}
	path := `$."` + name + `"`
	if k := p.cur().kind; k == tokString || k == tokNString {
		path = p.advance().text
	}
	f := &funcExpr{name: "JSON_VALUE", args: []expr{&colExpr{[]string{"value"}}, &litExpr{tokNString, path}}}
	if p.acceptWords("AS", "JSON") {
		f.name = "JSON_QUERY"
	}
	return selectItem{e: &castExpr{e: f, t: t}, alias: name}, nil
}

// openJSONSQL binds the rows of OPENJSON: one per array element or object member.
// With a WITH clause, an object is one row.
func (c *compiler) openJSONSQL(x *funcTable, args []*boundExpr, sc *scope) (string, error) {
	if len(args) < 1 || len(args) > 2 {
		return "", errSyntax("OPENJSON")
	}
	for i := range args {
		var err error
		if args[i], err = c.coerce(args[i], tNVarCharMax); err != nil {
			return "", err
		}
	}
	objects := x.name == "OPENJSON_OBJECTS"
	part := compose(tNVarCharMax, args, func(e *ectx) (Value, error) {
		v, err := evalStrings(e, args)
		if err != nil || v == nil {
			return "[]", err
		}
		if len(v) == 1 {
			v = append(v, "$")
		}
		sql := "SELECT ?1->?2"
		if objects {
			sql = "SELECT CASE json_type(?1,?2) WHEN 'object' THEN json_array(json(?1->?2)) ELSE ?1->?2 END"
		}
		text, err := e.queryJSON(sql, v[0], v[1])
		if text == nil {
			text = "[]"
		}
		return text, err
	})
	cols := []sourceColumn{
		{name: "key", t: nvarchar(4000), sql: "key"}, {name: "value", t: tNVarCharMax, nullable: true, sql: "value"}, {name: "type", t: tInt, sql: "type"},
	}
	sql := "(SELECT CAST(key AS TEXT) AS key,CASE type WHEN 'true' THEN 'true' WHEN 'false' THEN 'false' ELSE CAST(value AS TEXT) END AS value," +
		"CASE type WHEN 'null' THEN 0 WHEN 'text' THEN 1 WHEN 'true' THEN 3 WHEN 'false' THEN 3 WHEN 'array' THEN 4 WHEN 'object' THEN 5 ELSE 2 END AS type FROM json_each(" + c.sqlOf(part) + "))"
	alias := x.alias
	if alias == "" {
		alias = "openjson"
	}
	if len(part.leaves) == 0 {
		return c.addSource(sc, alias, tableName{}, sql, cols, nil), nil
	}
	return c.addRows(sc, alias, "(SELECT json_group_array(json_array(key,value,type)) FROM "+sql+")", cols), nil
}
