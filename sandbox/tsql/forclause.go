package tsql

import "strings"

// forClause is FOR JSON or FOR XML: the rows of a query become one text.
type forClause struct {
	json                bool
	mode                string // AUTO, PATH or RAW
	element             string // name of each row's XML element
	root                string // name of the root element; "": none
	nulls               bool   // INCLUDE_NULL_VALUES
	withoutArrayWrapper bool   // WITHOUT_ARRAY_WRAPPER
	subelement          bool   // ELEMENTS
	typed               bool   // TYPE
	nest                nesting
}

// forClause parses the options of FOR JSON or FOR XML. It returns nil for FOR BROWSE,
// which has no effect here.
func (p *parser) forClause(kind string) (*forClause, error) {
	if kind == "BROWSE" {
		return nil, nil
	}
	f := &forClause{json: kind == "JSON", element: "row", mode: p.advance().upper}
	if f.mode != "AUTO" && f.mode != "PATH" && (f.json || f.mode != "RAW") {
		return nil, errUnsupported("FOR " + kind + " " + f.mode).line(p.line())
	}
	if err := p.optionalName(&f.element); err != nil {
		return nil, err
	}
	for p.acceptOp(",") {
		switch t := p.advance(); t.upper {
		case "ROOT":
			f.root = "root"
			if err := p.optionalName(&f.root); err != nil {
				return nil, err
			}
		case "INCLUDE_NULL_VALUES":
			f.nulls = true
		case "WITHOUT_ARRAY_WRAPPER":
			f.withoutArrayWrapper = true
		case "ELEMENTS":
			f.subelement = true
			p.acceptWords("ABSENT")
		case "TYPE":
			f.typed = true
		case "BINARY":
			p.acceptWords("BASE64")
		default:
			return nil, errSyntax(t.text).line(t.line)
		}
	}
	return f, nil
}

// optionalName reads ('name') if it is there.
func (p *parser) optionalName(name *string) error {
	if !p.acceptOp("(") {
		return nil
	}
	t := p.advance()
	if t.kind != tokString && t.kind != tokNString {
		return errSyntax(t.text).line(t.line)
	}
	*name = t.text
	return p.expectOp(")")
}

// The names of the columns that FOR JSON and FOR XML return.
const (
	jsonColumn = "JSON_F52E2B61-18A1-11d1-B105-00805F49916B"
	xmlColumn  = "XML_F52E2B61-18A1-11d1-B105-00805F49916B"
)

// formattedSQL binds a query with FOR JSON or FOR XML. It returns the text in one row,
// or no row if the query's result is empty.
func (c *compiler) formattedSQL(sel *selectStmt, parent *scope) (*query, error) {
	plain := *sel
	plain.format = nil
	c.top = nil // SQLite must compute the rows, even without FROM
	q, err := c.querySQL(&plain, parent, false, false)
	if err != nil {
		return nil, err
	}
	f := *sel.format
	if f.mode == "AUTO" {
		if f.element, err = onlyTable(sel.body); err != nil {
			if f.nest = c.nesting(q); !f.json || f.nest.names == nil {
				return nil, err
			}
		}
	}
	types := make([]typ, len(q.cols))
	for i, col := range q.cols {
		types[i] = col.t
		if f.json && col.name == "" {
			return nil, abortf(13605, "Column expressions and data sources without names or aliases cannot be formatted as JSON text using FOR JSON clause. Add alias to the unnamed column or table.")
		}
	}
	rows := c.newLeaf(queryRows(q), tNVarCharMax, false)
	t, name := tNVarCharMax, xmlColumn
	if f.json {
		name = jsonColumn
	} else if f.typed {
		t = typ{kind: kXML, size: maxSize}
	}
	e := compose(t, []*boundExpr{rows}, func(x *ectx) (Value, error) {
		text, err := rows.eval(x)
		if err != nil {
			return nil, err
		}
		list, err := parseRows(str(text), types)
		if err != nil || len(list) == 0 {
			return nil, err
		}
		if f.json {
			return f.writeJSON(q.cols, list)
		}
		return f.writeXML(q.cols, list)
	})
	e.json = f.json
	return &query{sql: "SELECT c1 FROM (SELECT " + c.sqlOf(e) + " AS c1) WHERE c1 IS NOT NULL", cols: []outCol{{name: name, t: t, nullable: true, e: e}}}, nil
}

// onlyTable returns the table name that FOR ... AUTO uses for its elements.
func onlyTable(body queryExpr) (string, error) {
	spec, ok := body.(*querySpec)
	if ok && len(spec.from) == 1 {
		switch x := spec.from[0].(type) {
		case *namedTable:
			if x.alias != "" {
				return x.alias, nil
			}
			return x.name.name, nil
		case *derivedTable:
			return x.alias, nil
		}
	}
	return "", errUnsupported("AUTO with several tables")
}

// node is an item of FOR JSON or FOR XML output: a value or, for column names like a.b,
// an object with child nodes.
type node struct {
	name     string
	value    Value
	col      *outCol
	children []*node
}

// tree nests a row's values by their column names, which are split at sep.
func tree(cols []outCol, row []Value, sep string) []*node {
	var top []*node
	for i := range cols {
		parts := strings.Split(cols[i].name, sep)
		list := &top
		for _, part := range parts[:len(parts)-1] {
			if n := len(*list); n == 0 || (*list)[n-1].name != part || (*list)[n-1].col != nil {
				*list = append(*list, &node{name: part})
			}
			list = &(*list)[len(*list)-1].children
		}
		*list = append(*list, &node{name: parts[len(parts)-1], value: row[i], col: &cols[i]})
	}
	return top
}
