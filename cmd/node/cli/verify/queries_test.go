package verify

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/internal/stats/roundtrip"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// rewrite replaces text in batches.
func rewrite(old, replacement string) func(*tds.Message, tds.Version) {
	return func(m *tds.Message, _ tds.Version) {
		if m.Type == tds.PacketSQLBatch {
			m.Payload = bytes.ReplaceAll(m.Payload, tds.AppendUTF16(nil, old), tds.AppendUTF16(nil, replacement))
		}
	}
}

// onBabelfish makes the catalog queries detect the embedded server as Babelfish.
func onBabelfish(m *tds.Message, v tds.Version) { rewrite("SERVERPROPERTY(N''Babelfish'')", "1")(m, v) }

const refused = "EXEC no_such_procedure"

// refuseIf makes the server refuse the requests that match.
func refuseIf(matches func(*tds.Message, tds.Version) bool) func(*tds.Message, tds.Version) {
	return func(m *tds.Message, v tds.Version) {
		if m.Type != tds.PacketAttention && matches(m, v) {
			h, _ := tds.DecodeAllHeaders(m.Payload, v) // the node's requests are well formed
			m.Type, m.Payload = tds.PacketSQLBatch, tds.SQLBatch{Headers: tds.AllHeaders{Transaction: h.Transaction}, Text: refused}.Append(nil, v)
		}
	}
}

func refuseManager(typ tds.TransMgrType, nested bool) func(*tds.Message, tds.Version) {
	return refuseIf(func(m *tds.Message, v tds.Version) bool {
		r, err := tds.DecodeTransMgr(m.Payload, v)
		return m.Type == tds.PacketTransMgr && err == nil && r.Type == typ && (!nested || r.Headers.Transaction != 0)
	})
}

func refuseCall(proc tds.ProcID) func(*tds.Message, tds.Version) {
	return refuseIf(func(m *tds.Message, v tds.Version) bool {
		return m.Type == tds.PacketRPC && bytes.HasPrefix(m.Payload, tds.RPCHeader{ProcID: proc}.Append(tds.AppendAllHeaders(nil, 0, v)))
	})
}

// When a roundtrip.Kind is added, this test fails until two things exist: a trial function that
// really sends the query, and a faulty server in this test on which that trial fails.
func TestEveryKindOfQueryIsChecked(t *testing.T) {
	t.Parallel()
	type change = func(*tds.Message, tds.Version)
	refuse := func(text string) change { return replaceBatch(text, refused) }
	// Both a refusal and a result of the wrong shape must be noticed.
	both := func(text string) []change { return []change{refuse(text), replaceBatch(text, "SELECT N'?'")} }
	noCommit := refuseManager(tds.TMCommit, false)
	violations := map[roundtrip.Kind][]change{
		roundtrip.Cleanup:       {ignoreReset},
		roundtrip.ResetCheck:    {ignoreReset},
		roundtrip.ReadOnly:      both("Updateability"),
		roundtrip.Sharing:       both("authenticating_database_id"),
		roundtrip.DatabaseState: both("RECOVERY_PENDING"),
		roundtrip.CodeSurvey:    both("@stamp"),

		roundtrip.SetupBatch:          both("\nSET DEADLOCK_PRIORITY"),
		roundtrip.SetupBegin:          append(both("\nBEGIN TRANSACTION"), noCommit),
		roundtrip.BeginAhead:          append(both("BEGIN TRANSACTION"), noCommit),
		roundtrip.SetupBeginReported:  append(both("PRINT 'sluice"), rewrite("@@TRANCOUNT > 1", "@@TRANCOUNT > 2")),
		roundtrip.BeginAheadReported:  append(both("PRINT 'sluice"), refuse("ROLLBACK TRANSACTION")),
		roundtrip.RollBackSpare:       both("ROLLBACK TRANSACTION"),
		roundtrip.BeginRequest:        {refuseManager(tds.TMBegin, false), noCommit, refuseManager(tds.TMRollback, false)},
		roundtrip.BeginNested:         {refuseManager(tds.TMBegin, true)},
		roundtrip.BeginBatch:          both("BEGIN TRANSACTION"),
		roundtrip.BeginImplicit:       append(both("@@TRANCOUNT > 1"), rewrite("@@TRANCOUNT > 1", "@@TRANCOUNT > 2")),
		roundtrip.EndReadOnly:         both("release read-only"),
		roundtrip.SaveAndEnd:          both("SELECT CONCAT(@rows"),
		roundtrip.PeekRowCount:        both("@rows = @@ROWCOUNT"),
		roundtrip.EnterDatabase:       both("Updateability"),
		roundtrip.IsolationLevel:      both("UNCOMMITTED"),
		roundtrip.EmptyBatch:          both("IF 1 = 0"),
		roundtrip.Attention:           both("SELECT 1"),
		roundtrip.PrepareStatements:   {refuseCall(tds.ProcPrepare), refuseCall(tds.ProcCursorPrepare)},
		roundtrip.UnprepareStatements: {refuseCall(tds.ProcUnprepare)},
		roundtrip.TranCount:           both("@@TRANCOUNT"),
		roundtrip.TranCountKept:       both("@r = @@ROWCOUNT"),
		roundtrip.TransactionID:       append(both("CURRENT_TRANSACTION_ID"), rewrite("CURRENT_TRANSACTION_ID()", "7"), rewrite("CURRENT_TRANSACTION_ID()", "@@TRANCOUNT")),
		roundtrip.ReadBack:            slices.Concat(both("@@TEXTSIZE"), both("#sluice_identity"), both("@@TRANCOUNT > @open")),
		roundtrip.ReadBackNarrow:      append(both("@@DATEFIRST"), refuse("dm_exec_xml_handles"), refuse("UserAccess")),
		roundtrip.ReadContext:         slices.Concat(both("SELECT CONTEXT_INFO()"), both("ERROR_NUMBER()")),
		roundtrip.SessionVisibility:   append(both("VIEW SERVER STATE"), replaceBatch("VIEW SERVER STATE", "SELECT 2")),
		roundtrip.HiddenDefaults:      append(both("SIGN(COUNT(*))"), replaceBatch("SIGN(COUNT(*))", "SELECT 1")),
		roundtrip.SaveIdentity:        both("SCOPE_IDENTITY()"),
		roundtrip.RestoreIdentity:     append(both("IDENTITY(555"), rewrite("IDENTITY(8", "IDENTITY(1"), rewrite("0 WHERE 1 = 0 OPEN", "0 WHERE 1 = 1 OPEN")),
		roundtrip.SaveRowCount:        both("SELECT @@ROWCOUNT"),
		roundtrip.SaveLast:            append(both("'|', ROWCOUNT_BIG())"), rewrite("0 * @@TRANCOUNT", "1 + @@TRANCOUNT")),
		roundtrip.RestoreRowCount:     both("TOP (123)"),
		roundtrip.RestoreError:        append(both("RAISERROR(13001"), rewrite("1 / 0", "1 / 1"), rewrite("THEN 1205", "THEN 1")),

		roundtrip.CatalogStamp:       slices.Concat(both("HASHBYTES"), both("MIN(schema_id)")),
		roundtrip.CatalogPoll:        both("CHECKSUM"),
		roundtrip.CatalogTextStamp:   both("CONCAT(N''y''"),
		roundtrip.CatalogDiagnosis:   both("HAS_DBACCESS"),
		roundtrip.CatalogInventory:   both("SELECT TOP"),
		roundtrip.CatalogDefinitions: append(both("foreign_keys"), rewrite("N'listed'", "N'other'")),
		roundtrip.CatalogSystem:      both("all_objects"),
		roundtrip.CatalogMaster:      both("[master]"),
		roundtrip.CatalogDigest:      both("AS line"),
		roundtrip.CatalogSearch:      both("CHARINDEX"),
		roundtrip.CatalogReads:       both("computed_columns"),
		roundtrip.CatalogUsers:       both("CHARINDEX"),
		roundtrip.CatalogVisibility:  both("database_permissions"),
		roundtrip.CatalogSchema:      both("SCHEMA_NAME"),

		roundtrip.Inspection:         both("dm_tran_locks"),
		roundtrip.InspectionSelfTest: append(both("dm_tran_locks"), rewrite("APPLICATION", "OTHER")),
		roundtrip.LockWaits:          both("dm_os_waiting_tasks"),

		roundtrip.CheckTables:     append(both("@describe"), rewrite("c.is_computed", "0"), rewrite("SUM(side) <> 0", "1 = 0")),
		roundtrip.SaveTables:      both("INDEX(0)"),
		roundtrip.RestoreTables:   {refuse("INSERT BULK [#sample")},
		roundtrip.DropTrialTables: append(both("DROP TABLE"), replaceBatch("DROP TABLE", "RETURN")),
	}
	_, s := embedded(t, sandbox.Options{})
	c, err := dial(t.Context(), s, tds.V74, options().Timeout)
	if err != nil {
		t.Fatal(err)
	}
	c.batch("CREATE PROCEDURE listed AS RETURN")
	c.close()
	for kind := range roundtrip.Kinds() {
		t.Run(kind.String(), func(t *testing.T) {
			if kind.String() == "" || kind.Title() == "" || kind.Sender() == 0 {
				t.Fatalf("kind %d is not described", kind)
			}
			run := func(c change) Result {
				if kind != roundtrip.CatalogDigest { // the only query that Babelfish does not get
					c = chain(onBabelfish, c)
				}
				r, err := find(t, "query-"+kind.String()).execute(t.Context(), relay(t, s, violation{request: c}), options())
				if err != nil {
					t.Fatal(err)
				}
				return r
			}
			if r := run(chain()); r.Status != Passed || r.Millis <= 0 {
				t.Errorf("want a pass with a duration, got %+v", r)
			}
			if kind == roundtrip.Traits { // this query only detects server behavior, so even a refusal passes
				if r := run(refuse("@@TRANCOUNT")); r.Status != Passed || r.Detail != "no @@TRANCOUNT" {
					t.Errorf("want the difference, got %+v", r)
				}
			} else if len(violations[kind]) == 0 {
				t.Error("no violation is defined for this kind")
			}
			for i, v := range violations[kind] {
				if r := run(v); r.Status != Failed || r.Consequence == "" || r.Remedy == "" {
					t.Errorf("violation %d: want a failure, got %+v", i, r)
				}
			}
		})
	}
}

func TestQueriesPassOnAzure(t *testing.T) {
	t.Parallel()
	_, s := embedded(t, sandbox.Options{Product: sandbox.AzureSQL})
	for _, c := range queryChecks() {
		if r, err := c.execute(t.Context(), s, options()); err != nil || r.Status != Passed && r.ID != "query-catalog-text-changes" {
			t.Errorf("%+v, %v", r, err)
		}
	}
}

func TestMissingViewDefinitionIsAWarning(t *testing.T) {
	t.Parallel()
	_, s := embedded(t, sandbox.Options{})
	denied := rewrite("HAS_PERMS_BY_NAME(N''[app1]'', N''DATABASE'', N''VIEW DEFINITION'')", "0")
	r, err := find(t, "query-catalog-changes").execute(t.Context(), relay(t, s, violation{request: denied}), options())
	v := verdictOn([]Result{r})
	if err != nil || r.Status != Passed || !strings.Contains(r.Warning, "VIEW DEFINITION") || len(v.Settings) != 1 || v.Transaction.Safety != Safe {
		t.Errorf("%+v, %+v, %v", r, v, err)
	}
}

func TestSlowQueriesGetAWarning(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind roundtrip.Kind
		took time.Duration
		slow bool
	}{
		{roundtrip.ReadBack, 20 * time.Millisecond, false},
		{roundtrip.ReadBack, 500 * time.Millisecond, true},
		{roundtrip.CatalogSearch, 500 * time.Millisecond, false},
		{roundtrip.Inspection, 60 * time.Millisecond, false},
		{roundtrip.Inspection, 120 * time.Millisecond, true},
		{roundtrip.CatalogSearch, 3 * time.Second, true},
	} {
		if got := slowWarning(c.kind, c.took); strings.Contains(got, c.took.String()) != c.slow {
			t.Errorf("%+v: %q", c, got)
		}
	}
	server, s := embedded(t, sandbox.Options{})
	server.SetFault(sandbox.Fault{Kind: sandbox.LateAnswer, Delay: 260 * time.Millisecond})
	if r, err := find(t, "query-empty-batch").execute(t.Context(), s, options()); err != nil || r.Status != Passed || !strings.HasPrefix(r.Warning, "Slow") {
		t.Errorf("%+v, %v", r, err)
	}
}
