package storedcode

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/sqlquote"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/tds"
)

// One call of HOST_NAME() makes the writing transactions of its database need a backend with the client's host
// name. The server's text search also matches the word in a comment, so the matching definitions are
// read until one really has a call. A definition beyond these limits is assumed to have one.
const (
	maxCandidates        = 10_000 // applies to modules, column defaults and check constraints separately
	maxCallerPages       = 16
	firstCallerPageBytes = 64 << 10 // bytes; usually the first definition decides
	maxCallerPageBytes   = MaxResponse / 2
)

// A LoginCaller is stored code that calls a function such as HOST_NAME().
type LoginCaller struct {
	Value     statement.LoginValues // a single value
	Module    string                // the module, or the table of a column default; "" if the name is unknown
	Database  string                // the first of the databases, by name
	Databases int                   // how many databases have such a module
}

// Function returns the usual function for the value, such as "HOST_NAME()".
func (c LoginCaller) Function() string { return strings.ToUpper(callPatterns(c.Value)[0]) + ")" }

// LoginCallers names one calling module for each value in each cached database. The result is
// ordered by database.
func (l *Library) LoginCallers() []LoginCaller {
	byDatabase := map[string]map[statement.LoginValues]string{}
	unlock := l.lock()
	for _, c := range l.catalogs {
		if callers := c.searchFindings.callers; len(callers) > 0 {
			byDatabase[c.key.Database] = callers
		}
	}
	unlock()
	groups := map[LoginCaller]LoginCaller{}
	for database, callers := range byDatabase {
		for value, module := range callers {
			key := LoginCaller{Value: value, Module: module}
			g := groups[key]
			groups[key] = LoginCaller{value, module, min(database, cmp.Or(g.Database, database)), g.Databases + 1}
		}
	}
	return slices.SortedFunc(maps.Values(groups), func(a, b LoginCaller) int {
		return cmp.Or(cmp.Compare(a.Database, b.Database), cmp.Compare(a.Value, b.Value))
	})
}

var searchedValues = [...]statement.LoginValues{statement.LoginHostName, statement.LoginAppName, statement.LoginProcessID}

func callPatterns(value statement.LoginValues) []string {
	return slices.DeleteFunc(slices.Clone(statement.LoginValueCalls), func(call string) bool { return statement.LoginValueOf(call) != value })
}

// loginValuesCalledIn returns the values whose functions a definition calls. A call in quotes counts, because it may
// be part of dynamic SQL.
func loginValuesCalledIn(definition string) (called statement.LoginValues) {
	var word []byte
	s := statement.NewScanner(utf16Of(definition))
	for s.Next() {
		switch quoted, _ := s.Quoted(); {
		case s.Is('('):
			called |= statement.LoginValueOf(tds.DecodeUTF16(word))
		case quoted != nil:
			called |= loginValuesMentionedIn(tds.DecodeUTF16(quoted))
		case s.Word() == nil && s.Name() != nil: // double quotes may delimit a string
			called |= loginValuesMentionedIn(tds.DecodeUTF16(s.Name()))
		}
		word = s.Word()
	}
	if !s.Clear() {
		called |= loginValuesMentionedIn(definition)
	}
	return called
}

func loginValuesMentionedIn(text string) (values statement.LoginValues) {
	text = strings.ToLower(text)
	for _, call := range statement.LoginValueCalls {
		if strings.Contains(text, call) {
			values |= statement.LoginValueOf(call)
		}
	}
	return values
}

// addCaller records a module as the caller of each of the values that has no caller yet.
func (f *findings) addCaller(module string, values statement.LoginValues) {
	for _, value := range searchedValues {
		if values&value&^f.loginValues == 0 {
			continue
		}
		if f.callers == nil {
			f.callers = map[statement.LoginValues]string{}
		}
		f.callers[value] = strings.Clone(module)
		f.loginValues |= value
	}
}

// findCallers decides which of the mentioned values are really called.
func (f *findings) findCallers(ask queryFunc, search callerSearch, mentioned statement.LoginValues) error {
	for _, search.value = range searchedValues {
		if mentioned&search.value&^f.loginValues == 0 {
			continue
		}
		module, found, err := search.run(ask)
		if err != nil && transient(err) {
			return err
		}
		if found || err != nil {
			f.addCaller(module, search.value)
		}
	}
	return nil
}

// callerSearch looks for a definition that calls a function for one value.
type callerSearch struct {
	database string
	value    statement.LoginValues
	inOwnRow bool // look for a read of the value's column instead
	forSPID  bool // look for a use of @@SPID instead
}

// condition returns a SQL condition on a definition m that is true for every candidate.
func (s callerSearch) condition() string {
	if s.forSPID {
		return likeAny("m.definition", spidWord)
	}
	if s.inOwnRow {
		return mayReadOwnRow() + " AND " + likeAny("m.definition", ownRowColumns[slices.Index(searchedValues[:], s.value)]...)
	}
	return containsAny("m.definition", expressions(callPatterns(s.value), sqlquote.Unicode)...)
}

func (s callerSearch) matches(definition string) bool {
	if s.forSPID {
		return pinsForSPID(definition)
	}
	if s.inOwnRow {
		return readsOwnRow(definition, s.value)
	}
	return loginValuesCalledIn(definition)&s.value != 0
}

// candidate is a definition that contains the function's name.
type candidate struct {
	id, bytes int
	name      string
}

// run returns false only if it has read every candidate.
func (s callerSearch) run(ask queryFunc) (module string, found bool, err error) {
	rows, err := ask(s.listQuery())
	if err != nil {
		return "", false, err
	}
	left, complete := parseCandidates(rows)
	for pages, budget := 0, firstCallerPageBytes; len(left) > 0; pages++ {
		if pages == maxCallerPages || left[0].bytes > maxCallerPageBytes {
			return left[0].name, true, nil
		}
		page := firstPage(left, budget)
		rows, err := ask(s.textQuery(page[0].id, page[len(page)-1].id))
		if err != nil {
			return "", false, err
		}
		texts := map[string]string{}
		for _, row := range rows {
			id, text, _ := strings.Cut(row, "\x01")
			texts[id] = text
		}
		for _, c := range page {
			if text := texts[string(rowCandidate)+strconv.Itoa(c.id)]; text == "" || s.matches(text) {
				return c.name, true, nil
			}
		}
		left = left[len(page):]
		budget = min(8*budget, maxCallerPageBytes)
	}
	return "", !complete, nil
}

// firstPage returns the leading candidates that fit the budget, and at least one.
func firstPage(all []candidate, budget int) []candidate {
	for i, c := range all {
		budget -= c.bytes
		if budget < 0 {
			return all[:max(i, 1)]
		}
	}
	return all
}

// parseCandidates orders the rows of listQuery by ID. An empty list counts as incomplete, because the
// search has just found the function's name in some definition.
func parseCandidates(rows []string) (all []candidate, complete bool) {
	for _, row := range taggedRows(rows, rowCandidate) {
		idText, rest, _ := strings.Cut(row, " ")
		bytesText, name, _ := strings.Cut(rest, " ")
		id, idErr := strconv.Atoi(idText)
		bytes, bytesErr := strconv.Atoi(bytesText)
		if idErr != nil || bytesErr != nil {
			return nil, false
		}
		all = append(all, candidate{id, bytes, name})
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(a.id, b.id) })
	_, ended := findTaggedRow(rows, rowEnd)
	return all, ended && len(all) > 0 && len(all) < maxCandidates
}

func (s callerSearch) listQuery() Query {
	return Query{Kind: roundtrip.CatalogSearch, Text: s.selects("N' ', DATALENGTH(m.definition), N' ', o.name"+collateBinary, "")}
}

func (s callerSearch) textQuery(firstID, lastID int) Query {
	q := Query{Kind: roundtrip.CatalogSearch}
	id := func(n int) string { return "CAST(" + q.param(strconv.Itoa(n)) + " AS int)" }
	q.Text = s.selects("NCHAR(1), m.definition"+collateBinary, "m.object_id BETWEEN "+id(firstID)+" AND "+id(lastID)+" AND ")
	return q
}

// selects returns SELECTs for the ID and the given columns of each candidate. The alias m is the definition,
// and o the module or the default's table. The join is outer, because a DDL trigger has no row in sys.objects.
func (s callerSearch) selects(columns, condition string) string {
	sys := sqlquote.Name(s.database) + ".sys."
	from := func(view, named string) string {
		return "SELECT TOP " + strconv.Itoa(maxCandidates) + " CONCAT(N'i', m.object_id, " + columns + ") FROM " + sys + view +
			" m LEFT JOIN " + sys + "objects o ON o.object_id = m." + named +
			" WHERE " + condition + s.condition() + unionAll
	}
	return from("sql_modules", "object_id") + from("default_constraints", "parent_object_id") + from("check_constraints", "parent_object_id") + "SELECT N'.'"
}
