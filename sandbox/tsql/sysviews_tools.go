package tsql

import "strings"

// toolViews are the system views that Management Studio, Azure Data Studio and DBeaver read when
// they connect and open a table. Views of unsupported features are empty.
func toolViews() map[string]sysRows {
	const parameters = "object_id:i name:n parameter_id:i system_type_id:t user_type_id:i max_length:s precision:t scale:t is_output:b has_default_value:b default_value:m is_readonly:b is_cursor_ref:b"
	const objects = "name:n object_id:i schema_id:i type:c type_desc:n create_date:d modify_date:d is_ms_shipped:b parent_object_id:i"
	return map[string]sysRows{
		"sys.dm_os_host_info": define("host_platform:n host_distribution:n host_release:n host_service_pack_level:n host_sku:i os_language_version:i=0 host_architecture:n=X64", func(*Session) [][]Value {
			return [][]Value{{"Linux", "embedded", "", "", nil}}
		}),
		"sys.all_views":      define(objects, func(s *Session) [][]Value { return filterRows(objectRows(s), 3, "V ") }),
		"sys.parameters":     define(parameters, parameterRows),
		"sys.all_parameters": define(parameters, parameterRows),
		"sys.table_types": define("name:n schema_id:i type_table_object_id:i user_type_id:i is_user_defined:b is_table_type:b system_type_id:t=243", func(s *Session) (rows [][]Value) {
			s.eachVisible(func(o any) {
				if t, ok := o.(*tableType); ok {
					rows = append(rows, []Value{t.name, s.schemaID(t.db, t.schema), t.id, t.id, true, true})
				}
			})
			return rows
		}),
		"sys.data_spaces":                     define("name:n data_space_id:i type:c type_desc:n is_default:b", func(*Session) [][]Value { return [][]Value{{"PRIMARY", int64(1), "FG", "ROWS_FILEGROUP", true}} }),
		"sys.database_mirroring":              emptyView("database_id:i mirroring_role:t mirroring_state:t"),
		"sys.availability_replicas":           emptyView("replica_id:g group_id:g replica_server_name:n"),
		"sys.availability_groups":             emptyView("group_id:g name:n"),
		"sys.dm_hadr_database_replica_states": emptyView("group_database_id:g synchronization_state:t is_local:b group_id:g database_id:i"),
		"sys.dm_hadr_cluster":                 emptyView("cluster_name:n quorum_type:t quorum_state:t"),
		"sys.column_encryption_keys":          emptyView("name:n column_encryption_key_id:i"),
		"sys.column_master_keys":              emptyView("name:n column_master_key_id:i"),
		"sys.xml_schema_collections":          emptyView("xml_collection_id:i schema_id:i name:n"),
		"sys.sensitivity_classifications":     emptyView("class:t major_id:i minor_id:i label:n label_id:n information_type:n information_type_id:n rank:i"),
		"sys.asymmetric_keys":                 emptyView("name:n sid:x principal_id:i"),
		"sys.certificates":                    emptyView("name:n sid:x principal_id:i"),
		"sys.credentials":                     emptyView("name:n credential_id:i"),
		"sys.system_sql_modules":              emptyView("object_id:i definition:m"),
		"sys.assemblies":                      emptyView("name:n assembly_id:i"),
		"sys.assembly_types":                  emptyView("name:n schema_id:i assembly_id:i is_user_defined:b"),
		"sys.external_tables":                 emptyView("name:n object_id:i schema_id:i"),
		"sys.external_data_sources":           emptyView("name:n data_source_id:i"),
		"sys.partition_schemes":               emptyView("name:n data_space_id:i function_id:i"),
		"sys.partition_functions":             emptyView("name:n function_id:i"),
		"sys.fulltext_indexes":                emptyView("object_id:i is_enabled:b"),
		"sys.stats":                           define("object_id:i name:n stats_id:i auto_created:b user_created:b", statisticsRows),
		"dbo.syspolicy_configuration": define("name:n current_value:i", func(*Session) [][]Value {
			return [][]Value{{"Enabled", int64(0)}, {"HistoryRetentionInDays", int64(0)}, {"LogOnSuccess", int64(0)}}
		}),
		"dbo.syspolicy_system_health_state": emptyView("health_state_id:l policy_id:i target_query_expression_with_id:m"),
	}
}

// parameterRows are the parameters of procedures and functions; a function's return value is
// parameter 0.
func parameterRows(s *Session) (rows [][]Value) {
	add := func(id int64, name string, at int, t typ, output, preset bool) {
		st := sysTypeOf(t)
		rows = append(rows, []Value{id, name, int64(at), int64(st.id), int64(st.id), int64(t.maxLength()), int64(t.prec), int64(t.scale), output, preset})
	}
	s.eachVisible(func(o any) {
		var id int64
		var params []procParam
		switch x := o.(type) {
		case *proc:
			id, params = x.id, x.params
		case *function:
			id, params = x.id, x.params
			if x.query == nil && x.rows == nil {
				add(id, "", 0, x.value, true, false)
			}
		}
		for i, p := range params {
			add(id, p.name, i+1, p.t, p.output, p.deflt != nil)
		}
	})
	return rows
}

// propertyFuncs adds the object property functions that tools call. Most properties have a fixed
// default value.
func propertyFuncs(m map[string]scalarFunc) {
	none := map[string]Value{
		"isfulltextindexed": int64(0), "statisticalsemantics": int64(0), "isdeterministic": int64(0), "isprecise": int64(0), "isschemabound": int64(0), "isencrypted": int64(0), "ismsshipped": int64(0),
		"isquotedidenton": int64(1), "isansinullson": int64(1), "execisansinullson": int64(1), "execisquotedidenton": int64(1), "isidnotforrepl": int64(0), "isrowguidcol": int64(0), "issparse": int64(0), "iscolumnset": int64(0), "ownerid": int64(1),
	}
	m["COLUMNPROPERTY"] = scalarFunc{3, 3, "a", fixed(tInt), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		var answer Value
		name := strings.ToLower(str(v[2]))
		x.s.eng.cat.each(x.s.db, func(o any) {
			if id, _ := identify(o); id != num(v[0]) {
				return
			}
			for i, c := range x.s.columnsOfObject(o) {
				if !strings.EqualFold(c.name, str(v[1])) {
					continue
				}
				switch name {
				case "allowsnull":
					answer = boolInt(c.nullable)
				case "columnid", "ordinal":
					answer = int64(i + 1)
				case "isidentity":
					answer = boolInt(c.identity)
				case "charmaxlen":
					if c.t.isString() || c.t.isBinary() {
						answer = int64(c.t.size)
					}
				case "precision":
					answer = int64(max(int(c.t.prec), c.t.size))
				case "scale":
					answer = int64(c.t.scale)
				case "iscomputed":
					t, ok := o.(*table)
					answer = boolInt(ok && t.cols[i].computed != nil)
				default:
					answer = none[name]
				}
			}
		})
		return answer, nil
	}}
	m["OBJECTPROPERTY"] = scalarFunc{2, 2, "a", fixed(tInt), false, false, false, func(x *ectx, v []Value, _ []typ) (Value, error) {
		row := x.s.objectRow(v[:1])
		if row == nil {
			return nil, nil
		}
		name, kind := strings.ToLower(str(v[1])), strings.TrimSpace(str(row[3]))
		if of, ok := map[string]string{"istable": "U", "isusertable": "U", "isview": "V", "isprocedure": "P", "istrigger": "TR", "isscalarfunction": "FN", "isinlinefunction": "IF", "istablefunction": "TF"}[name]; ok {
			return boolInt(kind == of || name == "istablefunction" && kind == "IF"), nil
		}
		if name == "schemaid" {
			return row[2], nil
		}
		if answer := x.s.objectProperty(num(v[0]), name); answer != nil {
			return answer, nil
		}
		return none[name], nil
	}}
	m["OBJECTPROPERTYEX"] = scalarFunc{2, 2, "a", fixed(tSysName), false, false, false, func(x *ectx, v []Value, t []typ) (Value, error) {
		if strings.EqualFold(str(v[1]), "BaseType") {
			if row := x.s.objectRow(v[:1]); row != nil {
				return strings.TrimSpace(str(row[3])), nil
			}
			return nil, nil
		}
		n, err := m["OBJECTPROPERTY"].eval(x, v, t)
		if n == nil || err != nil {
			return nil, err
		}
		return itoa(num(n)), nil
	}}
	m["COLLATIONPROPERTY"] = scalarFunc{2, 2, "n", fixed(tInt), false, false, false, func(_ *ectx, v []Value, _ []typ) (Value, error) {
		return map[string]Value{"codepage": int64(1252), "lcid": int64(1033), "comparisonstyle": int64(196609), "version": int64(0)}[strings.ToLower(str(v[1]))], nil
	}}
	m["FULLTEXTSERVICEPROPERTY"] = scalarFunc{1, 1, "n", fixed(tInt), false, false, false, func(*ectx, []Value, []typ) (Value, error) { return int64(0), nil }}
	sid := scalarFunc{0, 2, "a", fixed(varbinary(85)), true, false, false, func(*ectx, []Value, []typ) (Value, error) { return []byte{1}, nil }}
	m["SUSER_SID"], m["SID_BINARY"] = sid, sid
}
