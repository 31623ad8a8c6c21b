package savedtables

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"sluice.internal/sluice.git/tds"
)

// maxListed bounds the list. It leaves room for trial tables beside MaxTables.
const maxListed = 200

// listSets is the number of result sets of listSQL.
const listSets = 3

// ownObjectsSQL finds the session's own objects: only their names resolve.
var ownObjectsSQL = Settings + `SELECT @@TRANCOUNT, CASE WHEN DB_NAME() = N'tempdb' THEN 1 ELSE 0 END
SELECT TOP (` + strconv.Itoa(maxListed) + `) object_id, name, CASE WHEN type = 'U' THEN 1 ELSE 0 END FROM tempdb.sys.objects WITH (NOLOCK)
WHERE name LIKE N'#%' AND name NOT LIKE N'##%' AND OBJECT_ID(N'tempdb..' + QUOTENAME(name)) = object_id ORDER BY object_id
`

// object is a temporary table on the server.
type object struct {
	name string
	id   int64 // 0 if unknown
}

func listSQL(known []string) string {
	lookups := []string{"0"}
	for _, name := range known {
		lookups = append(lookups, "OBJECT_ID("+inTempdb(name)+")")
	}
	return ownObjectsSQL + "SELECT " + strings.Join(lookups, ", ") + "\n"
}

// list returns the tables of the session, sorted by name. Each of the known names that exists must be among them.
func (r *run) list(known []string) ([]object, error) {
	known = known[:min(len(known), maxListed)]
	sets, err := r.query(listSQL(known), listSets, keepShort)
	if err != nil {
		return nil, err
	}
	if err := checkSession(&sets[0]); err != nil {
		return nil, err
	}
	if sets[1].Len() >= maxListed {
		return nil, fail(TooManyTables, "", "")
	}
	knownByID := map[int64]string{}
	ok := oneRow(&sets[2], func(f *fields) {
		f.number()
		for _, name := range known {
			knownByID[f.optionalNumber()] = name
		}
	})
	delete(knownByID, 0)
	if !ok {
		return nil, fail(Unreadable, "", "the IDs of the tables are unreadable")
	}
	return r.readList(&sets[1], knownByID)
}

func checkSession(set *tds.ResultSet) error {
	var inTransaction, usesTempdb bool
	switch ok := oneRow(set, func(f *fields) { inTransaction, usesTempdb = f.flag(), f.flag() }); {
	case !ok:
		return fail(Unreadable, "", "the state of the session is unreadable")
	case inTransaction:
		return fail(Unsupported, "", "an open transaction")
	case usesTempdb:
		return fail(Unsupported, "", "tempdb as the current database")
	}
	return nil
}

func (r *run) readList(set *tds.ResultSet, knownByID map[int64]string) (tables []object, err error) {
	ok := eachRow(set, func(f *fields) {
		id, padded, isTable := f.number(), f.text(), f.flag()
		known := knownByID[id]
		delete(knownByID, id)
		switch name := unpad(padded, known); {
		case !isTable:
			err = fail(Unsupported, name, "a temporary procedure")
		case known == "" && trialNamePattern.MatchString(name): // of an earlier step, or of a run that has failed to drop it
			if !slices.Contains(r.trials, name) {
				r.trials = append(r.trials, name)
			}
		default:
			tables = append(tables, object{name, id})
		}
	})
	switch {
	case !ok:
		return nil, fail(Unreadable, "", "the list of tables is unreadable")
	case err != nil:
		return nil, err
	}
	for _, name := range knownByID {
		return nil, fail(Unreadable, name, "tempdb's catalog does not list the table")
	}
	slices.SortFunc(tables, func(a, b object) int { return cmp.Compare(a.name, b.name) })
	return tables, nil
}

var paddingPattern = regexp.MustCompile(`_*[0-9A-Fa-f]{12}$`)

// unpad returns the name with which a table was created. The catalog pads it with underscores and a number, to 128
// characters. Only known, the name that the client has used, can show how many underscores belong to the name.
// A wrong result is harmless, because describe checks that the name leads to the same table.
func unpad(padded, known string) string {
	const paddedLength = 128
	if len(utf16.Encode([]rune(padded))) != paddedLength {
		return padded
	}
	return paddingPattern.ReplaceAllString(padded, "") + known[len(strings.TrimRight(known, "_")):]
}
