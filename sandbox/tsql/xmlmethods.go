package tsql

import (
	"slices"
	"strings"
)

// methodExpr is x.value(path, type), x.exist(path) or x.query(path) on an xml value.
type methodExpr struct {
	of   expr
	name string
	path string
	t    typ
}

var xmlMethods = []string{"value", "exist", "query", "nodes", "modify"} // the names are case-sensitive

// startsMethod reports whether a dot and an xml method follow.
func (p *parser) startsMethod(ahead int) bool {
	return p.peek(ahead).text == "." && p.isMethod(ahead+1)
}

func (p *parser) isMethod(ahead int) bool {
	k := p.peek(ahead + 2).kind
	return slices.Contains(xmlMethods, p.peek(ahead).text) && p.peek(ahead+1).text == "(" && (k == tokString || k == tokNString)
}

// method parses an xml method call, starting at its name.
func (p *parser) method(of expr) (expr, error) {
	m := &methodExpr{of: of, name: p.advance().text}
	p.advance()
	m.path = p.advance().text
	if m.name == "value" {
		if err := p.expectOp(","); err != nil {
			return nil, err
		}
		t := p.advance()
		toks, err := tokenize(t.text, true)
		if err != nil {
			return nil, err
		}
		if m.t, err = (&parser{src: t.text, toks: toks}).dataType(1); err != nil {
			return nil, err
		}
	}
	if m.name == "modify" {
		return nil, errUnsupported("the method modify() of xml").line(p.line())
	}
	return m, p.expectOp(")")
}

func (c *compiler) bindMethod(x *methodExpr, sc *scope) (*boundExpr, error) {
	of, err := c.bindValue(x.of, sc)
	if err != nil {
		return nil, err
	}
	if of.t.kind != kXML {
		return nil, abortf(258, "Cannot call methods on %s.", kindNames[of.t.kind]).class(15)
	}
	path, err := parsePath(x.path)
	if err != nil {
		return nil, err
	}
	t := x.t
	switch x.name {
	case "exist":
		t = tBit
	case "query":
		t = typ{kind: kXML, size: maxSize}
	case "value":
		if !path.single() {
			return nil, abortf(2389, "XQuery [value()]: 'value()' requires a singleton (or empty sequence), found operand of type 'xdt:untypedAtomic *'")
		}
	default:
		return nil, errSyntax(x.name)
	}
	return compose(t, []*boundExpr{of}, func(e *ectx) (Value, error) {
		v, err := of.eval(e)
		if err != nil || v == nil {
			return nil, err
		}
		found, err := nodesOf(str(v), of.node, path)
		if err != nil {
			return nil, err
		}
		switch x.name {
		case "exist":
			return len(found) > 0, nil
		case "query":
			var b strings.Builder
			for _, n := range found {
				n.write(&b)
			}
			return b.String(), nil
		}
		if len(found) == 0 {
			return nil, nil
		}
		return convert(found[0].text(), tNVarCharMax, t, convOpts{dateFormat: "ymd"})
	}), nil
}

// nodesOf evaluates a path in an XML text. It starts at the document root or, if the
// text came from nodes(), at the text's top element.
func nodesOf(text string, node bool, path xmlPath) ([]*xmlNode, error) {
	root, err := parseXML(text)
	if err != nil {
		return nil, err
	}
	if node && len(root.children) > 0 {
		root = root.children[0]
	}
	return path.find(root)
}

// nodesTable parses "x.nodes(path) AS t(c)", where x has already been parsed.
func (p *parser) nodesTable(of expr) (tableRef, error) {
	p.advance()
	p.advance()
	f := &funcTable{name: "XML.NODES", args: []expr{of, &litExpr{tokNString, p.advance().text}}}
	if err := p.expectOp(")"); err != nil {
		return nil, err
	}
	var err error
	if f.alias, err = p.alias(false); err == nil {
		f.cols, err = p.identList()
	}
	return f, err
}

func (c *compiler) nodesSQL(x *funcTable, args []*boundExpr, sc *scope) (string, error) {
	if args[0].t.kind != kXML || len(x.cols) != 1 {
		return "", errSyntax("nodes")
	}
	text, err := args[1].eval(nil)
	if err != nil {
		return "", err
	}
	path, err := parsePath(str(text))
	if err != nil {
		return "", err
	}
	cols := []sourceColumn{{name: x.cols[0], t: typ{kind: kXML, size: maxSize}, node: true}}
	rows := compose(tNVarCharMax, args[:1], func(e *ectx) (Value, error) {
		v, err := args[0].eval(e)
		if err != nil || v == nil {
			return "[]", err
		}
		found, err := nodesOf(str(v), args[0].node, path)
		if err != nil {
			return nil, err
		}
		out := make([][]Value, len(found))
		for i, n := range found {
			var b strings.Builder
			n.write(&b)
			out[i] = []Value{b.String()}
		}
		return jsonRows(cols, out)
	})
	return c.addRows(sc, x.alias, c.sqlOf(rows), cols), nil
}
