package tsql

import "math/big"

// The DDL statements.
type (
	createTableStmt struct {
		stmtPos
		name        tableName
		cols        []columnDef
		constraints []constraintDef
		indexes     []*createIndexStmt // inline indexes, without their table
		compression int64
	}
	columnDef struct {
		name         string
		t            typ
		alias        int64 // the ID of the column's alias type, if any
		typeSet      bool
		notNull      bool
		nullSet      bool
		identity     bool
		seed, inc    int64
		wideSeed     *big.Int // a seed too large for bigint; seed is then 0
		deflt        expr
		defltName    string
		defltText    string
		constraints  []constraintDef
		computed     expr
		computedText string
		rowversion   bool
		columnTraits
	}
	constraintDef struct {
		indexOptions
		kind       string // PRIMARY KEY, UNIQUE, CHECK, FOREIGN KEY, DEFAULT
		name       string
		cols       []string
		desc       []bool
		clustering string // CLUSTERED, NONCLUSTERED or empty
		check      expr
		text       string
		refTable   tableName
		refCols    []string
		onDelete   string
		onUpdate   string
		forCol     string
		deflt      expr
	}
	alterTableStmt struct {
		stmtPos
		indexOptions // options of REBUILD
		name         tableName
		add          []columnDef
		addCons      []constraintDef
		dropCols     []string
		dropCons     []string
		dropExists   bool
		alter        *columnDef
		unchecked    bool              // WITH NOCHECK: existing rows may violate new constraints
		enforce      *constraintSwitch // CHECK and NOCHECK CONSTRAINT
		nop          bool              // true for most forms of SET and REBUILD

		lockEscalation *int64
	}
	constraintSwitch struct {
		names []string // constraint names; nil means ALL
		on    bool
		check bool // WITH CHECK: validate existing rows too
	}
	dropStmt struct {
		stmtPos
		what   string // TABLE, VIEW, PROCEDURE, TRIGGER, INDEX, DATABASE, SCHEMA
		exists bool
		names  []tableName
		on     []tableName // DROP INDEX: the table of each index
	}
	createIndexStmt struct {
		stmtPos
		indexOptions
		unique bool
		name   string
		table  tableName
		cols   []orderItem
		names  []string
		where  expr

		clustered bool
		included  []string
		whereText string
	}
	// alterIndexStmt is ALTER INDEX with DISABLE or REBUILD.
	alterIndexStmt struct {
		stmtPos
		name    string // empty for ALL
		table   tableName
		disable bool
	}
	createViewStmt struct {
		stmtPos
		name         tableName
		cols         []string
		sel          *selectStmt
		text         string
		alter, orNew bool
		hidden       bool // WITH ENCRYPTION
	}
	createProcStmt struct {
		stmtPos
		name         tableName
		params       []procParam
		body         []stmt
		text         string
		alter, orNew bool
		hidden       bool // WITH ENCRYPTION
	}
	createTriggerStmt struct {
		stmtPos
		name, on     tableName
		scope        int64 // onDatabase or onServer; 0 for a table
		instead      bool
		verbs        []string // INSERT, UPDATE, DELETE
		body         []stmt
		text         string
		alter, orNew bool
		hidden       bool
	}
	createDatabaseStmt struct {
		stmtPos
		name string
	}
	createSchemaStmt struct {
		stmtPos
		name string
	}
	procParam struct {
		name   string
		t      typ
		table  *tableName // the name of a table type; if set, t is unused
		deflt  expr
		output bool
	}
)
