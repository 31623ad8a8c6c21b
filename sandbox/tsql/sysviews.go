package tsql

import (
	"maps"
	"sort"
	"strconv"
	"strings"
)

// sysRows is a system view or function: its columns and how to make its rows.
type sysRows struct {
	cols []sourceColumn
	rows func(s *Session) [][]Value
	more *series
}

// series describes filler rows that SQLite generates with a recursive query. Each row that
// satisfies series.where produces another row. The new row is a copy, except for the columns in
// series.next, which maps a column number to the expression for its new value. Expressions call the
// columns c1, c2 and so on.
type series struct {
	where string
	next  map[int]string
}

func (v sysRows) with(more series) sysRows {
	v.more = &more
	return v
}

// define creates a system view. The cols argument has colList's format, and may give a column a
// default, as in "state:i=0". The rows function may omit trailing columns, which then get their
// defaults. Without a default, a bit is false and any other column is NULL.
func define(cols string, rows func(s *Session) [][]Value) sysRows {
	var more []Value
	specs := strings.Fields(cols)
	for i, f := range specs {
		spec, last, given := strings.Cut(f, "=")
		specs[i] = spec
		var v Value
		switch n, err := strconv.ParseInt(last, 10, 64); {
		case given && err == nil:
			v = n
		case given:
			v = last
		}
		if strings.HasSuffix(spec, ":b") {
			v = last == "1"
		}
		more = append(more, v)
	}
	return sysRows{cols: colList(strings.Join(specs, " ")), rows: func(s *Session) [][]Value {
		list := rows(s)
		for i, row := range list {
			list[i] = append(row[:len(row):len(row)], more[len(row):]...)
		}
		return list
	}}
}

// emptyView defines a view without rows, for a feature that this server lacks.
func emptyView(cols string) sysRows { return define(cols, func(*Session) [][]Value { return nil }) }

const columnCols = "object_id:i name:n column_id:i system_type_id:t user_type_id:i max_length:s precision:t scale:t collation_name:n is_nullable:b is_identity:b is_computed:b default_object_id:i " +
	"is_ansi_padded:b is_rowguidcol:b is_sparse:b is_masked:b is_xml_document:b encryption_type:i rule_object_id:i=0 xml_collection_id:i=0 generated_always_type:t=0 graph_type:i column_encryption_key_id:i encryption_algorithm_name:n " +
	"is_column_set:b is_filestream:b is_hidden:b is_replicated:b is_dropped_ledger_column:b"

// Queries use sys.all_objects and sys.all_columns as number tables, so these views have 2000 and
// 4000 filler rows in place of system objects.
var (
	ownObjects = series{"c2 BETWEEN -2098 AND -100", map[int]string{1: "'sysobject_'||(-c2-99)", 2: "c2-1"}}
	ownColumns = series{"c1 BETWEEN -1099 AND -100 AND (c1>-1099 OR c3<4)", map[int]string{1: "c1-(c3=4)", 2: "'column_'||(c3%4+1)", 3: "c3%4+1"}}
)

// systemViews are the system views by lower-case name.
func systemViews() map[string]sysRows {
	views := map[string]sysRows{
		"sys.databases": define("name:n database_id:i source_database_id:i create_date:d compatibility_level:t collation_name:n user_access:t user_access_desc:n is_read_only:b state:t state_desc:n snapshot_isolation_state:t is_read_committed_snapshot_on:b recovery_model:t recovery_model_desc:n containment:t=0 is_in_standby:b is_fulltext_enabled:b is_ledger_on:b is_distributor:b catalog_collation_type:i=0 is_encrypted:b is_cdc_enabled:b is_query_store_on:b is_broker_enabled:b owner_sid:x is_auto_close_on:b", func(s *Session) (rows [][]Value) {
			for _, d := range s.eng.cat.databases() {
				state := d.state.Load()
				rows = append(rows, []Value{d.name, int64(d.id), nil, d.created, int64(150), "SQL_Latin1_General_CP1_CI_AS", int64(0), "MULTI_USER", false, state, stateNames[state], int64(1), true, int64(3), "SIMPLE"})
			}
			return rows
		}),
		"sys.schemas": define("name:n schema_id:i principal_id:i", func(s *Session) (rows [][]Value) {
			s.eng.cat.mu.RLock()
			defer s.eng.cat.mu.RUnlock()
			for n, id := range s.db.schemas {
				rows = append(rows, []Value{n, int64(id), int64(1)})
			}
			return rows
		}),
		"sys.tables": define("name:n object_id:i schema_id:i type:c type_desc:n create_date:d modify_date:d is_ms_shipped:b parent_object_id:i uses_ansi_nulls:b lock_escalation:t principal_id:i history_table_id:i temporal_type:t=0 ledger_type:t=0 durability:t=0 is_memory_optimized:b is_node:b is_edge:b is_external:b is_filetable:b is_dropped_ledger_table:b is_replicated:b is_tracked_by_cdc:b", tableRows),
		"sys.views": define("name:n object_id:i schema_id:i type:c type_desc:n create_date:d modify_date:d is_ms_shipped:b parent_object_id:i", func(s *Session) (rows [][]Value) {
			return filterRows(objectRows(s), 3, "V ")
		}),
		"sys.procedures": define("name:n object_id:i schema_id:i type:c type_desc:n create_date:d modify_date:d is_ms_shipped:b parent_object_id:i", func(s *Session) (rows [][]Value) {
			return filterRows(objectRows(s), 3, "P ")
		}),
		"sys.objects":          define("name:n object_id:i schema_id:i type:c type_desc:n create_date:d modify_date:d is_ms_shipped:b parent_object_id:i principal_id:i", objectRows),
		"sys.all_objects":      define("name:n object_id:i schema_id:i type:c type_desc:n create_date:d modify_date:d is_ms_shipped:b parent_object_id:i principal_id:i", allObjectRows).with(ownObjects),
		"sys.sql_modules":      define("object_id:i definition:m", moduleRows),
		"sys.all_sql_modules":  define("object_id:i definition:m", moduleRows),
		"sys.triggers":         define("name:n object_id:i parent_id:i is_disabled:b type:c=TR parent_class:t=1 is_ms_shipped:b is_instead_of_trigger:b create_date:d modify_date:d", triggerRows),
		"sys.foreign_keys":     define("name:n parent_object_id:i referenced_object_id:i delete_referential_action:t update_referential_action:t", foreignKeyRows),
		"sys.crypt_properties": define("class:t major_id:i", func(*Session) [][]Value { return nil }),
		"sys.openkeys":         define("database_id:i key_name:n", openKeyRows),
		"sys.synonyms":         define("name:n object_id:i base_object_name:n schema_id:i type:c=SN type_desc:n=SYNONYM create_date:d modify_date:d is_ms_shipped:b parent_object_id:i=0 principal_id:i", synonymRows),
		"sys.columns":          define(columnCols, columnRows),
		"sys.all_columns":      define(columnCols, allColumnRows).with(ownColumns),
		"sys.types":            define("name:n system_type_id:t user_type_id:i schema_id:i max_length:s precision:t scale:t is_nullable:b is_user_defined:b is_table_type:b is_assembly_type:b collation_name:n default_object_id:i=0", typeRows),
		"sys.indexes":          define("object_id:i name:n index_id:i type:t type_desc:n is_unique:b is_primary_key:b is_unique_constraint:b has_filter:b filter_definition:m ignore_dup_key:b is_disabled:b fill_factor:t=0 is_padded:b allow_row_locks:b=1 allow_page_locks:b=1 data_space_id:i=1 is_hypothetical:b", indexRows),
		"sys.servers":          define("server_id:i name:n", func(s *Session) [][]Value { return [][]Value{{int64(0), s.serverName()}} }),
		"sys.messages":         define("message_id:i language_id:s severity:t is_event_logged:b text:m", func(*Session) [][]Value { return nil }),
		"information_schema.tables": define("TABLE_CATALOG:n TABLE_SCHEMA:n TABLE_NAME:n TABLE_TYPE:v", func(s *Session) (rows [][]Value) {
			s.eachVisible(func(o any) {
				schema, name, kind := describe(o)
				switch kind {
				case "TABLE":
					rows = append(rows, []Value{s.db.name, schema, name, "BASE TABLE"})
				case "VIEW":
					rows = append(rows, []Value{s.db.name, schema, name, "VIEW"})
				}
			})
			return rows
		}),
		"information_schema.columns":  define("TABLE_CATALOG:n TABLE_SCHEMA:n TABLE_NAME:n COLUMN_NAME:n ORDINAL_POSITION:i COLUMN_DEFAULT:m IS_NULLABLE:v DATA_TYPE:n CHARACTER_MAXIMUM_LENGTH:i CHARACTER_OCTET_LENGTH:i NUMERIC_PRECISION:t NUMERIC_PRECISION_RADIX:s NUMERIC_SCALE:i DATETIME_PRECISION:s CHARACTER_SET_NAME:n COLLATION_NAME:n", schemaColumns),
		"information_schema.schemata": define("CATALOG_NAME:n SCHEMA_NAME:n SCHEMA_OWNER:n", func(s *Session) [][]Value { return [][]Value{{s.db.name, "dbo", "dbo"}} }),
	}
	maps.Copy(views, keyViews())
	maps.Copy(views, serverViews())
	maps.Copy(views, toolViews())
	maps.Copy(views, sessionViews())
	maps.Copy(views, transactionViews())
	maps.Copy(views, detailViews())
	maps.Copy(views, serverTriggerViews())
	addListedColumns(views)
	return views
}

// sysFunctions are table-valued system functions.
var sysFunctions = map[string]sysRows{
	"FN_HELPCOLLATIONS": define("name:n description:m", func(*Session) [][]Value {
		return [][]Value{{"SQL_Latin1_General_CP1_CI_AS", "Latin1-General, case-insensitive, accent-sensitive, SQL Server Sort Order 52 on Code Page 1252 for non-Unicode Data"}}
	}),
}

// sysView adds a system view to sc and returns its FROM text, or "" if there is no
// such view.
func (c *compiler) sysView(x *namedTable, sc *scope) (string, error) {
	n, s := x.name, c.s
	schema := strings.ToLower(n.schema)
	switch {
	case (schema == "dbo" || schema == "") && strings.EqualFold(n.db, "master"), schema == "" && n.db == "" && strings.HasPrefix(strings.ToLower(n.name), "sys"),
		(schema == "dbo" || schema == "") && strings.EqualFold(n.db, "tempdb") && strings.HasPrefix(strings.ToLower(n.name), "sys"):
		schema = "sys"
	case schema == "" && n.db != "":
		schema = "dbo"
	}
	v, ok := s.eng.views[schema+"."+strings.ToLower(n.name)]
	var written *view
	if !ok && schema == "sys" {
		l, err := s.eng.library()
		if err != nil {
			return "", err
		}
		written = l.views[strings.ToLower(n.name)]
	}
	if !ok && written == nil {
		return "", nil
	}
	if n.db != "" {
		d := s.eng.cat.db(n.db)
		if d == nil {
			return "", errNoObject(n.full())
		}
		if err := d.checkOnline(); err != nil {
			return "", err
		}
		old := s.db
		s.db = d
		defer func() { s.db = old }()
	}
	if isTransactionView(strings.ToLower(n.name)) {
		if err := s.checkServerState(); err != nil {
			return "", err
		}
		defer func(virtual bool) { c.virtual = virtual }(c.virtual) // keeps beforeRead from waiting for a writer
	}
	read := CatalogRead{Database: s.db.name, View: schema + "." + strings.ToLower(n.name)}
	c.catalog = append(c.catalog, read)
	if written != nil {
		return c.viewSQL(written, x, sc)
	}
	v = s.eng.masked(read, v)
	if c.seek.table == x && read.View == "sys.objects" {
		read.View += " named " + c.seek.name // other uses of the view in this statement need all rows
		v = c.seek.narrow(v)
	}
	if t := c.tempSeeks[x]; t != nil {
		read.View += " of " + itoa(t.id)
		v = v.onlyTemp(t)
	}
	rows := c.viewRows(read, v)
	sql := c.addRowSet(sc, x.alias, n, rows.set)
	if s.eng.opts.SchemaLocks && definitionViews[strings.ToUpper(n.name)] {
		sc.sources[len(sc.sources)-1].definitions = &definitionSource{v, s.db, rows.releases}
	}
	return sql, nil
}

// generatedRows are the rows of a system view in a statement.
type generatedRows struct {
	set      *rowSet
	releases uint64 // see definitionSource
}

// viewRows generates a view's rows once per statement, because catalog queries name the same view many times.
func (c *compiler) viewRows(read CatalogRead, v sysRows) generatedRows {
	if rows, ok := c.generated[read]; ok {
		return rows
	}
	releases := c.s.eng.schemaReleases.Load()
	if c.generated == nil {
		c.generated = map[CatalogRead]generatedRows{}
	}
	c.generated[read] = generatedRows{c.newRowSet(v), releases}
	return c.generated[read]
}

func filterRows(rows [][]Value, col int, want string) (out [][]Value) {
	for _, r := range rows {
		if r[col] == want {
			out = append(out, r)
		}
	}
	return out
}

func (s *Session) schemaID(d *database, name string) int64 {
	s.eng.cat.mu.RLock()
	defer s.eng.cat.mu.RUnlock()
	return int64(d.schemas[strings.ToLower(name)])
}

func objectRows(s *Session) (rows [][]Value) {
	s.eachVisible(func(o any) {
		switch x := o.(type) {
		case *table:
			sid := s.schemaID(x.db, x.schema)
			rows = append(rows, []Value{x.name, x.id, sid, "U ", "USER_TABLE", x.created, x.modified, false, int64(0)})
		case *view:
			rows = append(rows, []Value{x.name, x.id, s.schemaID(x.db, x.schema), "V ", "VIEW", x.created, x.modified, false, int64(0)})
		case *proc:
			rows = append(rows, []Value{x.name, x.id, s.schemaID(x.db, x.schema), "P ", "SQL_STORED_PROCEDURE", x.created, x.modified, false, int64(0)})
		case *trigger:
			if !x.isDDL() {
				rows = append(rows, []Value{x.name, x.id, s.schemaID(x.db, x.schema), "TR", "SQL_TRIGGER", x.created, x.modified, false, x.tableID})
			}
		case *function:
			code, desc := x.kind()
			rows = append(rows, []Value{x.name, x.id, s.schemaID(x.db, x.schema), code, desc, x.created, x.modified, false, int64(0)})
		case *synonym:
			rows = append(rows, []Value{x.name, x.id, s.schemaID(x.db, x.schema), "SN", "SYNONYM", x.created, x.modified, false, int64(0)})
		}
	})
	for _, name := range []string{"sys.key_constraints", "sys.foreign_keys", "sys.check_constraints", "sys.default_constraints"} {
		for _, row := range s.eng.views[name].rows(s) {
			rows = append(rows, row[:strings.Count(objectCols, " ")])
		}
	}
	rows = append(rows, s.tempObjectRows()...)
	sort.Slice(rows, func(i, j int) bool { return num(rows[i][1]) < num(rows[j][1]) })
	return rows
}

func allObjectRows(s *Session) [][]Value {
	return append(objectRows(s), []Value{"sysobject_0", int64(-100), int64(4), "V ", "VIEW", s.eng.started, s.eng.started, true, int64(0)})
}
