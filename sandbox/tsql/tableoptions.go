package tsql

import (
	"slices"
	"strings"
)

// tableOptions are the settings of a table that only the catalog shows.
type tableOptions struct {
	ansiNullsOff   bool     // created with ANSI_NULLS OFF
	lockEscalation int64    // as in sys.tables
	compression    int64    // of the heap or clustered index, as in sys.partitions
	statistics     []string // the names from CREATE STATISTICS
}

// Option values, in the order of their numbers in the catalog.
var (
	lockEscalations = []string{"TABLE", "DISABLE", "AUTO"}
	compressions    = []string{"NONE", "ROW", "PAGE"}
)

// statisticsStmt is CREATE STATISTICS.
type statisticsStmt struct {
	stmtPos
	name  string
	table tableName
}

func (p *parser) createStatistics(at stmtPos) (stmt, error) {
	s := &statisticsStmt{stmtPos: at}
	var err error
	if s.name, s.table, err = p.nameOnTable(); err != nil {
		return nil, err
	}
	if _, err = p.identList(); p.is("WITH") || p.is("WHERE") {
		p.skipStatement()
	}
	return s, err
}

// setTableOptions parses the options of ALTER TABLE ... SET. Only LOCK_ESCALATION is kept.
func (p *parser) setTableOptions(s *alterTableStmt) error {
	p.advance()
	if s.nop = p.peek(1).upper != "LOCK_ESCALATION"; !s.nop {
		s.lockEscalation = new(int64(max(0, slices.Index(lockEscalations, p.peek(3).upper))))
	}
	return p.skipParens()
}

// changeOptions changes a table's definition in a way that does not affect its rows.
func (r *runner) changeOptions(name tableName, change func(t *table)) error {
	t, err := r.target(name)
	if err != nil {
		return err
	}
	n := t.clone()
	change(n)
	return r.s.writeTable(r.ctx, t, func(*store) error {
		r.replace(t, n)
		return nil
	})
}

// alterIndex marks indexes as disabled or enabled in the catalog. They are enforced either way.
func (r *runner) alterIndex(x *alterIndexStmt) error {
	return r.changeOptions(x.table, func(t *table) {
		for i, k := range t.keys {
			if x.name == "" || strings.EqualFold(k.name, x.name) {
				next := *k
				next.disabled = x.disable
				t.keys[i] = &next
			}
		}
	})
}

// tableRows returns the rows of sys.tables.
func tableRows(s *Session) [][]Value {
	options := map[Value]tableOptions{}
	s.eachTable(func(t *table) { options[t.id] = t.tableOptions })
	rows := filterRows(objectRows(s), 3, "U ")
	for i, row := range rows {
		o := options[row[1]]
		rows[i] = append(row, !o.ansiNullsOff, o.lockEscalation)
	}
	return rows
}

// statisticsRows returns the rows of sys.stats, but only those from CREATE STATISTICS.
func statisticsRows(s *Session) (rows [][]Value) {
	s.eachTable(func(t *table) {
		for i, name := range t.statistics {
			rows = append(rows, []Value{t.id, name, int64(len(t.keys) + 2 + i), false, true})
		}
	})
	return rows
}

// compressionOf returns the data_compression of the partition with the given index ID.
func (t *table) compressionOf(index int64) (n int64) {
	if index <= 1 {
		n = t.compression
	}
	for i, k := range t.keys {
		if t.indexID(i) == index {
			n = max(n, k.compression)
		}
	}
	return n
}
