package roundtrip

import "iter"

// Kind identifies one kind of request that a node sends for its own purposes. Every function that sends
// such a request takes a Kind, and sluice verify has a check for each. The zero value is invalid.
type Kind uint8

// The kinds. Their descriptions are in kindTable.
const (
	Cleanup Kind = iota + 1
	ResetCheck
	Traits
	ReadOnly
	Sharing
	DatabaseState
	CodeSurvey

	SetupBatch
	SetupBegin
	BeginAhead
	SetupBeginReported
	BeginAheadReported
	RollBackSpare
	BeginRequest
	BeginNested
	BeginBatch
	BeginImplicit
	EndReadOnly
	SaveAndEnd
	EnterDatabase
	IsolationLevel
	EmptyBatch
	Attention
	PrepareStatements
	UnprepareStatements
	TranCount
	TranCountKept
	TransactionID
	ReadBack
	ReadBackNarrow
	ReadContext
	SessionVisibility
	HiddenDefaults
	SaveIdentity
	RestoreIdentity
	SaveRowCount
	SaveLast
	PeekRowCount
	RestoreRowCount
	RestoreError

	CatalogStamp
	CatalogPoll
	CatalogTextStamp
	CatalogDiagnosis
	CatalogInventory
	CatalogDefinitions
	CatalogSystem
	CatalogMaster
	CatalogDigest
	CatalogSearch
	CatalogUsers
	CatalogVisibility
	CatalogSchema
	CatalogReads

	Inspection
	InspectionSelfTest
	LockWaits

	CheckTables
	SaveTables
	RestoreTables
	DropTrialTables

	kindLimit
)

// Sender is the part of a node that sends a kind of request.
type Sender uint8

// The senders.
const (
	ByBackend   Sender = iota + 1 // backend, on a connection that no client holds
	BySession                     // actors/session, on a client's connection
	ByCatalog                     // analysis/storedcode, on a connection that is leased for catalog queries
	ByInspector                   // analysis/inspect, on a connection with the bucket's login
	ByTables                      // backend/savedtables, on a client's connection
)

// kindTable describes the kinds. Requests of ByBackend are not counted, so their purpose is unused.
var kindTable = [kindLimit]struct {
	name, title string
	sender      Sender
	purpose     Purpose
}{
	Cleanup:       {"cleanup", "The cleanup batch, which is also the health check", ByBackend, Setup},
	ResetCheck:    {"reset-check", "The reset check", ByBackend, Probe},
	Traits:        {"traits", "The probe for differences from SQL Server", ByBackend, Probe},
	ReadOnly:      {"read-only", "The query for the role of a replica", ByBackend, Probe},
	Sharing:       {"sharing", "The query whether databases can share connections", ByBackend, Probe},
	DatabaseState: {"database-state", "The query whether a database is recovering", ByBackend, Probe},
	CodeSurvey:    {"code-survey", "The search for code that reads HOST_ID() or lists sessions, in session pooling", ByBackend, Probe},

	SetupBatch:          {"setup", "A setup batch that restores a client's settings", BySession, Setup},
	SetupBegin:          {"setup-begin", "A setup batch that begins a transaction, and a driver's commit of it", BySession, Setup},
	BeginAhead:          {"begin-ahead", "A BEGIN that is sent in advance, and a driver's commit of it", BySession, Begin},
	SetupBeginReported:  {"setup-begin-tds71", "A setup batch that begins a transaction and reports it, with TDS 7.1", BySession, Setup},
	BeginAheadReported:  {"begin-ahead-tds71", "A BEGIN that is sent in advance and reports its outcome, with TDS 7.1", BySession, Begin},
	RollBackSpare:       {"rollback-unused", "The rollback of a transaction that no client has used", BySession, Setup},
	BeginRequest:        {"begin", "A deferred BEGIN, and a driver's commit of it", BySession, Begin},
	BeginNested:         {"begin-nested", "A deferred BEGIN inside a transaction", BySession, Begin},
	BeginBatch:          {"begin-tds71", "A deferred BEGIN with TDS 7.1", BySession, Begin},
	BeginImplicit:       {"begin-implicit", "A deferred BEGIN under IMPLICIT_TRANSACTIONS, and one commit of it", BySession, Begin},
	EndReadOnly:         {"release-transaction", "The rollback of an idle transaction that has only read", BySession, Release},
	SaveAndEnd:          {"release-values", "The same rollback, after saving @@ROWCOUNT and the identity values in its batch", BySession, Release},
	EnterDatabase:       {"enter-database", "USE with the test for a primary replica", BySession, Setup},
	IsolationLevel:      {"isolation-level", "The batch that restores the isolation level", BySession, Setup},
	EmptyBatch:          {"empty-batch", "An empty batch", BySession, Probe},
	Attention:           {"cancel", "A cancel while no request is running", BySession, Probe},
	PrepareStatements:   {"prepare", "Preparing a client's statement on another connection", BySession, Prepare},
	UnprepareStatements: {"unprepare", "Freeing prepared statements", BySession, Unprepare},
	TranCount:           {"trancount", "The query for @@TRANCOUNT", BySession, Probe},
	TranCountKept:       {"trancount-tds71", "The query for @@TRANCOUNT that preserves @@ROWCOUNT", BySession, Probe},
	TransactionID:       {"transaction-id-tds71", "The query whether a transaction on a former server has been replaced", BySession, Probe},
	ReadBack:            {"read-back", "The read-back of all options and of uncertain pins", BySession, Probe},
	ReadBackNarrow:      {"read-back-narrow", "The read-back of single options and of uncertain pins", BySession, Probe},
	ReadContext:         {"read-context", "The read-back of CONTEXT_INFO and the session context", BySession, Probe},
	SessionVisibility:   {"session-visibility", "The query whether a login sees other sessions", BySession, Probe},
	HiddenDefaults:      {"hidden-defaults", "The query whether a column has a default that the login cannot read", BySession, Probe},
	SaveIdentity:        {"save-identity", "Saving identity and cursor values", BySession, SaveValues},
	RestoreIdentity:     {"restore-identity", "Restoring identity values and @@FETCH_STATUS", BySession, RestoreValues},
	SaveRowCount:        {"save-rowcount", "Saving @@ROWCOUNT", BySession, SaveValues},
	SaveLast:            {"save-error", "Saving @@ERROR and a large row count, and putting them in a request", BySession, SaveValues},
	PeekRowCount:        {"release-rowcount", "Saving @@ROWCOUNT inside a transaction", BySession, SaveValues},
	RestoreRowCount:     {"restore-rowcount", "Restoring @@ROWCOUNT", BySession, RestoreValues},
	RestoreError:        {"restore-error", "Restoring @@ERROR", BySession, RestoreValues},

	CatalogStamp:       {"catalog-changes", "The check for changed stored code", ByCatalog, Catalog},
	CatalogPoll:        {"catalog-poll", "The quick test for changed objects", ByCatalog, Catalog},
	CatalogTextStamp:   {"catalog-text-changes", "The check for changed definitions", ByCatalog, Catalog},
	CatalogDiagnosis:   {"catalog-diagnosis", "The query that explains a failed check for changes", ByCatalog, Catalog},
	CatalogInventory:   {"catalog-inventory", "The list of procedures and triggers", ByCatalog, Catalog},
	CatalogDefinitions: {"catalog-definitions", "The lookup of procedures and triggers", ByCatalog, Catalog},
	CatalogSystem:      {"catalog-system", "The lookup of system procedures", ByCatalog, Catalog},
	CatalogMaster:      {"catalog-master", "The lookup of procedures in master", ByCatalog, Catalog},
	CatalogDigest:      {"catalog-digest", "The digest of all definitions", ByCatalog, Catalog},
	CatalogSearch:      {"catalog-search", "The search of all definitions", ByCatalog, Catalog},
	CatalogUsers:       {"catalog-dependents", "The search for dependent functions and views", ByCatalog, Catalog},
	CatalogVisibility:  {"catalog-visibility", "The query whether the login sees all objects", ByCatalog, Catalog},
	CatalogSchema:      {"catalog-schema", "The query for the login's default schema", ByCatalog, Catalog},
	CatalogReads:       {"catalog-reads", "The lookup of what an idle transaction has read", ByCatalog, Catalog},

	Inspection:         {"inspect", "The query for the writes and locks of idle transactions", ByInspector, Inspect},
	InspectionSelfTest: {"inspect-self-test", "The self-test of the query for writes and locks", ByInspector, Inspect},
	LockWaits:          {"blockers", "The query for head blockers", ByInspector, Inspect},

	CheckTables:     {"tables-self-check", "The self-check for saved tables", ByTables, TablesSave},
	SaveTables:      {"save-tables", "Copying temporary tables, and proving the copy", ByTables, TablesSave},
	RestoreTables:   {"restore-tables", "Restoring saved tables", ByTables, TablesRestore},
	DropTrialTables: {"drop-trial-tables", "Dropping the tables of a trial restore", ByTables, TablesSave},
}

// Kinds returns all kinds.
func Kinds() iter.Seq[Kind] {
	return func(yield func(Kind) bool) {
		for k := Kind(1); k < kindLimit && yield(k); {
			k++
		}
	}
}

// String returns the name of the kind, which is part of its check's ID.
func (k Kind) String() string { return kindTable[k].name }

// Title describes the kind to an operator.
func (k Kind) Title() string { return kindTable[k].title }

// Sender returns which part of a node sends the kind.
func (k Kind) Sender() Sender { return kindTable[k].sender }

// Cancelable reports whether a request of this kind may get an attention. After an attention, the node
// would not know whether its BEGIN has run. An attention can also roll back the transaction that a query
// asks about or must keep. Trial tables must not stay in a client's session.
func (k Kind) Cancelable() bool {
	switch k {
	case SetupBegin, BeginAhead, SetupBeginReported, BeginAheadReported, BeginRequest, BeginNested, BeginBatch, BeginImplicit, TranCount, TranCountKept, TransactionID,
		RestoreError, DropTrialTables:
		return false
	default:
		return true
	}
}

// Purpose returns the label under which the kind is counted.
func (k Kind) Purpose() Purpose { return kindTable[k].purpose }
