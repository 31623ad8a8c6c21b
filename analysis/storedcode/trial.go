package storedcode

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"sluice.internal/sluice.git/analysis/readonly"
	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/internal/stats/roundtrip"
)

const (
	// absentName is a procedure name that Try looks up. It is not expected to
	// exist, but does no harm if it does.
	absentName = "sp_sluice_verify_absent"
	// maxSamples is how many of a database's own objects a trial looks up.
	maxSamples = 4
)

// Try runs the catalog queries of one kind for a database, and parses their results as a worker
// does. query works like Conn.Query. The error is ErrPermission if the queries work, but the login
// cannot read all definitions.
func Try(kind roundtrip.Kind, database string, query func(Query) ([]string, error), timings *roundtrip.Timings) error {
	t := trial{database: database, ask: func(q Query) ([]string, error) {
		defer timings.Add(q.Kind, time.Now())
		return query(q)
	}}
	switch kind {
	case roundtrip.CatalogStamp:
		return t.stamp()
	case roundtrip.CatalogPoll:
		_, err := readPoll(t.ask, []string{database})
		return err
	case roundtrip.CatalogTextStamp:
		return t.textStamp()
	case roundtrip.CatalogDiagnosis:
		return t.diagnosis()
	case roundtrip.CatalogInventory:
		return t.expect(inventoryQuery(database, maxSamples), rowEnd)
	case roundtrip.CatalogDefinitions:
		return t.definitions()
	case roundtrip.CatalogSystem:
		_, err := t.lookUp(database, lookup{kind: callSummary, scope: inSystemCode, name: "sp_help"})
		return err
	case roundtrip.CatalogMaster:
		return t.master()
	case roundtrip.CatalogDigest:
		return t.digest()
	case roundtrip.CatalogSearch:
		return t.expect(searchQuery(database, true, false), rowLogin, "0", "1")
	case roundtrip.CatalogUsers:
		return t.searchFollowUps()
	case roundtrip.CatalogVisibility:
		return t.expect(fullVisibilityQuery(database), rowLogin, "0", "1")
	case roundtrip.CatalogReads:
		return t.reads()
	case roundtrip.CatalogSchema:
		return t.expect(schemaQuery(database), rowSchema)
	}
	return roundtrip.ErrNoTrial
}

type trial struct {
	database string
	ask      queryFunc
}

// searchFollowUps tries the queries that follow a search if it has found something.
func (t trial) searchFollowUps() error {
	callers := callerSearch{database: t.database, value: searchedValues[0]}
	readers := callerSearch{database: t.database, value: searchedValues[0], inOwnRow: true}
	for _, q := range []Query{
		dependentsQuery(t.database, []string{absentName}, false), triggerUsingQuery(t.database, []string{absentName}),
		callers.listQuery(), callers.textQuery(0, 0), readers.listQuery(), readers.textQuery(0, 0),
		changedTextQuery(t.database, []int32{0}, true),
	} {
		q.Kind = roundtrip.CatalogUsers // so that the timings of CatalogSearch cover only full searches
		if err := t.expect(q, rowEnd); err != nil {
			return err
		}
	}
	return nil
}

// expect runs q and requires a row with the tag. If values are given, the row must have one of them.
func (t trial) expect(q Query, tag byte, values ...string) error {
	_, value, err := askForRow(t.ask, q, tag)
	if err == nil && len(values) > 0 && !slices.Contains(values, value) {
		return fmt.Errorf("got %q, expected one of %q", value, values)
	}
	return err
}

func (t trial) stamp() error {
	if _, err := readStamp(t.ask, t.database, noTables); err != nil {
		return err
	}
	if err := t.expect(stampQuery(t.database, supersetTables), rowStamp); err != nil {
		return err
	}
	if err := t.expect(activeDefaultsQuery(t.database), rowActiveDefaults); err != nil {
		return err
	}
	if err := t.expect(listingQuery(t.database, []int{0}), rowIndexEnd); err != nil {
		return err
	}
	d, err := readStamp(t.ask, t.database, indexedTables)
	if err == nil && !d.canViewDefinitions {
		return ErrPermission
	}
	return err
}

func (t trial) textStamp() error {
	rows, err := t.ask(stampQuery(t.database, noTables))
	if err != nil {
		return err
	}
	if _, stale := findTaggedRow(rows, rowStaleDates); !stale {
		return roundtrip.NotSent("only Babelfish needs it")
	}
	return t.expect(textStampQuery(t.database), rowTextStamp)
}

func (t trial) diagnosis() error {
	if err := t.expect(diagnosisQuery(t.database), rowAccess, "1"); err != nil {
		return err
	}
	return t.expect(containmentQuery(t.database), rowContained, "0", "1")
}

// digest tests the digest, and the manifest if a worker would read it. The two need not match, because
// the code may change between them.
func (t trial) digest() error {
	rows, err := t.ask(stampQuery(t.database, noTables))
	if err != nil && transient(err) { // the stamp query's own trial reports permanent errors
		return err
	}
	if _, stale := findTaggedRow(rows, rowStaleDates); stale {
		return roundtrip.NotSent("Babelfish's databases do not share code")
	}
	_, digest, err := askForRow(t.ask, digestQuery(t.database, absentName, true), rowDigest)
	if err != nil || !worthListing(digest) {
		return err
	}
	if _, err := readManifest(t.ask, t.database, absentName); !errors.Is(err, ErrTooLong) {
		return err
	}
	return nil
}

// definitions tests the queries that read definitions. It looks up absentName as a procedure and as
// a table with triggers, with and without a schema. It also looks up a few real objects, and fails
// if it finds none of them.
func (t trial) definitions() error {
	var lookups []lookup
	for _, triggers := range []bool{false, true} {
		ref := statement.Reference{Triggers: triggers, Name: absentName}
		lookups = append(lookups, newLookup(ref, "dbo"), newLookup(ref, ""))
		ref.Schema = "dbo"
		lookups = append(lookups, newLookup(ref, ""))
	}
	if _, err := t.lookUp(t.database, lookups[0]); err != nil { // the rows of a single lookup have another format
		return err
	}
	if _, err := t.lookUp(t.database, newLookup(statement.Reference{Triggers: true, Queried: true, Name: absentName}, "dbo")); err != nil {
		return err
	}
	if err := t.ddlTriggers(); err != nil {
		return err
	}
	absent := len(lookups)
	rows, err := t.ask(inventoryQuery(t.database, maxSamples))
	if err != nil && transient(err) { // the inventory query's own trial reports permanent errors
		return err
	}
	for _, ref := range parseInventory(rows) {
		if l := newLookup(ref, ""); l.inCatalog() {
			lookups = append(lookups, l)
		}
	}
	found, err := t.lookUp(t.database, lookups...)
	switch {
	case errors.Is(err, ErrTooLong): // a worker then asks for one object at a time
		return nil
	case err == nil && len(found) > absent && !slices.ContainsFunc(found[absent:], func(d []definition) bool { return len(d) > 0 }):
		return errors.New("the lookup found none of the objects that the catalog lists")
	}
	return err
}

// ddlTriggers tests the lookups of DDL and logon triggers: those of the server's only if the login can list them.
func (t trial) ddlTriggers() error {
	if _, err := t.lookUp(t.database, newLookup(statement.Reference{Triggers: true, Schema: statement.DDLSchema, Name: statement.DDLTable}, "")); err != nil {
		return err
	}
	rows, _ := t.ask(Query{Kind: roundtrip.CatalogDefinitions, Text: "SELECT N'.'" + serverTriggersStamp()})
	if _, listed := findTaggedRow(rows, rowServerTriggers); !listed {
		return nil
	}
	if err := t.expect(logonTextQuery(), rowEnd); err != nil {
		return err
	}
	_, err := t.lookUp("master", serverDDLLookup)
	return err
}

// reads tests the queries for releasing a transaction and for saved tables: the source list, the footprint lookups, the
// scan for mentions, and a Confirmation.
func (t trial) reads() error {
	list, err := readSources(t.ask, t.database, reader{partial: true})
	if err != nil {
		return err
	}
	for _, kind := range []lookupKind{queryFootprints, writeFootprints} {
		source := &node{lookup: lookup{kind: kind, scope: inDefault, schema: "dbo", name: absentName}}
		if err := t.expect(definitionsQuery(t.database, []*node{source}, list.policies, allParts), rowEnd); err != nil {
			return err
		}
	}
	if _, err := readMentions(t.ask, t.database); err != nil && !errors.Is(err, ErrTooLong) { // then every name counts
		return err
	}
	triggers := triggersCondition(readonly.Object{Database: t.database, Name: absentName})
	text := Confirmation(triggers) + " SELECT CONCAT(N'.', " + readonly.Unconfirmed + ")"
	if err := t.expect(Query{Kind: roundtrip.CatalogReads, Text: text}, rowEnd, "0"); err != nil {
		return err
	}
	call := callCondition(readonly.Object{Database: t.database, Name: absentName}, &footprint{id: "0", schemaID: "0"})
	text = Confirmation(append(tableConditions(t.database, absentName), call)...) + " SELECT CONCAT(N'.', " + readonly.Unconfirmed + ")"
	return t.expect(Query{Kind: roundtrip.CatalogReads, Text: text}, rowEnd, "1", "2") // the call fails; a policy or a DENY adds one
}

func (t trial) master() error {
	_, err := t.lookUp("master", lookup{kind: callSummary, scope: inMaster, name: absentName})
	if isDatabaseUnavailable(err) { // as on Azure SQL Database; a worker expects that
		return nil
	}
	return err
}

func (t trial) lookUp(database string, lookups ...lookup) ([][]definition, error) {
	batch := make([]*node, len(lookups))
	for i, l := range lookups {
		batch[i] = &node{lookup: l}
	}
	rows, err := t.ask(definitionsQuery(database, batch, false, allParts))
	if err != nil {
		return nil, err
	}
	found, ok := parseDefinitions(rows, len(batch))
	if _, ended := findTaggedRow(rows, rowEnd); !ok || !ended {
		return nil, fmt.Errorf("%w: its rows are malformed", ErrNoResult)
	}
	return found, nil
}
