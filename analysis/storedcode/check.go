package storedcode

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"sluice.internal/sluice.git/analysis/statement"
)

// status says whether the catalog of a database can be read.
type status uint8

const (
	readable     status = iota
	nonexistent         // there is no such database
	offline             // no login can open the database, for example during a restore
	inaccessible        // this login cannot open the database
	noCatalog           // the server does not support the catalog queries
)

// database is the result of checking one database. It is immutable.
type database struct {
	status             status
	missingSince       time.Time // when the database was first found not to exist
	stamp              string
	canViewDefinitions bool // the login has VIEW DEFINITION on the database
	seesAllTables      bool // the login sees every table
	hasPolicies        bool // the database has security policies
	singleUser         bool // the database is offline to all but one session
	severalSchemas     bool // more than one schema contains code
	staleDates         bool // ALTER does not update an object's date, as on Babelfish
	hasDDLTriggers     bool // any are enabled, including those that ddlTriggers omits
	ddlTriggers        ddlTriggers
	logonTriggers      string           // a fingerprint of the server's logon triggers
	signatures         string           // a fingerprint of the signed modules
	signed             *statement.Names // the signed modules; nil if there are none
	unlistedCascades   bool             // names omits tables with cascading foreign keys, because no write runs code
	moduleCount        int              // the number of objects in the stamp
	defaults           *defaultsStamp
	listing            *objectListing // set only until source.diff has used it
	names              *statement.Names
	namesHash          uint64           // hash of the object names
	searchable         *statement.Names // the objects that a search could find; nil if there are none
	rejection          error            // with noCatalog: the server's error, unless it lacks the catalog views

	// These fields are set only for a database other than the catalog's own (othersearch.go).
	uses            map[string]statement.BackendUse
	unsearchedSince uint64 // Cache.lastVersion after the check that made a search due; 0 if uses is up to date
}

// gone reports whether none of the database's code can run. d may be nil.
func (d *database) gone() bool { return d != nil && (d.status == nonexistent || d.status == offline) }

// renameGracePeriod is how long a missing database is expected to reappear, as when two databases swap
// names. Some code names an optional database that never exists, and must not cause extra checks forever.
const renameGracePeriod = time.Minute

// mayReturn reports whether an offline or missing database may become available
// at any moment.
func (d *database) mayReturn() bool {
	return d.status == offline || d.status == nonexistent && time.Since(d.missingSince) < renameGracePeriod
}

// hasReliableStamp reports whether an unchanged stamp (fingerprint of the code) proves that no code
// has changed. It does not if the server keeps no dates, or if an object could change again
// within the resolution of its date.
func (d *database) hasReliableStamp() bool {
	return !d.undated() && !strings.HasSuffix(d.stamp, recentMark)
}

func (d *database) undated() bool {
	return strings.HasSuffix(d.stamp, " ") && !strings.HasPrefix(d.stamp, "0 ")
}

// same reports whether no code has changed between two checks. o may be nil.
func (d *database) same(o *database) bool { return d.sameModules(o) && d.defaults.same(o.defaults) }

// sameModules is like same, but ignores column defaults.
func (d *database) sameModules(o *database) bool {
	if !d.sameContext(o) {
		return false
	}
	sameCode := o.hasReliableStamp() && d.stamp == o.stamp && d.logonTriggers == o.logonTriggers
	return sameCode && d.singleUser == o.singleUser
}

// sameContext reports whether two checks agree on what every summary depends on, apart from its definitions. o may be nil.
func (d *database) sameContext(o *database) bool {
	if o == nil {
		return false
	}
	sameAccess := d.status == o.status && d.canViewDefinitions == o.canViewDefinitions && d.seesAllTables == o.seesAllTables
	sameDDLTriggers := d.hasDDLTriggers == o.hasDDLTriggers && d.ddlTriggers == o.ddlTriggers
	return sameAccess && sameDDLTriggers && d.signatures == o.signatures
}

// outdatedCopy returns a copy of d that the next check treats as changed.
func (d *database) outdatedCopy() *database {
	o := *d
	o.stamp += recentMark
	return &o
}

// withUses returns d with names that include d.uses, for the analyzer.
func (d *database) withUses() *database {
	if len(d.uses) == 0 && d.unsearchedSince == 0 {
		return d
	}
	with := *d
	with.names = d.markUnsearched(d.names.WithBackendUses(d.uses), d.uses, d.unsearchedSince != 0)
	return &with
}

// errUnavailable means that a database cannot be opened. That may be temporary.
var errUnavailable = fmt.Errorf("%w: the database is unavailable to the login", ErrNoResult)

type checkOptions struct {
	likelyChanged bool // read the stamp and the names in one query
	indexed       bool // read an objectListing with the names
	routine       bool // a locked column default gives errDefaultsLocked, instead of a fallback query
}

// checkDatabase queries the state of a database, and compares it with old, the result of the previous check
// or nil. If nothing has changed, it returns the pointer old itself.
//
// It normally reads only the stamp (a fingerprint of the code), and reads the object names in a
// second query if the stamp differs. With likelyChanged, it reads both at once.
func checkDatabase(ask queryFunc, name string, old *database, o checkOptions) (*database, error) {
	d, err := readState(ask, name, old, o)
	if errors.Is(err, errDefaultsLocked) {
		return nil, err
	}
	if isQueryRefused(err) && hasNumber(err, offlineErrors...) {
		d, err = &database{status: offline, singleUser: hasNumber(err, errorSingleUser), names: statement.NewNames(nil, nil).WithAnyTable()}, nil
	} else if err != nil && !transient(err) {
		d, err = diagnose(ask, name, old, err)
	}
	if err == nil && d.same(old) {
		old.defaults.advance(d.defaults)
		return old, nil
	}
	return d, err
}

// readState reads a database's stamp. It also reads the object names if the code may differ from old.
func readState(ask queryFunc, name string, old *database, o checkOptions) (*database, error) {
	if old != nil && !o.likelyChanged && old.status == readable && old.hasReliableStamp() {
		d, err := readStamp(ask, name, noTables)
		if err == nil {
			err = d.readActiveDefaults(ask, name, old)
		}
		if errors.Is(err, errDefaultsLocked) && !o.routine {
			return readStamp(ask, name, supersetTables)
		}
		if err != nil || d.same(old) {
			return d, err
		}
	}
	if o.indexed {
		return readStamp(ask, name, indexedTables)
	}
	return readStamp(ask, name, exactTables)
}

func readStamp(ask queryFunc, name string, list listing) (*database, error) {
	rows, stamp, err := askForRow(ask, stampQuery(name, list), rowStamp)
	if (list == exactTables || list == indexedTables) && hasNumber(err, errorLockTimeout) {
		rows, stamp, err = askForRow(ask, stampQuery(name, supersetTables), rowStamp)
	}
	if err != nil {
		return nil, err
	}
	cascades, _ := findTaggedRow(rows, rowCascadeStamp)
	d := &database{stamp: stamp, defaults: parseDefaultsStamp(rows)}
	count, _, _ := strings.Cut(stamp, " ")
	d.moduleCount, _ = strconv.Atoi(count)
	if cascades != "" {
		d.stamp = cascades + "/" + stamp
	}
	_, d.staleDates = findTaggedRow(rows, rowStaleDates)
	if d.staleDates {
		_, texts, err := askForRow(ask, textStampQuery(name), rowTextStamp)
		if err != nil {
			return nil, err
		}
		if texts != "" {
			d.stamp = texts + "/" + d.stamp
		}
	}
	_, d.canViewDefinitions = findTaggedRow(rows, rowPermission)
	_, d.seesAllTables = findTaggedRow(rows, rowAllTables)
	_, d.severalSchemas = findTaggedRow(rows, rowSchemas)
	_, d.hasPolicies = findTaggedRow(rows, rowPolicies)
	_, triggers := findTaggedRow(rows, rowTable)
	queried := taggedRows(rows, rowSearchable)
	if d.hasPolicies {
		protected, err := protectedTables(ask, name)
		if err != nil {
			return nil, err
		}
		queried = append(queried, taggedRows(protected, rowTable)...)
	}
	if queried != nil {
		d.searchable = statement.NewNames(queried, nil)
	}
	_, d.hasDDLTriggers = findTaggedRow(rows, rowDDLTriggers)
	d.unlistedCascades = cascades != "" && !triggers
	if !d.staleDates && !d.undated() {
		d.listing = parseListing(rows)
	}
	var tables []string
	d.namesHash = hashOf(d.seesAllTables)
	for _, r := range rows {
		if r != "" && (r[0] == rowTable || r[0] == rowCascade && triggers) {
			tables = append(tables, r[1:])
			d.namesHash += hashOf(r)
		}
	}
	d.readSignatures(rows)
	d.logonTriggers, _ = findTaggedRow(rows, rowLogonTriggers)
	d.ddlTriggers = parseDDLTriggers(rows)
	if d.ddlTriggers != (ddlTriggers{}) {
		tables = append(tables, statement.DDLTable)
		d.namesHash += hashOf(statement.DDLTable)
	}
	d.names = statement.NewNames(tables, nil)
	if _, ignores := findTaggedRow(rows, rowIgnoresAccents); ignores {
		d.names = d.names.IgnoringAccents()
	}
	if !d.seesAllTables {
		d.names = d.names.Partial()
	}
	return d, nil
}

// errIncomplete means that a result lacks the marker row that proves the query ran.
var errIncomplete = fmt.Errorf("%w: it lacks a row", ErrNoResult)

// diagnose finds out why a database's stamp query failed with the error "cause". The returned
// status says that the database does not exist, that the login cannot open it, or that the server
// does not support the catalog queries. If the failure may be temporary, diagnose returns an error
// instead.
func diagnose(ask queryFunc, name string, old *database, cause error) (*database, error) {
	d := &database{names: statement.NewNames(nil, nil).Partial(), status: inaccessible}
	if hasNumber(cause, errorOtherDatabase) {
		return d, nil
	}
	rows, err := ask(diagnosisQuery(name))
	switch access, ran := findTaggedRow(rows, rowAccess); {
	case err != nil && transient(err):
		return nil, err
	case ran && access == "":
		d.status = nonexistent
		d.missingSince = time.Now()
		d.names = d.names.WithAnyTable()
	case ran && access == "0":
	case ran, errors.Is(cause, errIncomplete) && err == nil && len(rows) == 0, old != nil && old.status != noCatalog:
		return nil, cause
	default:
		d.status = noCatalog
		if isServerError(cause) && !hasNumber(cause, unsupportedErrors...) { // any table may have triggers
			d.rejection = cause
			d.names = d.names.WithAnyTable()
		}
	}
	return d, nil
}
