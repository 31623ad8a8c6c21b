package savedtables

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/tds"
)

// describeOneSQL describes the table @name. Its text is constant, so the server compiles it once.
const describeOneSQL = `DECLARE @id int = OBJECT_ID(@name)
SELECT t.object_id, t.uses_ansi_nulls, t.lock_escalation, t.text_in_row_limit, t.large_value_types_out_of_row,
 (SELECT COUNT(*) FROM tempdb.sys.objects AS o WITH (NOLOCK) WHERE o.parent_object_id = @id AND o.type NOT IN ('D', 'PK', 'UQ')),
 (SELECT COUNT(*) FROM tempdb.sys.stats AS s WITH (NOLOCK) WHERE s.object_id = @id AND s.user_created = 1),
 (SELECT COUNT(*) FROM tempdb.sys.partitions AS p WITH (NOLOCK) WHERE p.object_id = @id AND p.data_compression <> 0)
 FROM tempdb.sys.tables AS t WITH (NOLOCK) WHERE t.object_id = @id
SELECT c.column_id, c.name, c.user_type_id, c.max_length, c.[precision], c.scale, c.collation_name, c.is_nullable, c.is_ansi_padded,
 c.is_identity, c.is_computed, c.is_sparse, c.is_column_set, c.is_rowguidcol, c.is_filestream, c.rule_object_id, c.default_object_id,
 d.is_system_named, CAST(d.definition AS nvarchar(4000))
 FROM tempdb.sys.columns AS c WITH (NOLOCK) LEFT JOIN tempdb.sys.default_constraints AS d WITH (NOLOCK) ON d.object_id = c.default_object_id
 WHERE c.object_id = @id ORDER BY c.column_id
SELECT CAST(seed_value AS nvarchar(40)), CAST(increment_value AS nvarchar(40)), CAST(last_value AS nvarchar(40)),
 CAST(IDENT_CURRENT(@name) AS nvarchar(40)), is_not_for_replication
 FROM tempdb.sys.identity_columns WITH (NOLOCK) WHERE object_id = @id
SELECT i.index_id, i.name, i.type, i.is_unique, i.is_primary_key, i.is_unique_constraint, i.ignore_dup_key, i.fill_factor, i.is_padded, i.is_disabled,
 i.is_hypothetical, i.has_filter, i.allow_row_locks, i.allow_page_locks, k.is_system_named
 FROM tempdb.sys.indexes AS i WITH (NOLOCK)
 LEFT JOIN tempdb.sys.key_constraints AS k WITH (NOLOCK) ON k.parent_object_id = i.object_id AND k.unique_index_id = i.index_id
 WHERE i.object_id = @id ORDER BY i.index_id
SELECT index_id, column_id, key_ordinal, is_descending_key, is_included_column FROM tempdb.sys.index_columns WITH (NOLOCK)
 WHERE object_id = @id AND column_id > 0 ORDER BY index_id, key_ordinal, index_column_id
IF COL_LENGTH(N'sys.columns', N'is_masked') IS NULL SELECT 0
ELSE EXEC sys.sp_executesql N'SELECT COUNT(*) FROM tempdb.sys.columns WITH (NOLOCK)
 WHERE object_id = @id AND (is_masked = 1 OR is_hidden = 1 OR generated_always_type <> 0 OR encryption_type IS NOT NULL)', N'@id int', @id`

// describeSets is the number of result sets for each table.
const describeSets = 6

// maxDefault is the length at which describeOneSQL truncates a default.
const maxDefault = 4000

func describeSQL(tables []object) string {
	var sql strings.Builder
	sql.WriteString("DECLARE @describe nvarchar(max) = " + sqlquote.Unicode(describeOneSQL) + "\n")
	for _, t := range tables {
		sql.WriteString("EXEC sys.sp_executesql @describe, N'@name nvarchar(300)', " + inTempdb(t.name) + "\n")
	}
	return sql.String()
}

// describe returns the definitions of tables, unless one of them is not on the allow-list.
func (r *run) describe(tables []object) ([]*table, error) {
	sets, err := r.query(describeSQL(tables), describeSets*len(tables), keepCatalog)
	if err != nil {
		return nil, err
	}
	described := make([]*table, len(tables))
	for i, t := range tables {
		d, err := readDefinition(t, sets[describeSets*i:])
		if err == nil {
			err = r.disabled.Allow(d.features())
		}
		if err != nil {
			return nil, err
		}
		described[i] = &table{name: t.name, definition: d}
	}
	return described, nil
}

// describer builds a definition from the results of describeOneSQL, and applies the allow-list.
type describer struct {
	definition
	want        object
	refusal     string           // the first feature that is not allowed
	columnNames map[int64]string // delimited, by column ID
	indexAt     map[int64]int    // positions in indexes, by index ID
}

func readDefinition(t object, sets []tds.ResultSet) (definition, error) {
	d := describer{want: t, columnNames: map[int64]string{}, indexAt: map[int64]int{}}
	ok := oneRow(&sets[0], d.readTable) && eachRow(&sets[1], d.readColumn) && eachRow(&sets[2], d.readIdentity) &&
		eachRow(&sets[3], d.readIndex) && eachRow(&sets[4], d.readIndexColumn) && oneRow(&sets[5], d.readNewerFeatures)
	switch {
	case d.refusal != "":
		return definition{}, fail(Unsupported, t.name, d.refusal)
	case !ok || sets[3].Len() == 0 || !d.complete(): // even a heap has a row in sys.indexes
		return definition{}, fail(Unreadable, t.name, "tempdb's catalog does not fully describe the table")
	case d.mixesPadding():
		return definition{}, fail(Unsupported, t.name, "columns with different settings of ANSI_PADDING")
	}
	return d.definition, nil
}

// complete reports whether the results agree with each other.
func (d *describer) complete() bool {
	hasIdentity := slices.ContainsFunc(d.columns, func(c column) bool { return c.isIdentity })
	lacksKeys := slices.ContainsFunc(d.indexes, func(x index) bool { return len(x.keys) == 0 })
	return len(d.columns) > 0 && hasIdentity == (d.identity.seed != "") && !lacksKeys
}

// refuse notes a feature that is not allowed, if the row shows it.
func (d *describer) refuse(f *fields, present bool, feature string) {
	if present && !f.unreadable {
		d.refusal = cmp.Or(d.refusal, feature)
	}
}

func (d *describer) readTable(f *fields) {
	id := f.number()
	f.require(d.want.id == 0 || id == d.want.id)
	d.ansiNullsOff = !f.flag()
	d.refuse(f, f.flag(), "the option LOCK_ESCALATION")
	d.refuse(f, f.flag(), "the option text in row")
	d.refuse(f, f.flag(), "the option large value types out of row")
	d.refuse(f, f.flag(), "a CHECK constraint")
	d.refuse(f, f.flag(), "statistics from CREATE STATISTICS")
	d.refuse(f, f.flag(), "data compression")
}

var (
	collationPattern = regexp.MustCompile(`^\w+$`)
	integerPattern   = regexp.MustCompile(`^-?[0-9]+$`)
)

func (d *describer) readColumn(f *fields) {
	id, c := f.number(), column{name: f.text()}
	typeID := f.number()
	t, allowed := dataTypes[typeID]
	d.refuse(f, !allowed, unsupportedType(typeID))
	c.typ = t.withArguments(f.number(), f.number(), f.number())
	if collation := f.optionalText(); t.characters {
		c.collation = collation
		f.require(collationPattern.MatchString(collation))
		d.refuse(f, strings.HasSuffix(strings.ToUpper(collation), "_UTF8"), "a UTF-8 collation")
	}
	c.notNull = !f.flag()
	c.unpadded = !f.flag() && c.typ.hasPadding()
	c.isIdentity = f.flag()
	d.refuse(f, f.flag(), "a computed column")
	d.refuse(f, f.flag(), "a sparse column")
	d.refuse(f, f.flag(), "a column set")
	d.refuse(f, f.flag(), "a ROWGUIDCOL column")
	d.refuse(f, f.flag(), "a FILESTREAM column")
	d.refuse(f, f.flag(), "a rule")
	hasDefault, generatedName := f.flag(), f.optionalNumber() != 0
	if hasDefault {
		c.defaultSQL = f.optionalText()
		d.refuse(f, c.defaultSQL == "", "a default that this login cannot read")
		d.refuse(f, len(utf16.Encode([]rune(c.defaultSQL))) >= maxDefault, "a very long default")
		d.refuse(f, !generatedName, "a named constraint")
	}
	d.columns = append(d.columns, c)
	d.columnNames[id] = sqlquote.Name(c.name)
}

func (d *describer) readIdentity(f *fields) {
	n := identity{seed: f.text(), increment: f.text(), last: f.optionalText()}
	current := f.optionalText() // only IDENT_CURRENT shows where an unused identity will start
	d.refuse(f, n.last == "" && current != n.seed, "an unused identity that may have been reseeded")
	f.require(integerPattern.MatchString(n.seed) && integerPattern.MatchString(n.increment))
	f.require(n.last == "" || integerPattern.MatchString(n.last))
	d.refuse(f, f.flag(), "an identity that is NOT FOR REPLICATION")
	d.identity = n
}

func (d *describer) readIndex(f *fields) {
	const heap, clustered, nonclustered = 0, 1, 2
	id, x := f.number(), index{name: f.optionalText()}
	kind := f.number()
	d.refuse(f, kind > nonclustered, "a columnstore, XML or spatial index")
	x.clustered, x.unique = kind == clustered, f.flag()
	switch isPrimary, isUnique := f.flag(), f.flag(); {
	case isPrimary:
		x.name, x.constraint = "", primaryKey
	case isUnique:
		x.name, x.constraint = "", uniqueKey
	}
	x.ignoreDups, x.fillFactor = f.flag(), f.number()
	d.refuse(f, f.flag(), "the option PAD_INDEX")
	d.refuse(f, f.flag(), "a disabled index")
	d.refuse(f, f.flag(), "a hypothetical index")
	d.refuse(f, f.flag(), "a filtered index")
	d.refuse(f, !f.flag(), "the option ALLOW_ROW_LOCKS")
	d.refuse(f, !f.flag(), "the option ALLOW_PAGE_LOCKS")
	d.refuse(f, x.constraint != "" && !f.flag(), "a named constraint")
	if kind != heap {
		f.require(x.name != "" || x.constraint != "")
		d.indexAt[id] = len(d.indexes)
		d.indexes = append(d.indexes, x)
	}
}

func (d *describer) readIndexColumn(f *fields) {
	at, known := d.indexAt[f.number()]
	name := d.columnNames[f.number()]
	isKey, descending, included := f.flag(), f.flag(), f.flag()
	d.refuse(f, !isKey && !included, "partitioning")
	f.require(known && name != "")
	if f.unreadable {
		return
	}
	switch x := &d.indexes[at]; {
	case included:
		x.included = append(x.included, name)
	case descending:
		x.keys = append(x.keys, name+" DESC")
	default:
		x.keys = append(x.keys, name+" ASC")
	}
}

func (d *describer) readNewerFeatures(f *fields) {
	d.refuse(f, f.flag(), "a masked, encrypted or generated column")
}
