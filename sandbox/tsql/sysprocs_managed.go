package tsql

import "strings"

// The metadata procedures that the .NET driver calls.

func managedProcs() map[string]builtinProc {
	return map[string]builtinProc{
		"sp_tablecollations": tableCollations, "sp_tablecollations_90": tableCollations, "sp_tablecollations_100": tableCollations,
		"sp_procedure_params_managed": managedParams, "sp_procedure_params_90_managed": managedParams, "sp_procedure_params_100_managed": managedParams,
		"sp_columns_managed": managedColumns,
	}
}

// tableCollations lists the columns of a table with their collations: a bulk
// copy has to name them.
func tableCollations(r *runner, args []procArg) (int64, error) {
	if len(args) == 0 {
		return 0, errf(201, "Procedure or function 'sp_tablecollations_100' expects parameter '@object', which was not supplied.").state(4)
	}
	n, err := splitName(str(args[0].val))
	if err != nil {
		return 0, err
	}
	t, _, err := r.s.lookup(r.f, n)
	if err != nil {
		return 0, err
	}
	var rows [][]Value
	if t != nil {
		for i, c := range t.cols {
			row := []Value{int64(i + 1), c.name, nil, nil}
			if c.t.isString() && c.t.kind != kXML {
				row[2], row[3] = collation[:], collationName
			}
			rows = append(rows, row)
		}
	}
	return 0, r.result(colList("colid:i name:n tds_collation:x collation:n"), rows)
}

// collationName is the server's only collation.
const collationName = "SQL_Latin1_General_CP1_CI_AS"

// managedParams describes the parameters of a procedure, beginning with its
// return value.
func managedParams(r *runner, args []procArg) (int64, error) {
	a := arrangeArgs(args, 4, "@procedure_name", "@group_number", "@procedure_schema", "@parameter_name")
	d := r.s.db
	p, _ := r.s.eng.cat.get(d, str(a[2].val), str(a[0].val)).(*proc)
	cols := colList("PROCEDURE_CATALOG:n PROCEDURE_SCHEMA:n PROCEDURE_NAME:n PARAMETER_NAME:n ORDINAL_POSITION:s PARAMETER_TYPE:s PARAMETER_HASDEFAULT:t IS_NULLABLE:b MANAGED_DATA_TYPE:s CHARACTER_MAXIMUM_LENGTH:i CHARACTER_OCTET_LENGTH:i NUMERIC_PRECISION:s NUMERIC_SCALE:s TYPE_CATALOG_NAME:n TYPE_SCHEMA_NAME:n TYPE_NAME:n XML_CATALOGNAME:n XML_SCHEMANAME:n XML_SCHEMACOLLECTIONNAME:n SS_DATETIME_PRECISION:i")
	if p == nil {
		return 0, r.result(cols, nil)
	}
	rows := [][]Value{managedParam(p, 0, procParam{name: "@RETURN_VALUE", t: tInt})}
	for i, prm := range p.params {
		rows = append(rows, managedParam(p, i+1, prm))
	}
	return 0, r.result(cols, rows)
}

func managedParam(p *proc, at int, prm procParam) []Value {
	direction := int64(1) // input
	switch {
	case at == 0:
		direction = 4
	case prm.output:
		direction = 2
	}
	row := make([]Value, 20)
	copy(row, []Value{p.db.name, p.schema, p.name, prm.name, int64(at), direction, int64(0), true, managedTypes[prm.t.kind]})
	if prm.t.isString() || prm.t.isBinary() {
		row[9], row[10] = int64(prm.t.size), int64(prm.t.maxLength())
	}
	if prm.t.isNumeric() {
		row[11], row[12] = int64(prm.t.prec), int64(prm.t.scale)
	}
	if prm.t.isDateTime() {
		row[19] = int64(prm.t.scale)
	}
	row[15] = kindNames[prm.t.kind]
	return row
}

// managedTypes are the numbers of .NET's SqlDbType.
var managedTypes = map[kind]Value{
	kBigInt: int64(0), kBinary: int64(1), kBit: int64(2), kChar: int64(3), kDateTime: int64(4), kDecimal: int64(5), kNumeric: int64(5), kFloat: int64(6),
	kImage: int64(7), kInt: int64(8), kMoney: int64(9), kNChar: int64(10), kNText: int64(11), kNVarChar: int64(12), kReal: int64(13), kGUID: int64(14),
	kSmallDateTime: int64(15), kSmallInt: int64(16), kSmallMoney: int64(17), kText: int64(18), kTinyInt: int64(20), kVarBinary: int64(21), kVarChar: int64(22),
	kXML: int64(25), kDate: int64(31), kTime: int64(32), kDateTime2: int64(33), kDateTimeOffset: int64(34),
}

// managedColumns lists the columns for GetSchema("Columns").
func managedColumns(r *runner, args []procArg) (int64, error) {
	a := arrangeArgs(args, 5, "@Catalog", "@Owner", "@Table", "@Column", "@SchemaType")
	view := r.s.eng.views["information_schema.columns"]
	cols := append(append([]sourceColumn(nil), view.cols...), colList("CHARACTER_SET_CATALOG:n CHARACTER_SET_SCHEMA:n COLLATION_CATALOG:n IS_SPARSE:b IS_COLUMN_SET:b IS_FILESTREAM:b")...)
	like := func(filter procArg, v Value) bool {
		return filter.val == nil || strings.EqualFold(str(filter.val), str(v))
	}
	var rows [][]Value
	for _, row := range view.rows(r.s) {
		if like(a[0], row[0]) && like(a[1], row[1]) && like(a[2], row[2]) && like(a[3], row[3]) {
			rows = append(rows, append(row, nil, nil, nil, false, false, false))
		}
	}
	return 0, r.result(cols, rows)
}
