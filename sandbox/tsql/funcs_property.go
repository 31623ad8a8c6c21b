package tsql

import "strings"

// partFuncs adds the property functions for indexes, identities, files, logins and values.
func partFuncs(m map[string]scalarFunc) {
	m["INDEXPROPERTY"] = scalarFunc{3, 3, "inn", fixed(tInt), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		t := x.s.eng.cat.byID(x.s.db, num(v[0]))
		if t == nil {
			return nil, nil
		}
		for i, k := range t.keys {
			if !strings.EqualFold(k.name, str(v[1])) {
				continue
			}
			return map[string]Value{
				"indexid": t.indexID(i), "isunique": boolInt(k.unique), "isclustered": boolInt(k.clustered), "indexfillfactor": k.fillFactor, "ispadindex": int64(0),
				"isstatistics": int64(0), "isautostatistics": int64(0), "ishypothetical": int64(0), "isdisabled": boolInt(k.disabled), "isfulltextkey": int64(0),
				"isoptimizedforsequentialkey": int64(0), "isrowlockdisallowed": int64(0), "ispagelockdisallowed": int64(0), "indexdepth": int64(1),
			}[strings.ToLower(str(v[2]))], nil
		}
		return nil, nil
	}}
	identityPart := func(get func(i *identity) int64) scalarFunc {
		return scalarFunc{1, 1, "n", fixed(numericType(38, 0)), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
			n, err := splitName(str(v[0]))
			if err != nil {
				return nil, nil
			}
			t, _, err := x.s.lookup(x.f, n)
			if err != nil || t == nil || t.identity == nil {
				return nil, nil
			}
			return convert(get(t.identity), tBigInt, numericType(38, 0), convOpts{})
		}}
	}
	m["IDENT_SEED"] = identityPart(func(i *identity) int64 { return i.seed })
	m["IDENT_INCR"] = identityPart(func(i *identity) int64 { return i.inc })
	m["FILEPROPERTY"] = scalarFunc{2, 2, "n", fixed(tInt), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		for _, f := range databaseFiles(x.s) {
			if strings.EqualFold(str(f[4]), str(v[0])) {
				return map[string]Value{"spaceused": int64(512), "isreadonly": int64(0), "isprimaryfile": boolInt(num(f[0]) == 1), "islogfile": f[1]}[strings.ToLower(str(v[1]))], nil
			}
		}
		return nil, nil
	}}
	m["LOGINPROPERTY"] = scalarFunc{2, 2, "n", fixed(tSysName), false, false, false, func(_ *ectx, v []Value, _ []typ) (Value, error) {
		return map[string]Value{
			"isexpired": "0", "islocked": "0", "ismustchange": "0", "badpasswordcount": "0", "historylength": "0", "defaultdatabase": "master",
			"defaultlanguage": "us_english", "passwordhashalgorithm": "2",
		}[strings.ToLower(str(v[1]))], nil
	}}
	m["SQL_VARIANT_PROPERTY"] = scalarFunc{2, 2, "an", fixed(tSysName), false, false, false, func(_ *ectx, v []Value, t []typ) (Value, error) {
		precision, scale := t[0].digits()
		switch strings.ToLower(str(v[1])) {
		case "basetype":
			return kindNames[t[0].kind], nil
		case "precision":
			return itoa(num(precision)), nil
		case "scale":
			return itoa(num(scale)), nil
		case "maxlength":
			return itoa(int64(t[0].maxLength())), nil
		case "collation":
			if t[0].isString() {
				return collationName, nil
			}
		}
		return nil, nil
	}}
}

// objectProperty returns one OBJECTPROPERTY value of a table or trigger, or nil for other objects.
// A table's properties describe its triggers and keys. A trigger's properties describe when it
// fires.
func (s *Session) objectProperty(id int64, name string) Value {
	if t := s.eng.cat.byID(s.db, id); t != nil {
		return s.tableProperty(t, name)
	}
	var answer Value
	s.eng.cat.each(s.db, func(o any) {
		g, ok := o.(*trigger)
		if !ok || g.id != id {
			return
		}
		for _, verb := range triggerVerbs {
			if name == "execis"+strings.ToLower(verb)+"trigger" {
				answer = boolInt(strings.Contains(strings.Join(g.verbs, " "), verb))
			}
		}
		switch name {
		case "execisaftertrigger":
			answer = boolInt(!g.instead)
		case "execisinsteadoftrigger":
			answer = boolInt(g.instead)
		case "execistriggerdisabled":
			answer = boolInt(g.disabled)
		}
	})
	return answer
}

func (s *Session) tableProperty(t *table, name string) Value {
	has := map[string]bool{"isindexable": true}
	for _, g := range s.eng.cat.triggers(t) {
		kind := "hasaftertrigger"
		if g.instead {
			kind = "hasinsteadoftrigger"
		}
		has[kind] = true
		for _, verb := range g.verbs {
			has["has"+strings.ToLower(verb)+"trigger"] = true
			has["tablehas"+strings.ToLower(verb)+"trigger"] = true
		}
	}
	for _, k := range t.keys {
		has["isindexed"], has["tablehasindex"] = true, true
		has["tablehasprimarykey"] = has["tablehasprimarykey"] || k.primary
		has["tablehasclustindex"] = has["tablehasclustindex"] || k.clustered
		has["tablehasuniquecnst"] = has["tablehasuniquecnst"] || k.constraint && !k.primary
	}
	has["tablehasidentity"] = t.identity != nil
	has["tablehasforeignkey"] = len(t.foreign) > 0
	has["tablehasforeignref"] = s.eng.cat.referenced(t)
	has["tablehascheckcnst"] = len(t.checks) > 0
	if strings.HasPrefix(name, "has") || strings.HasPrefix(name, "tablehas") || strings.HasPrefix(name, "isindex") {
		return boolInt(has[name])
	}
	return nil
}

// allColumns returns a call's arguments, with the * in CHECKSUM expanded to all columns.
func allColumns(name string, args []expr, sc *scope) []expr {
	if _, star := firstArg(args).(*starExpr); !star || sc == nil || name != "CHECKSUM" && name != "BINARY_CHECKSUM" {
		return args
	}
	var all []expr
	for _, src := range sc.sources {
		for _, col := range src.cols {
			all = append(all, &colExpr{[]string{src.label(), col.name}})
		}
	}
	return all
}

func firstArg(args []expr) expr {
	if len(args) == 0 {
		return nil
	}
	return args[0]
}

// bindFullText refuses CONTAINS and FREETEXT as a server does on a table without a full-text index.
// This engine has no such indexes.
func bindFullText(_ *compiler, x *funcExpr, sc *scope) (*boundExpr, error) {
	of := ""
	if sc != nil && len(sc.sources) > 0 {
		of = sc.sources[0].name.name
	}
	if col, ok := x.args[0].(*colExpr); ok {
		if _, src, _, err := sc.find(col.parts); err == nil {
			of = src.name.name
		}
	}
	return nil, abortf(7601, "Cannot use a CONTAINS or FREETEXT predicate on table or indexed view '%s' because it is not full-text indexed.", of)
}
