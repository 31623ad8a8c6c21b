package tsql

import "strings"

// jsonConstructor parses JSON_OBJECT('key':value, ...) and JSON_ARRAY(value, ...),
// which may end with NULL ON NULL or ABSENT ON NULL. Its arguments are the keys and
// values in turn.
func (p *parser) jsonConstructor() (expr, error) {
	f := &funcExpr{name: p.cur().upper, line: p.line()}
	p.i += 2
	absent := f.name == "JSON_ARRAY"
	for !p.isOp(")") {
		if p.acceptWords("NULL", "ON", "NULL") {
			absent = false
			break
		}
		if p.acceptWords("ABSENT", "ON", "NULL") {
			absent = true
			break
		}
		if len(f.args) > 0 {
			if err := p.expectOp(","); err != nil {
				return nil, err
			}
		}
		if f.name == "JSON_OBJECT" {
			key, err := p.expression()
			if err != nil {
				return nil, err
			}
			f.args = append(f.args, key)
			if err := p.expectOp(":"); err != nil {
				return nil, err
			}
		}
		value, err := p.expression()
		if err != nil {
			return nil, err
		}
		f.args = append(f.args, value)
	}
	f.distinct = absent // the field stores ABSENT ON NULL here, because no function needs both flags
	return f, p.expectOp(")")
}

// bindJSONMake binds JSON_OBJECT and JSON_ARRAY.
func bindJSONMake(c *compiler, x *funcExpr, sc *scope) (*boundExpr, error) {
	args, err := c.bindAll(x.args, sc)
	if err != nil {
		return nil, err
	}
	step, open, shut := 1, "[", "]"
	if x.name == "JSON_OBJECT" {
		step, open, shut = 2, "{", "}"
		for i := 0; i < len(args); i += 2 {
			if args[i], err = c.coerce(args[i], tNVarCharMax); err != nil {
				return nil, err
			}
		}
	}
	e := compose(tNVarCharMax, args, func(ec *ectx) (Value, error) {
		var parts []string
		for i := 0; i < len(args); i += step {
			value := args[i+step-1]
			v, err := value.eval(ec)
			if err != nil {
				return nil, err
			}
			if v == nil && x.distinct {
				continue
			}
			text, err := jsonText(v, &outCol{t: value.t, e: value})
			if err != nil {
				return nil, err
			}
			if step == 2 {
				key, err := args[i].eval(ec)
				if err != nil {
					return nil, err
				}
				text = quoteJSON(str(key)) + ":" + text
			}
			parts = append(parts, text)
		}
		return open + strings.Join(parts, ",") + shut, nil
	})
	e.json = true
	return e, nil
}
