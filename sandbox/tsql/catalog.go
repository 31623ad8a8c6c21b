package tsql

import (
	"math/big"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// catalog holds all databases and their objects. Objects are immutable: a change puts a new one in
// place of the old.
type catalog struct {
	mu     sync.RWMutex
	dbs    map[string]*database // by lower-case name
	order  []*database
	nextID int64
	logins []*account
}

type database struct {
	name       string
	id         int
	created    time.Time
	state      atomic.Int64 // stateOnline and so on
	singleUser atomic.Bool  // SINGLE_USER
	aliases    atomic.Bool  // the database has, or had, alias types (CREATE TYPE ... FROM)
	accounts   []*account
	properties []property
	schemas    map[string]int
	objects    map[string]any // *table, *view, *proc or *trigger, by objectKey

	// viewDefinition records the VIEW DEFINITION permission by lower-case login name: true
	// after GRANT, false after DENY or REVOKE.
	viewDefinition map[string]bool
}

// table is a base table, a temporary table or a table variable.
type table struct {
	id       int64
	db       *database
	schema   string
	name     string
	store    string // the table's name in SQLite
	session  bool   // lives in the session's temp database
	readOnly bool   // a table-valued parameter
	dates
	tableOptions
	cols     []*column
	keys     []*index
	checks   []*check
	foreign  []*foreignKey
	identity *identity
	nextCol  int
}

type column struct {
	name         string
	sql          string // the column's name in SQLite
	t            typ
	nullable     bool
	identity     bool
	deflt        expr
	defltName    string
	defltText    string
	computed     expr
	compText     string
	isRowVersion bool  // the column is a rowversion
	alias        int64 // the ID of the column's alias type, if any

	id               int // see table.columnID
	defltSystemNamed bool
	unpadded         bool // created with ANSI_PADDING OFF
	columnTraits
}

// columnTraits are the parts of a column's definition that only the catalog shows.
type columnTraits struct {
	variant                                               bool // declared as sql_variant
	sparse, rowGUID, masked, notForReplication, persisted bool
}

// index is a primary key, a unique constraint or an index.
type index struct {
	name       string
	sql        string
	cols       []int
	desc       []bool
	unique     bool
	primary    bool
	constraint bool

	filter           string // the WHERE condition of a unique index, for SQLite
	ignoreDuplicates bool   // IGNORE_DUP_KEY

	// These show in the catalog, but do not change how rows are stored.
	systemNamed bool
	clustered   bool
	disabled    bool
	included    []int
	filterText  string
	indexStorage
}

type check struct {
	name, text, col string
	e               expr
	systemNamed     bool
	enforcement
}

// enforcement is the constraint state that ALTER TABLE ... CHECK and NOCHECK set.
type enforcement struct {
	disabled  bool
	untrusted bool // existing rows may not have been checked
}

type foreignKey struct {
	name               string
	cols, refCols      []int
	ref                int64 // id of the table referred to
	refName            string
	onDelete, onUpdate string
	enforcement
}

// identity generates identity values; a rollback does not make them available again.
type identity struct {
	mu        sync.Mutex
	seed, inc int64
	last      int64
	used      bool
	// base holds a seed that is too large for bigint, and is added to each generated value. It is
	// nil for other seeds. Only table variables support such a large seed.
	base *big.Int
}

// nextAs returns the next value converted to the column's type.
func (i *identity) nextAs(t typ) (Value, error) {
	if i.base == nil {
		return convert(i.next(), tBigInt, t, convOpts{})
	}
	return convert(newDecimal(new(big.Int).Add(i.base, big.NewInt(i.next())), 0), decimalType(38, 0), t, convOpts{})
}

func (i *identity) next() int64 {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.used {
		i.used, i.last = true, i.seed
	} else {
		i.last += i.inc
	}
	return i.last
}

// recordExplicit records an explicitly inserted identity value.
func (i *identity) recordExplicit(n int64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.used || (i.inc > 0) == (n > i.last) {
		i.used, i.last = true, n
	}
}

// reset returns to the seed, for TRUNCATE TABLE. Its rollback does restore the counter.
func (i *identity) reset() (undo func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	used, last := i.used, i.last
	i.used = false
	return func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		i.used, i.last = used, last
	}
}

func (i *identity) current() (int64, bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.last, i.used
}

type view struct {
	id       int64
	db       *database
	schema   string
	name     string
	colNames []string
	sel      *selectStmt
	text     string
	module
}

// dates are the create_date and modify_date of an object.
type dates struct{ created, modified time.Time }

func newDates() dates { return dates{created: time.Now().UTC()} }

// touch sets modify_date. It equals create_date until the first change.
func (d *dates) touch() {
	if d.modified.IsZero() {
		d.modified = d.created
	} else {
		d.modified = time.Now().UTC()
	}
}

type proc struct {
	id     int64
	db     *database
	schema string
	name   string
	params []procParam
	body   []stmt
	text   string
	module
}

func objectKey(schema, name string) string {
	if schema == "" {
		schema = "dbo"
	}
	return strings.ToLower(schema) + "." + strings.ToLower(name)
}

func newCatalog(names []string, now time.Time) *catalog {
	c := &catalog{dbs: map[string]*database{}, nextID: 1000}
	for _, n := range append([]string{"master", "tempdb", "model", "msdb"}, names...) {
		c.addDB(n, now, stateOnline)
	}
	return c
}

// addDB creates a database unless it exists.
func (c *catalog) addDB(name string, now time.Time, state int64) (*database, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := strings.ToLower(name)
	if d := c.dbs[key]; d != nil {
		return d, false
	}
	id := 1
	if n := len(c.order); n > 0 {
		id = c.order[n-1].id + 1
	}
	d := &database{
		name: name, id: id, created: now, viewDefinition: map[string]bool{}, objects: map[string]any{},
		schemas: map[string]int{"dbo": 1, "guest": 2, "information_schema": 3, "sys": 4},
	}
	d.state.Store(state)
	c.dbs[key] = d
	c.order = append(c.order, d)
	return d, true
}

func (c *catalog) dropDB(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.dbs[strings.ToLower(name)]
	delete(c.dbs, strings.ToLower(name))
	for i, x := range c.order {
		if x == d {
			c.order = append(c.order[:i:i], c.order[i+1:]...)
			break
		}
	}
}

func (c *catalog) db(name string) *database {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.dbs[strings.ToLower(name)]
}

func (c *catalog) databases() []*database {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return append([]*database(nil), c.order...)
}

func (c *catalog) newID() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextID++
	return c.nextID
}

func (c *catalog) get(d *database, schema, name string) any {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return d.objects[objectKey(schema, name)]
}

// put stores an object, or removes it if o is nil, and returns an undo function. It
// sets the object's modify_date, so o must not be shared yet.
func (c *catalog) put(d *database, schema, name string, o any) (undo func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := objectKey(schema, name)
	old := d.objects[key]
	set := func(o any) {
		if o == nil {
			delete(d.objects, key)
		} else {
			d.objects[key] = o
		}
	}
	if dated, ok := o.(interface{ touch() }); ok {
		dated.touch()
	}
	set(o)
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		set(old)
	}
}

// each calls f for all objects of a database.
func (c *catalog) each(d *database, f func(o any)) {
	c.mu.RLock()
	list := make([]any, 0, len(d.objects))
	for _, o := range d.objects {
		list = append(list, o)
	}
	c.mu.RUnlock()
	for _, o := range list {
		f(o)
	}
}

func (t *table) col(name string) (int, *column) {
	for i, c := range t.cols {
		if strings.EqualFold(c.name, name) {
			return i, c
		}
	}
	return -1, nil
}

// scols returns the table's columns in the form that a query source uses.
func (t *table) scols() []sourceColumn {
	cols := make([]sourceColumn, len(t.cols))
	for i, c := range t.cols {
		cols[i] = sourceColumn{name: c.name, t: c.t, nullable: c.nullable, identity: c.identity, isRowVersion: c.isRowVersion, sql: c.sql, index: i}
	}
	return cols
}

// fullName is db.schema.name, as shown in messages.
func (t *table) fullName() string {
	if t.session {
		return "tempdb.dbo." + t.name
	}
	return t.db.name + "." + t.schema + "." + t.name
}

func (t *table) shortName() string { return t.schema + "." + t.name }

// clone copies t so that the copy can be changed.
func (t *table) clone() *table {
	n := *t
	n.cols = append([]*column(nil), t.cols...)
	n.keys = append([]*index(nil), t.keys...)
	n.checks = append([]*check(nil), t.checks...)
	n.foreign = append([]*foreignKey(nil), t.foreign...)
	return &n
}

// identityCol is the index of the identity column, or -1.
func (t *table) identityCol() int {
	for i, c := range t.cols {
		if c.identity {
			return i
		}
	}
	return -1
}

func storeName(id int64, session bool) string {
	if session {
		return "temp.t" + strconv.FormatInt(id, 10)
	}
	return "main.t" + strconv.FormatInt(id, 10)
}

// tempTable is a session's #table, with the nesting level at which it was created.
type tempTable struct {
	t     *table
	level int
}

// lookup finds a table or view by name; both are nil if there is none.
func (s *Session) lookup(f *frame, n tableName) (*table, *view, error) {
	if strings.HasPrefix(n.name, "@") {
		for x := f; x != nil; x = x.outer {
			if t := x.tables[n.name]; t != nil {
				return t, nil, nil
			}
		}
		return nil, nil, abortf(1087, `Must declare the table variable "%s".`, n.name).class(15).state(2)
	}
	if n.schema == "" && n.db == "" && f != nil && f.trigger != nil {
		if t := f.tables[strings.ToLower(n.name)]; t != nil { // a trigger's inserted or deleted table
			return t, nil, nil
		}
	}
	if strings.HasPrefix(n.name, "##") {
		t, _ := s.eng.cat.get(s.eng.tempdb, "dbo", n.name).(*table)
		return t, nil, nil
	}
	if strings.HasPrefix(n.name, "#") {
		for i := len(s.temps) - 1; i >= 0; i-- {
			if s.temps[i].t.answersTo(n.name) {
				return s.temps[i].t, nil, nil
			}
		}
		return nil, nil, nil
	}
	if err := s.checkReference(n); err != nil {
		return nil, nil, err
	}
	d := s.database(n.db)
	if d == nil {
		return nil, nil, nil
	}
	switch o := s.eng.cat.get(d, n.schema, n.name).(type) {
	case *table:
		return o, nil, nil
	case *view:
		return nil, o, nil
	case *synonym:
		if n != o.base { // a synonym for itself resolves to nothing
			return s.lookup(f, o.base)
		}
	}
	return nil, nil, nil
}

// database returns the named database, or the current one if name is empty.
func (s *Session) database(name string) *database {
	if name == "" {
		return s.db
	}
	return s.eng.cat.db(name)
}
