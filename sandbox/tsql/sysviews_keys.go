package tsql

import (
	"slices"
	"strings"
)

// A constraint's object ID is derived from its table's ID.
const (
	constraintIDs      = 1000
	foreignKeyIDOffset = 500 // offset of foreign key IDs in a table's ID range; key IDs come before them
	checkIDOffset      = 750
)

const objectCols = "name:n object_id:i schema_id:i type:c type_desc:n create_date:d modify_date:d is_ms_shipped:b parent_object_id:i "

// keyViews are the system views of keys, constraints and sequences, which ORMs and
// tools read.
func keyViews() map[string]sysRows {
	return map[string]sysRows{
		"sys.sequences":                define("name:n object_id:i schema_id:i type:c type_desc:n create_date:d modify_date:d is_ms_shipped:b start_value:l increment:l minimum_value:l maximum_value:l is_cycling:b is_cached:b cache_size:i system_type_id:t user_type_id:i precision:t scale:t current_value:l", sequenceRows),
		"information_schema.sequences": define("SEQUENCE_CATALOG:n SEQUENCE_SCHEMA:n SEQUENCE_NAME:n DATA_TYPE:n NUMERIC_PRECISION:t NUMERIC_PRECISION_RADIX:s NUMERIC_SCALE:i START_VALUE:l MINIMUM_VALUE:l MAXIMUM_VALUE:l INCREMENT:l CYCLE_OPTION:i", schemaSequences),
		"sys.index_columns":            define("object_id:i index_id:i index_column_id:i column_id:i key_ordinal:t partition_ordinal:t is_descending_key:b is_included_column:b", indexColumnRows),
		"sys.key_constraints": define(objectCols+"unique_index_id:i is_system_named:b", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				for i, k := range t.keys {
					kind, text := "UQ", "UNIQUE_CONSTRAINT"
					if k.primary {
						kind, text = "PK", "PRIMARY_KEY_CONSTRAINT"
					}
					if k.constraint {
						rows = append(rows, append(s.constraintRow(t, k.name, i, kind, text), t.indexID(i), k.systemNamed))
					}
				}
			})
			return rows
		}),
		"sys.foreign_keys": define(objectCols+"referenced_object_id:i key_index_id:i is_disabled:b is_not_trusted:b delete_referential_action:t delete_referential_action_desc:n update_referential_action:t update_referential_action_desc:n", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				for i, fk := range t.foreign {
					rows = append(rows, append(s.constraintRow(t, fk.name, foreignKeyIDOffset+i, "F ", "FOREIGN_KEY_CONSTRAINT"),
						fk.ref, int64(1), fk.disabled, fk.untrusted, actionNumber(fk.onDelete), actionName(fk.onDelete), actionNumber(fk.onUpdate), actionName(fk.onUpdate)))
				}
			})
			return rows
		}),
		"sys.foreign_key_columns": define("constraint_object_id:i constraint_column_id:i parent_object_id:i parent_column_id:i referenced_object_id:i referenced_column_id:i", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				for i, fk := range t.foreign {
					for j, c := range fk.cols {
						rows = append(rows, []Value{t.id*constraintIDs + int64(foreignKeyIDOffset+i), int64(j + 1), t.id, int64(c + 1), fk.ref, int64(fk.refCols[j] + 1)})
					}
				}
			})
			return rows
		}),
		"sys.check_constraints": define(objectCols+"parent_column_id:i definition:m is_disabled:b is_not_trusted:b is_system_named:b", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				for i, c := range t.checks {
					col, _ := t.col(c.col) // -1 for a table-level constraint
					rows = append(rows, append(s.constraintRow(t, c.name, checkIDOffset+i, "C ", "CHECK_CONSTRAINT"), t.columnID(col), c.text, c.disabled, c.untrusted, c.systemNamed))
				}
			})
			return rows
		}),
		"sys.default_constraints": define(objectCols+"parent_column_id:i definition:m is_system_named:b", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				for i, c := range t.cols {
					if c.deflt != nil {
						rows = append(rows, append(s.constraintRow(t, c.defltName, int(t.defaultID(i)-t.id*constraintIDs), "D ", "DEFAULT_CONSTRAINT"), t.columnID(i), s.visibleDefault(c), c.defltSystemNamed))
					}
				}
			})
			return rows
		}),
		"sys.identity_columns": define("object_id:i name:n column_id:i seed_value:l increment_value:l last_value:l is_identity:b is_not_for_replication:b", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				if i := t.identityCol(); i >= 0 {
					var last Value
					if n, used := t.identity.current(); used {
						last = n
					}
					rows = append(rows, []Value{t.id, t.cols[i].name, t.columnID(i), t.identity.seed, t.identity.inc, last, true, t.cols[i].notForReplication})
				}
			})
			return rows
		}),
		"sys.computed_columns": define("object_id:i name:n column_id:i definition:m is_persisted:b", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				for i, c := range t.cols {
					if c.computed != nil {
						rows = append(rows, []Value{t.id, c.name, t.columnID(i), c.compText, c.persisted})
					}
				}
			})
			return rows
		}),
		"sys.extended_properties":         define("class:t class_desc:n major_id:i minor_id:i name:n value:m", propertyRows),
		"sys.sql_expression_dependencies": define("referencing_id:i referencing_minor_id:i referencing_class:t referencing_class_desc:n referenced_id:i referenced_schema_name:n referenced_entity_name:n is_schema_bound_reference:b referenced_class:t=1 referenced_class_desc:n=OBJECT_OR_COLUMN referenced_server_name:n referenced_database_name:n referenced_minor_id:i=0 is_caller_dependent:b is_ambiguous:b", dependencyRows),
		"information_schema.views":        define("TABLE_CATALOG:n TABLE_SCHEMA:n TABLE_NAME:n VIEW_DEFINITION:m", schemaViews),
		"information_schema.routines":     define("SPECIFIC_CATALOG:n SPECIFIC_SCHEMA:n SPECIFIC_NAME:n ROUTINE_CATALOG:n ROUTINE_SCHEMA:n ROUTINE_NAME:n ROUTINE_TYPE:n", schemaRoutines),
		"information_schema.table_constraints": define("CONSTRAINT_CATALOG:n CONSTRAINT_SCHEMA:n CONSTRAINT_NAME:n TABLE_CATALOG:n TABLE_SCHEMA:n TABLE_NAME:n CONSTRAINT_TYPE:v", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				add := func(name, kind string) {
					rows = append(rows, []Value{s.db.name, t.schema, name, s.db.name, t.schema, t.name, kind})
				}
				for _, k := range t.keys {
					switch {
					case k.primary:
						add(k.name, "PRIMARY KEY")
					case k.constraint:
						add(k.name, "UNIQUE")
					}
				}
				for _, fk := range t.foreign {
					add(fk.name, "FOREIGN KEY")
				}
				for _, c := range t.checks {
					add(c.name, "CHECK")
				}
			})
			return rows
		}),
		"information_schema.key_column_usage": define("CONSTRAINT_CATALOG:n CONSTRAINT_SCHEMA:n CONSTRAINT_NAME:n TABLE_CATALOG:n TABLE_SCHEMA:n TABLE_NAME:n COLUMN_NAME:n ORDINAL_POSITION:i", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				add := func(name string, cols []int) {
					for i, c := range cols {
						rows = append(rows, []Value{s.db.name, t.schema, name, s.db.name, t.schema, t.name, t.cols[c].name, int64(i + 1)})
					}
				}
				for _, k := range t.keys {
					if k.constraint {
						add(k.name, k.cols)
					}
				}
				for _, fk := range t.foreign {
					add(fk.name, fk.cols)
				}
			})
			return rows
		}),
		"information_schema.referential_constraints": define("CONSTRAINT_CATALOG:n CONSTRAINT_SCHEMA:n CONSTRAINT_NAME:n UNIQUE_CONSTRAINT_CATALOG:n UNIQUE_CONSTRAINT_SCHEMA:n UNIQUE_CONSTRAINT_NAME:n MATCH_OPTION:v UPDATE_RULE:v DELETE_RULE:v", func(s *Session) (rows [][]Value) {
			s.eachTable(func(t *table) {
				for _, fk := range t.foreign {
					ref := s.eng.cat.byID(t.db, fk.ref)
					if k := ref.keyOf(fk.refCols); k != nil {
						rows = append(rows, []Value{
							s.db.name, t.schema, fk.name, s.db.name, ref.schema, k.name, "SIMPLE",
							strings.ReplaceAll(actionName(fk.onUpdate), "_", " "), strings.ReplaceAll(actionName(fk.onDelete), "_", " "),
						})
					}
				}
			})
			return rows
		}),
	}
}

func (s *Session) eachTable(f func(t *table)) {
	var all []*table
	s.eachVisible(func(o any) {
		if t, ok := o.(*table); ok {
			all = append(all, t)
		}
	})
	all = append(all, s.describedTemps()...)
	slices.SortFunc(all, func(a, b *table) int { return int(a.id - b.id) })
	for _, t := range all {
		f(t)
	}
}

// constraintRow returns the first columns of a constraint's row in a system view: those that all
// objects have, such as the name, ID and dates.
func (s *Session) constraintRow(t *table, name string, number int, kind, text string) []Value {
	return []Value{name, t.id*constraintIDs + int64(number), s.schemaID(t.db, t.schema), kind, text, t.created, t.modified, false, t.id}
}

// keyOf finds the key over exactly these columns.
func (t *table) keyOf(cols []int) *index {
	if t == nil {
		return nil
	}
	for _, k := range t.keys {
		if k.unique && slices.Equal(k.cols, cols) {
			return k
		}
	}
	return nil
}

var referentialActions = []string{"NO ACTION", "CASCADE", "SET NULL", "SET DEFAULT"}

func actionNumber(action string) int64 {
	return int64(max(0, slices.Index(referentialActions, action)))
}

func actionName(action string) string {
	return strings.ReplaceAll(referentialActions[actionNumber(action)], " ", "_")
}

// defaultID is the object id of a column's default; 0 if it has none.
func (t *table) defaultID(col int) int64 {
	if t == nil || t.cols[col].deflt == nil {
		return 0
	}
	return t.id*constraintIDs + int64(checkIDOffset+len(t.checks)+col)
}

// visibleDefault is NULL without VIEW DEFINITION ("Metadata visibility configuration").
func (s *Session) visibleDefault(c *column) Value {
	if !s.seesDefinitions(s.db) {
		return nil
	}
	return defaultText(c)
}

// defaultText is the definition of a column's default; the server puts numbers
// into a second pair of parentheses.
func defaultText(c *column) string {
	text := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(c.defltText), "DEFAULT"))
	for isEnclosed(text) { // so that a definition survives being used in another
		text = strings.TrimSpace(text[1 : len(text)-1])
	}
	if l, ok := c.deflt.(*litExpr); ok && (l.kind == tokInt || l.kind == tokDecimal || l.kind == tokFloat) {
		text = "(" + text + ")"
	}
	return "(" + text + ")"
}

// isEnclosed reports whether one pair of parentheses encloses all of text.
func isEnclosed(text string) bool {
	toks, err := tokenize(text, true)
	if err != nil || !strings.HasPrefix(text, "(") || !strings.HasSuffix(text, ")") {
		return false
	}
	p := &parser{src: text, toks: toks}
	return p.skipParens() == nil && p.cur().kind == tokEOF
}

func schemaViews(s *Session) (rows [][]Value) {
	s.eachVisible(func(o any) {
		if v, ok := o.(*view); ok {
			rows = append(rows, []Value{s.db.name, v.schema, v.name, v.text})
		}
	})
	return rows
}

func schemaRoutines(s *Session) (rows [][]Value) {
	s.eachVisible(func(o any) {
		if p, ok := o.(*proc); ok {
			rows = append(rows, []Value{s.db.name, p.schema, p.name, s.db.name, p.schema, p.name, "PROCEDURE"})
		}
		if f, ok := o.(*function); ok {
			rows = append(rows, []Value{s.db.name, f.schema, f.name, s.db.name, f.schema, f.name, "FUNCTION"})
		}
	})
	return rows
}

// spFKeys is sp_fkeys @pktable_name, @pktable_owner, @pktable_qualifier,
// @fktable_name, @fktable_owner, @fktable_qualifier.
func spFKeys(r *runner, args []procArg) (int64, error) {
	a := arrangeArgs(args, 6, "@pktable_name", "@pktable_owner", "@pktable_qualifier", "@fktable_name", "@fktable_owner", "@fktable_qualifier")
	is := func(v Value, name string) bool { return v == nil || str(v) == "" || strings.EqualFold(str(v), name) }
	rule := func(action string) int64 { // converts a referential action to its ODBC code
		return map[string]int64{"CASCADE": 0, "SET NULL": 2, "SET DEFAULT": 4}[action]
	}
	var rows [][]Value
	r.s.eachTable(func(t *table) {
		for _, fk := range t.foreign {
			ref := r.s.eng.cat.byID(t.db, fk.ref)
			if ref == nil || !is(a[0].val, ref.name) || !is(a[1].val, ref.schema) || !is(a[3].val, t.name) || !is(a[4].val, t.schema) {
				continue
			}
			var key Value
			if k := ref.keyOf(fk.refCols); k != nil {
				key = k.name
			}
			for i, c := range fk.cols {
				update, remove := rule(fk.onUpdate), rule(fk.onDelete)
				if fk.onUpdate != "CASCADE" && update == 0 {
					update = 1
				}
				if fk.onDelete != "CASCADE" && remove == 0 {
					remove = 1
				}
				rows = append(rows, []Value{
					r.s.db.name, ref.schema, ref.name, ref.cols[fk.refCols[i]].name, r.s.db.name, t.schema, t.name, t.cols[c].name,
					int64(i + 1), update, remove, fk.name, key, int64(7),
				})
			}
		}
	})
	return 0, r.result(colList("PKTABLE_QUALIFIER:n PKTABLE_OWNER:n PKTABLE_NAME:n PKCOLUMN_NAME:n FKTABLE_QUALIFIER:n FKTABLE_OWNER:n FKTABLE_NAME:n FKCOLUMN_NAME:n KEY_SEQ:s UPDATE_RULE:s DELETE_RULE:s FK_NAME:n PK_NAME:n DEFERRABILITY:s"), rows)
}
