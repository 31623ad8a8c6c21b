package storedcode

import (
	"context"
	"slices"
	"time"
	"unsafe"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

// Most names in a query are plain tables, which need no lookup. The source list has the other names, such as views and
// functions. Reading it is not part of a check, because only transactions need it, and its query scans all columns.
// For the same reason it has its own task: in the read task, it would delay the lookups that requests wait for.

const (
	// sourcesRenewalAge is the age at which using a source list starts the query for a new one.
	sourcesRenewalAge = uncheckedLifetime * 3 / 4

	sourceTypes = "('V', 'SN', 'FN', 'IF', 'TF', 'FS', 'FT', 'AF', 'ET')"

	rowPolicies      = 'P' // the database has security policies
	rowNothingHidden = 'U' // the login sees every object that it may use
)

// sourceList has the names whose use in a query may run code. It is immutable.
type sourceList struct {
	begun    moment
	ended    time.Time
	modules  *statement.Names
	tables   *statement.Names // tables with computed columns or security predicates, and other objects outside the stamp
	policies bool
	refused  bool // the query was rejected, or a DENY hides objects, so no name is known to be plain
}

// has accepts a nil list.
func (l *sourceList) has(name []byte) bool {
	return l != nil && (l.modules.Has(name) || l.tables.Has(name))
}

// sourceLister keeps a catalog's source list up to date. The library's lock guards it.
type sourceLister struct {
	catalog *catalog
	task    task
	list    *sourceList    // may be nil
	changed pendingChanges // objects that have changed since the list's query began; they count as listed
}

// discardSourceList discards the source list, and the result of any query in progress.
func (c *catalog) discardSourceList() {
	if c.sources != nil {
		c.lib.scheduler.cancel(&c.sources.task)
	}
	c.sources = nil
}

// ensureSources creates the sourceLister on first use, because most catalogs never need one.
func (c *catalog) ensureSources() *sourceLister {
	if c.sources == nil {
		c.sources = &sourceLister{catalog: c}
		c.sources.task.job = c.sources.run
	}
	return c.sources
}

// current returns the list, or nil. Like add and size, it accepts a nil receiver.
func (s *sourceLister) current() *sourceList {
	if s == nil {
		return nil
	}
	return s.list
}

// hasPolicies reports whether the source list has found security policies. It takes the library's lock.
func (c *catalog) hasPolicies() bool {
	defer c.lib.lock()()
	list := c.sources.current()
	return list != nil && list.policies
}

// add records a changed object, which then counts as part of the source list.
func (s *sourceLister) add(e objectEvent) {
	switch {
	case s == nil:
	case len(s.changed.events) == maxDiffObjects:
		s.catalog.discardSourceList()
	case s.list != nil || s.task.running():
		s.changed.add(e)
	}
}

func (s *sourceLister) size() int {
	if s == nil {
		return 0
	}
	if s.list == nil {
		return int(unsafe.Sizeof(*s))
	}
	return s.list.modules.Size() + s.list.tables.Size() + s.changed.size()
}

// validAt reports whether the list reflects every change before m, and was younger than maxAge at m.
func (s *sourceLister) validAt(m moment, maxAge time.Duration) bool {
	return s.list != nil && s.catalog.isFresh(s.list.begun, m, maxAge)
}

func (s *sourceLister) run(ctx context.Context, w *worker) error {
	c := s.catalog
	unlock := c.lib.lockOnce()
	defer unlock()
	now := c.lib.now()
	needless := c.sources != s || s.validAt(now, sourcesRenewalAge)
	unlock()
	if needless {
		return nil
	}
	w.awaited = false // counted as background work: requests wait for the list only in a small or full pool
	var list *sourceList
	err := c.withReader(ctx, w, func(r reader, ask queryFunc) (err error) {
		list, err = readSources(ask, c.key.Database, r)
		return err
	})
	if err != nil && !transient(err) && !hasNumber(err, offlineErrors...) {
		list = &sourceList{refused: true, modules: new(statement.Names), tables: new(statement.Names)}
	}
	defer c.lib.lock()()
	if list != nil && c.sources == s {
		list.begun = now
		list.ended = time.Now()
		s.list = list
		s.changed = s.changed.after(now.event)
		c.updateSize()
	}
	return err
}

// readSources queries the source list, without reading any definition. Its queries may run at READ
// COMMITTED, hence their NOLOCK hints.
func readSources(ask queryFunc, database string, r reader) (*sourceList, error) {
	sys := sqlquote.Name(database) + ".sys."
	objects := " FROM " + sys + "objects o WITH (NOLOCK)"
	text := "SELECT DISTINCT CONCAT(CASE WHEN o.type IN " + moduleTypes + " THEN N'q' ELSE N't' END, o.name" + collateBinary + ")" + objects + " WHERE " + runsCodeCondition(sys) +
		unionAll + "SELECT DISTINCT N'P'" + objects + " WHERE o.type = 'SP'" +
		unionAll + nothingHiddenSelect(database) +
		unionAll + endMarkerSelect(database)
	rows, end, err := askForRow(ask, Query{Kind: roundtrip.CatalogReads, Text: text}, rowEnd)
	if err != nil {
		return nil, err
	}
	if end != string(rowPermission) && !r.partial {
		return nil, ErrPermission
	}
	policies := slices.Contains(rows, string(rowPolicies))
	if policies {
		protected, err := protectedTables(ask, database)
		if err != nil {
			return nil, err
		}
		rows = append(rows, protected...)
	}
	return &sourceList{
		modules: statement.NewNames(taggedRows(rows, rowSearchable), nil), tables: statement.NewNames(taggedRows(rows, rowTable), nil),
		policies: policies, refused: r.hasHiddenObjects(rows),
	}, nil
}

// protectedTables returns a rowTable row for each table with a security predicate. It is only for a database that
// has policies, because their view does not exist before SQL Server 2016.
func protectedTables(ask queryFunc, database string) ([]string, error) {
	sys := sqlquote.Name(database) + ".sys."
	text := "SELECT DISTINCT CONCAT(N't', o.name" + collateBinary + ") FROM " + sys + "objects o WITH (NOLOCK)" + predicatesJoin(sys) + unionAll + "SELECT N'.'"
	rows, _, err := askForRow(ask, Query{Kind: roundtrip.CatalogReads, Text: text}, rowEnd)
	return rows, err
}

// runsCodeCondition returns a condition that is true if reading the object o runs code, apart from security predicates.
func runsCodeCondition(sys string) string {
	return "(o.type IN " + sourceTypes + " OR o.object_id IN (SELECT object_id FROM " + sys + "computed_columns WITH (NOLOCK)))"
}

func predicatesJoin(sys string) string {
	return " JOIN " + sys + "security_predicates k ON k.target_object_id = o.object_id"
}

// nothingHiddenCondition returns a condition that is true if no DENY hides an object from the login. A
// server-level DENY hides all objects. Outside the current database, a DENY to any user counts, because
// the login's roles cannot be tested there. id is an expression for the database's ID.
func nothingHiddenCondition(sys, id string) string {
	return "EXISTS (SELECT 1 FROM " + sys + "objects WITH (NOLOCK) WHERE type IN ('U', 'V', 'P', 'SN'))" +
		" AND NOT EXISTS (SELECT 1 FROM " + sys + "database_permissions WITH (NOLOCK) WHERE state = 'D' AND type IN ('VW', 'CL')" +
		" AND (DB_ID() <> " + id + " OR grantee_principal_id IN (0, DATABASE_PRINCIPAL_ID()) OR IS_MEMBER(USER_NAME(grantee_principal_id)) = 1))"
}

func nothingHiddenSelect(database string) string {
	return "SELECT N'U' WHERE " + nothingHiddenCondition(sqlquote.Name(database)+".sys.", "DB_ID("+sqlquote.Unicode(database)+")")
}

// hasHiddenObjects reports whether a DENY may hide objects from r's login. rows must include the result
// of nothingHiddenSelect. The bucket's login is assumed to see every object.
func (r reader) hasHiddenObjects(rows []string) bool {
	return r.bucket == nil && !slices.Contains(rows, string(rowNothingHidden))
}
