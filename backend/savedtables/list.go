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

const sessionSQL = Settings + "SELECT @@TRANCOUNT, CASE WHEN DB_NAME() = N'tempdb' THEN 1 ELSE 0 END\n"

// ownObjectsSQL finds the session's own objects: only their names resolve. It scans those of all sessions.
var ownObjectsSQL = `SELECT TOP (` + strconv.Itoa(maxListed) + `) object_id, name, CASE WHEN type = 'U' THEN 1 ELSE 0 END FROM tempdb.sys.objects WITH (NOLOCK)
WHERE name LIKE N'#%' AND name NOT LIKE N'##%' AND OBJECT_ID(N'tempdb..' + QUOTENAME(name)) = object_id ORDER BY object_id
`

// object is a temporary table on the server.
type object struct {
	name string
	id   int64 // 0 if unknown
}

// listing is a way to find the tables of a session.
type listing struct {
	known []string
	scans bool // otherwise the known names are all that count
}

func listingFor(o Options) listing {
	if o.Listed {
		return listing{known: o.Names}
	}
	known := slices.Concat(o.Kept.Names(), o.Names)
	return listing{known: known[:min(len(known), maxListed)], scans: true}
}

func (l listing) batch() batch {
	lookups := []string{"0"}
	for _, name := range l.known {
		lookups = append(lookups, "OBJECT_ID("+inTempdb(name)+")")
	}
	ids := "SELECT " + strings.Join(lookups, ", ") + "\n"
	if l.scans {
		return batch{sessionSQL + ownObjectsSQL + ids, 3}
	}
	return batch{sessionSQL + ids, 2}
}

// listUnsaved returns the tables that a save must copy.
func (r *run) listUnsaved(o Options) ([]object, error) {
	tables, err := r.listBy(listingFor(o))
	kept := o.Kept.Names()
	return slices.DeleteFunc(tables, func(t object) bool { return slices.Contains(kept, t.name) }), err
}

// list returns the tables of the session, sorted by name. Each of the known names that exists must be among them.
func (r *run) list(known []string) ([]object, error) {
	return r.listBy(listingFor(Options{Names: known}))
}

func (r *run) listBy(l listing) (tables []object, err error) {
	b := l.batch()
	sets, err := r.query(b.sql, b.sets, keepShort)
	if err != nil {
		return nil, err
	}
	if err := checkSession(&sets[0]); err != nil {
		return nil, err
	}
	knownByID := map[int64]string{}
	ok := oneRow(&sets[b.sets-1], func(f *fields) {
		f.number()
		for _, name := range l.known {
			id := f.optionalNumber()
			knownByID[id] = cmp.Or(knownByID[id], name)
		}
	})
	delete(knownByID, 0)
	switch {
	case !ok:
		return nil, fail(Unreadable, "", "the IDs of the tables are unreadable")
	case !l.scans:
		for id, name := range knownByID {
			tables = append(tables, object{name, id})
		}
	case sets[1].Len() >= maxListed:
		return nil, fail(TooManyTables, "", "")
	default:
		tables, err = r.readList(&sets[1], knownByID)
	}
	slices.SortFunc(tables, func(a, b object) int { return cmp.Compare(a.name, b.name) })
	return tables, err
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
