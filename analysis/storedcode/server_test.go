package storedcode

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/testing/testwait"
	"sluice.internal/sluice.git/tds"
)

// object is a row of a fake catalog.
type object struct {
	kind, schema, name string
	text               string // the definition; "" if it is hidden
	on                 string // the table of a trigger, or the one that a foreign key references
}

func proc(name, body string) object {
	schema, name, ok := strings.Cut(name, ".")
	if !ok {
		schema, name = "dbo", schema
	}
	return object{kind: "P", schema: schema, name: name, text: "CREATE PROCEDURE p AS " + body}
}

func trigger(table, body string) object {
	o := proc(table, "")
	return object{kind: "TR", schema: o.schema, on: o.name, text: "CREATE TRIGGER g ON t AFTER INSERT AS " + body}
}

const opensKey = "OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c"

// server answers the catalog queries. The SQL itself is tested in query_test.go.
type server struct {
	mu          sync.Mutex
	databases   map[string]map[string][]object // by database, then by lower-case lookup name
	stamps      map[string]int
	tables      int // the number of changes of objects that have no code
	faults      faults
	digests     bool            // the server computes digests, so equal code is shared
	queryCounts map[string]int  // query counts, keyed by kind and also by kind and database
	texts       map[string]bool // the texts that the server has compiled
	contained   []string        // databases with users of their own
	logins      []string        // login attempts, as user/database
	noIdle      []string        // the logins that have no idle connection
	open        int
	peak        int // peak number of open connections
}

// faults configures how a server misbehaves. The functions may be nil, and run under its lock.
type faults struct {
	queryDuration func(query) time.Duration
	fails         func(query) error
	rows          func(query) []string // replaces a query's rows; nil: the real rows
	isOffline     func(database string) bool
	reject        func(a *account, database string) error
}

// query is a query as the server sees it.
type query struct{ kind, database, sql string }

func newServer(objects ...object) *server {
	s := &server{databases: map[string]map[string][]object{"master": {}}, stamps: map[string]int{}, queryCounts: map[string]int{}, texts: map[string]bool{}}
	s.create("db", objects...)
	return s
}

// create adds objects to a database, and replaces procedures of the same name.
func (s *server) create(database string, objects ...object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.databases[database] == nil {
		s.databases[database] = map[string][]object{}
	}
	for _, o := range objects {
		key := strings.ToLower(cmp.Or(o.on, o.name))
		old := slices.DeleteFunc(s.databases[database][key], func(p object) bool { return p.kind == "P" && o.kind == "P" && p.schema == o.schema })
		s.databases[database][key] = append(old, o)
	}
	s.stamps[database]++
}

// tenants creates n databases with the same objects, and returns their names.
func (s *server) tenants(prefix string, n int, objects ...object) (names []string) {
	for i := range n {
		names = append(names, prefix+strconv.Itoa(i))
		s.create(names[i], objects...)
	}
	return names
}

// locked calls f under the server's lock.
func (s *server) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *server) set(f faults) { s.locked(func() { s.faults = f }) }

// count returns the number of queries of a kind, in one database if that is given. "" is all kinds.
func (s *server) count(kindAndDatabase ...string) (n int) {
	s.locked(func() { n = s.queryCounts[strings.Join(kindAndDatabase, " ")] })
	return n
}

func (s *server) attempts() (logins string) {
	s.locked(func() { logins = strings.Join(s.logins, " ") })
	return logins
}

func always(d time.Duration) func(query) time.Duration { return func(query) time.Duration { return d } }

func serverError(number int32) error { return &tds.ServerError{Number: number, Class: 16} }

// account is a Login of a server. The server's lock guards its permissions.
type account struct {
	server           *server
	name, schema     string
	home             string   // the database that it logs in to; unused for the bucket's login
	noViewDefinition []string // databases in which it lacks VIEW DEFINITION
	noAccess         []string // databases that it cannot open
	listed           string   // a table whose triggers it sees even without VIEW DEFINITION
	denied           string   // an object that a DENY hides from it
	isolated         bool     // a connection reaches only its own database, as on Azure SQL Database
}

func (s *server) owner(name string) *account { return &account{server: s, name: name, schema: "dbo"} }

func (s *server) executeOnly(name string) *account {
	a := s.owner(name)
	a.noViewDefinition = []string{"db", "other", "master"}
	return a
}

func (a *account) listedRows() []string {
	if a.listed == "" {
		return nil
	}
	return []string{"t" + a.listed}
}

func (a *account) User() string { return a.name }

func (a *account) Connect(ctx context.Context, database string) (Conn, error) {
	testwait.Pause(ctx, time.Microsecond) // so that logins overlap
	s := a.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if IdleOnly(ctx) {
		if slices.Contains(s.noIdle, a.name) {
			return nil, WaitError{context.Canceled}
		}
		s.open++
		return &connection{account: a, database: database}, nil
	}
	s.logins = append(s.logins, a.name+"/"+database)
	if s.faults.reject != nil {
		if err := s.faults.reject(a, database); err != nil {
			return nil, err
		}
	}
	if in := cmp.Or(database, a.home); in != "" && a.cannotOpen(in) != nil && !slices.Contains(s.contained, in) {
		return nil, ErrDatabase
	}
	s.open++
	s.peak = max(s.peak, s.open)
	return &connection{account: a, database: database}, nil
}

func (a *account) cannotOpen(database string) error {
	switch s := a.server; {
	case s.databases[database] == nil:
		return serverError(208)
	case s.faults.isOffline != nil && s.faults.isOffline(database):
		return serverError(942)
	case slices.Contains(a.noAccess, database):
		return serverError(916)
	}
	return nil
}

type connection struct {
	*account
	database string
	broken   bool
}

func (c *connection) Serves(l Login, database string) bool {
	return !c.broken && l == Login(c.account) && database == c.database
}

func (c *connection) Release() { c.server.locked(func() { c.server.open-- }) }

var (
	databaseOf = regexp.MustCompile(`\[(.*?)\]`)
	saltOf     = regexp.MustCompile(`N'(\w+)', line`)
	condition  = regexp.MustCompile(`^(?:1 = 1|\w\.name = N'((?:[^']|'')*)')(?: AND \w\.name (?:= N'([^']*)'|IN \(N'(dbo)', N'([^']*)'\)))?`)
)

// parseQuery returns a query with its parameters replaced by their values.
func parseQuery(from Query) query {
	q := query{kind: "definitions", sql: from.Text}
	for i, value := range slices.Backward(from.Params) {
		q.sql = strings.ReplaceAll(q.sql, "@p"+strconv.Itoa(i), sqlquote.Unicode(value))
	}
	if strings.Contains(q.sql, "containment") {
		return query{"containment", from.Params[0], q.sql}
	}
	q.database = databaseOf.FindStringSubmatch(q.sql)[1]
	for _, k := range [][2]string{
		{"HAS_DBACCESS", "diagnosis"},
		{"COUNT(*)", "stamp"},
		{"CHECKSUM(", "poll"},
		{"SCHEMA_NAME()", "schema"},
		{"CHARINDEX", "search"},
		{") manifest", "digest"},
		{"AS line", "manifest"},
		{"database_permissions", "complete"},
	} {
		if strings.Contains(q.sql, k[0]) {
			q.kind = k[1]
			break
		}
	}
	return q
}

// Query responds with the server's state at the start of the query, so a slow
// response may be out of date.
func (c *connection) Query(ctx context.Context, sent Query) (rows []string, err error) {
	s, q := c.server, parseQuery(sent)
	var takes time.Duration
	s.locked(func() {
		s.texts[sent.Text] = true
		for _, key := range []string{"", q.kind, q.kind + " " + q.database} {
			s.queryCounts[key]++
		}
		if s.faults.queryDuration != nil {
			takes = s.faults.queryDuration(q)
		}
		rows, err = c.answer(q)
	})
	if takes > 0 {
		testwait.Pause(ctx, takes)
	}
	if ctx.Err() != nil {
		rows, err = nil, ctx.Err()
	}
	c.broken = err != nil && !isQueryRefused(err)
	return rows, err
}

func (c *connection) answer(q query) ([]string, error) {
	s := c.server
	if s.faults.fails != nil {
		if err := s.faults.fails(q); err != nil {
			return nil, err
		}
	}
	if s.faults.rows != nil {
		if rows := s.faults.rows(q); rows != nil {
			return rows, nil
		}
	}
	objects, shut := maps.Clone(s.databases[q.database]), c.cannotOpen(q.database)
	if q.database == c.database && slices.Contains(s.contained, q.database) {
		shut = nil
	}
	sees := !slices.Contains(c.noViewDefinition, q.database)
	delete(objects, c.denied)
	complete := map[bool]string{true: "l1", false: "l0"}[sees && c.denied == ""]
	visibility := []string{map[bool]string{false: "n"}[sees]}
	if strings.Contains(q.sql, "database_permissions") {
		visibility = append(visibility, complete)
	}
	switch {
	case q.kind == "containment":
		return []string{map[bool]string{true: "u1", false: "u0"}[slices.Contains(s.contained, q.database)]}, nil
	case q.kind == "diagnosis" && objects == nil:
		return []string{"s0  ", "d"}, nil
	case q.kind == "diagnosis":
		return []string{"s0  ", map[bool]string{true: "d1", false: "d0"}[shut == nil]}, nil
	case c.isolated && q.database != cmp.Or(c.database, c.home):
		return nil, serverError(errorOtherDatabase)
	case shut != nil:
		return nil, shut
	case q.kind == "poll":
		return []string{fmt.Sprintf("r%d %d", s.stamps[q.database], s.tables), map[bool]string{true: ".v", false: "."}[sees]}, nil
	case q.kind == "schema":
		return []string{"h" + c.schema}, nil
	case q.kind == "complete":
		return []string{complete}, nil
	case q.kind == "manifest":
		return manifestRows(objects, sees), nil
	case q.kind == "digest" && s.digests:
		m, err := readManifest(func(Query) ([]string, error) { return manifestRows(objects, sees), nil }, "", saltOf.FindStringSubmatch(q.sql)[1])
		return append(visibility, "z"+m.digest), err
	case q.kind == "digest":
		return visibility, nil
	case q.kind == "search":
		return append(visibility, searchRows(objects, q.sql, sees)...), nil
	case q.kind == "stamp":
		return append(stampRows(objects, s.stamps[q.database], sees, strings.Contains(q.sql, "DISTINCT")), c.listedRows()...), nil
	case strings.Contains(q.sql, "all_objects"):
		objects, sees = s.databases["master"], true
	}
	var rows []string
	for part := range strings.SplitSeq(q.sql, unionAll) {
		if triggers := strings.Contains(part, "('TR', 'TA')"); triggers || strings.Contains(part, "('P', ") {
			rows = append(rows, definitionRows(objects, part, triggers, sees)...)
		}
	}
	return append(rows, map[bool]string{true: ".v", false: "."}[!slices.Contains(c.noViewDefinition, q.database)]), nil
}

// searchRows returns the views that read the application name, if the query asks for those.
func searchRows(objects map[string][]object, sql string, sees bool) []string {
	rows := []string{"."}
	for name, list := range objects {
		for _, o := range list {
			if sees && o.kind == "V" && strings.Contains(o.text, "APP_NAME(") && strings.Contains(sql, "app_name(") {
				rows = append(rows, "b"+name+"\x01"+o.text, "w app_name(")
			}
		}
	}
	return rows
}

func stampRows(objects map[string][]object, stamp int, sees, names bool) []string {
	rows := []string{fmt.Sprintf("s%d %d 2026-01-01", len(objects), stamp)}
	if sees {
		rows = append(rows, "v", "a")
	}
	if !names {
		return rows
	}
	schemas := map[string]bool{}
	for name, list := range objects {
		for _, o := range list {
			if schemas[o.schema] = true; sees && (o.kind == "TR" || o.kind == "V" || o.kind == "SN") {
				rows = append(rows, "t"+name)
			} else if sees && o.kind == "FK" {
				rows = append(rows, "f"+name)
			}
		}
	}
	if len(schemas) > 1 {
		rows = append(rows, "m")
	}
	return rows
}

// definitionRows returns the rows of the selects for one kind of lookup, given the SQL of the
// first select.
func definitionRows(objects map[string][]object, sql string, triggers, sees bool) (rows []string) {
	indexes := strings.Split(sql, "CONCAT(NCHAR(2), ")[1:]
	for i, text := range strings.Split(sql[strings.LastIndex(sql, " AND (")+len(" AND ("):], " OR ") {
		m := condition.FindStringSubmatch(text)
		found := objects[strings.ToLower(strings.ReplaceAll(m[1], "''", "'"))]
		if strings.HasPrefix(text, "1 = 1") {
			found = slices.Concat(slices.Collect(maps.Values(objects))...)
		}
		for _, o := range found {
			inSchema := m[2]+m[3] == "" || slices.ContainsFunc(m[2:], func(s string) bool { return strings.EqualFold(s, o.schema) })
			if forWrites := o.on != "" || o.kind == "V"; !inSchema || forWrites != triggers && o.kind != "SN" {
				continue
			}
			index, shown := "", "1"
			if len(indexes) > 0 {
				index, _, _ = strings.Cut("\x02"+indexes[i], ")")
			}
			if o.text == "" || !sees {
				o.text, shown = "", "0"
			}
			rows = append(rows, fmt.Sprintf("%-2s%s%s%s\x01%s", o.kind, shown, o.schema, index, o.text))
		}
	}
	return rows
}

func manifestRows(objects map[string][]object, sees bool) []string {
	rows := []string{"k"}
	for name, list := range objects {
		for _, o := range list {
			hash := ""
			if sees && o.text != "" {
				hash = fmt.Sprintf("%X", sha256.Sum256(utf16Of(o.text)))
			}
			rows = append(rows, "o"+strings.Join([]string{o.kind, o.schema, name, o.schema, hash}, "\x01"))
		}
	}
	return rows
}
