package verify

import (
	"bytes"
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

func embedded(t *testing.T, o sandbox.Options) (*sandbox.Server, Server) {
	t.Helper()
	o.Databases = []string{"app1", "app2"}
	s := nodetest.Server(t, o)
	return s, Server{
		Host: "127.0.0.1", Port: s.Addr().(*net.TCPAddr).Port, Database: "app1",
		User: nodetest.User, Password: nodetest.Password, TLS: configs.BackendTLS{Mode: configs.BackendTLSRequired},
	}
}

func options() Options {
	return Options{Timeout: 2 * time.Minute, ScratchDatabase: "app2", Progress: func(Result, int, int) {}}
}

func TestEmbeddedServerPasses(t *testing.T) {
	server, s := embedded(t, sandbox.Options{})
	report, err := Run(t.Context(), s, options())
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range report.Results {
		if r.Status == Skipped && slices.Contains([]string{"reset-temp-keys", "cleanup-open-keys", "cleanup-rand-seed"}, r.ID) {
			r, err = find(t, r.ID).execute(t.Context(), relay(t, s, violation{request: keysAndSeed}), options())
		}
		if r.ID == "query-catalog-text-changes" && r.Status == Skipped {
			r, err = find(t, r.ID).execute(t.Context(), relay(t, s, violation{request: onBabelfish}), options())
		}
		if err != nil || r.Status != Passed {
			t.Error(r, err)
		}
	}
	if want := len(allChecks()) + 2*len(scenarios()); report.Passed+report.Skipped != want {
		t.Errorf("%d passed and %d skipped, want %d in all", report.Passed, report.Skipped, want)
	}
	if v := report.Verdict; v.Session.Safety != Safe || v.Transaction.Safety != Safe || len(v.Settings) > 0 {
		t.Errorf("verdict %+v", v)
	}
	if report.Cost == nil {
		t.Errorf("the cost was not measured: %s", report.CostError)
	}
	if names := leftovers(t, s); names != "" {
		t.Errorf("left in the scratch database: %s", names)
	}
	if peak := server.PeakSessions(); peak > 3 {
		t.Errorf("%d connections at a time, want at most 3", peak)
	}
}

func TestEveryCheckFailsOnViolation(t *testing.T) {
	type failure struct {
		violation
		detail string
	}
	kept := failure{violation{request: chain(ignoreReset, keysAndSeed)}, "after the reset"}
	noCleanup := func(statement, detail string) failure {
		return failure{violation{request: chain(ignoreReset, keysAndSeed, replaceBatch(statement, "IF 1 = 0 SELECT 1"))}, detail}
	}
	silentBegin := failure{violation{response: dropEnv(tds.EnvBeginTransaction)}, "no ENVCHANGE 8"}
	silentEnd := failure{violation{response: dropEnv(tds.EnvCommitTransaction, tds.EnvRollbackTransaction)}, "no ENVCHANGE 9"}
	silentUse := failure{violation{unscoped("USE tempdb"), dropEnv(tds.EnvDatabase)}, "without ENVCHANGE 1"}
	lastingSet := failure{violation{request: unscoped(setOptions)}, "after the request"}
	lateAck := func(payload []byte, v tds.Version) []byte {
		return tds.EnvChange{Type: tds.EnvResetConnection}.Append(payload)
	}
	noStates := dropTokens(5, func(t tds.Token, _ []byte) bool { return t == tds.TokenSessionState })
	inline := func(call, sql string) []failure {
		return []failure{{violation{request: replaceBatch(call, sql)}, "after the request"}}
	}
	noWithdrawal := dropTokens(5, func(t tds.Token, body []byte) bool {
		s, err := tds.DecodeSessionState(body)
		return t == tds.TokenSessionState && err == nil && s.Recoverable
	})
	acknowledge := func(payload []byte, _ tds.Version) []byte {
		return append(tds.EnvChange{Type: tds.EnvResetConnection}.Append(nil), payload...)
	}
	lastingReads := []failure{
		{violation{request: chain(rewrite("READ COMMITTED", "SERIALIZABLE"), rewrite("TIMEOUT 2000", "TIMEOUT 0"))}, "blocks"},
		{violation{request: rewrite("READ UNCOMMITTED", "SNAPSHOT")}, "after another session's commit"},
	}
	wrongCounts := []failure{
		{violation{request: rewrite("BEGIN TRANSACTION", "BEGIN TRAN COMMIT")}, `got "1"`},
		{violation{request: rewrite("BEGIN TRAN SET", "BEGIN TRAN BEGIN TRAN SET")}, `got "2"`},
	}
	inspecting := func(old, replacement, detail string) failure {
		return failure{violation{request: rewrite(old, replacement)}, detail}
	}
	noLocks := inspecting("request_owner_type", "request_type", `expected "not empty"`)
	extraLocks := inspecting("request_owner_type IN", "1 = 1 OR request_owner_type IN", `expected "empty"`)
	tempReports := []failure{
		inspecting("entity_id >= 100", "entity_id <> 0", `expected "empty"`),
		{violation{request: chain(noLocks.request, rewrite("database_transaction_log_record_count", "0"))}, `expected "not empty"`},
	}
	repeats := []failure{
		{violation{request: ignoreReset}, "@@TRANCOUNT after the reset"},
		{violation{request: replaceBatch(setImplicitTranOn, "SET NOCOUNT ON")}, "the rows after the reset"},
		inspecting("MAX(wait_duration_ms)", "7", "growing duration"),
	}
	failures := map[string][]failure{
		"inspect-blocked-request": repeats, "blocked-request-tds71": repeats[:2],
		"inspect-read": {extraLocks}, "inspect-read-table": {extraLocks},
		"inspect-update-lock": {noLocks}, "inspect-update-lock-table": {noLocks}, "inspect-global-table": {noLocks},
		"inspect-temp-table": tempReports, "inspect-procedure-temp-table": tempReports,
		"inspect-own-table": {
			inspecting("t.id IN (0", "0 IN (1", "would be rolled back"),
			inspecting("resource_database_id = 2", "1 = 0", "would keep its connection"),
		},
		"inspect-write-table": {
			inspecting("request_owner_type", "request_type", "are missing"),
			inspecting("database_transaction_log_record_count", "0", "are missing"),
		},
		"inspect-app-lock": {inspecting("APPLICATION", "OTHER", `expected "not empty"`)},
		"head-blocker":     {inspecting("blocking_session_id <> session_id", "1 = 0", "did not show that")},
		"inspect-snapshot": {inspecting("is_snapshot <> 0", "1 = 0", `expected "not empty"`)},
		"inspect-confirmation": {
			inspecting("CURRENT_TRANSACTION_ID() =", "0 =", "does not confirm"),
			inspecting("CURRENT_TRANSACTION_ID() =", "0 <", "previous transaction"),
		},
		"read-transaction": lastingReads, "read-transaction-table": lastingReads,
		"read-transaction-tds71": lastingReads,
		"read-transaction-count": wrongCounts, "read-transaction-count-tds71": wrongCounts,
		"transaction-last-values": {{violation{request: rewrite("CONCAT(@@ERROR", "CONCAT(1 + @@ERROR")}, `got "1, 0"`}},
		"transaction-count-tds71": {
			{violation{request: replaceBatch(setImplicitTranOn, "SET NOCOUNT ON")}, "after an RPC with autocommit off"},
			{violation{request: replaceBatch(setImplicitTranOn, "BEGIN TRAN")}, "after SET IMPLICIT_TRANSACTIONS ON"},
			{violation{request: rewrite("XACT_ABORT ON", "XACT_ABORT OFF")}, "under XACT_ABORT"},
			{violation{request: replaceBatch(guardedCommit, guardedRollback)}, "committed rows"},
		},
		"reset-acknowledged": {
			{violation{response: dropEnv(tds.EnvResetConnection)}, "no ENVCHANGE 18"},
			{violation{ignoreReset, lateAck}, "after the result set"},
		},
		"reset-temp-tables": {kept}, "reset-set-options": {kept}, "reset-language": {kept}, "reset-database": {kept},
		"reset-context-info": {kept}, "reset-session-context": {kept}, "reset-read-only-context": {kept},
		"reset-cursors": {kept}, "reset-app-locks": {kept}, "reset-identity": {kept}, "reset-prepared": {kept},
		"reset-temp-keys": {kept}, "reset-tds71": {kept}, "reset-transaction": {kept}, "reset-fetch-status": {kept},
		"cleanup-isolation-level": {noCleanup("READ COMMITTED", "after the cleanup")},
		"cleanup-open-keys":       {noCleanup("CLOSE ALL", "after the cleanup")},
		"cleanup-rand-seed":       {noCleanup("NEWID", "continues the seeded sequence")},
		"transaction-commit":      {silentBegin, silentEnd},
		"transaction-implicit":    {silentBegin, silentEnd},
		"transaction-aborted":     {silentBegin, silentEnd},
		"scope-rpc-set":           {lastingSet},
		"scope-prepared-set":      {lastingSet},
		"scope-dynamic-set":       {{violation{request: replaceBatch("EXEC (", setOptions)}, "after the request"}},
		"scope-rpc-temp-table":    {{violation{request: unscoped(createTemp)}, "after the request"}},
		"use-batch":               {silentUse}, "use-rpc": {silentUse}, "use-rpc-parameters": {silentUse}, "use-prepared": {silentUse},
		"share-databases": {
			{violation{response: dropEnv(tds.EnvDatabase)}, "without ENVCHANGE 1"},
			{violation{request: replaceBatch("USE [app1]", "USE [app2]")}, "after the USE"},
		},
		"cancel-acknowledged": {{violation{request: replaceBatch("SELECT 1", "SELECT 2")}, "after the cancel"}},
		"session-state": {
			{violation{response: noStates}, "no SESSIONSTATE"},
		},
		"session-state-withdrawn": {{violation{response: noWithdrawal}, "still unrecoverable"}},
		"reset-rpc":               {{violation{request: unscoped("SELECT 1")}, "after the reset"}},
		"reset-identity-insert":   {kept}, "reset-impersonation": {kept},
		"reset-cancelled":            {{violation{ignoreReset, acknowledge}, "after the reset"}},
		"scope-rpc-isolation-level":  {{violation{request: unscoped(setLevel)}, "after the request"}},
		"scope-rpc-identity-insert":  {{violation{request: executeAsBatch}, "after the request"}},
		"scope-procedure-set":        inline("EXEC sluice_verify_", setOptions),
		"scope-procedure-temp-table": inline("EXEC sluice_verify_", createTemp),
		"scope-trigger-set":          inline("INSERT sluice_verify_", setOptions),
		"transaction-procedure":      {silentBegin, silentEnd},
		"transaction-trigger":        {silentBegin, silentEnd},
		"comment-carriage-return": {
			{violation{request: rewrite("\r", " ")}, `in a batch: got "1"`},
			{violation{request: rewrite("CHAR(13)", "CHAR(32)")}, `in dynamic SQL: got "1"`},
		},
		"other-session-tables": {{violation{request: rewrite("OBJECT_ID(N'tempdb..' + QUOTENAME(name)) = object_id", "1 = 1")}, "in its list"}},
		"identity-restore":     {{violation{request: replaceBatch("IDENTITY(9,1)", setIdentity)}, `got "7, 7"`}},
	}
	_, s := embedded(t, sandbox.Options{})
	for _, c := range behaviorChecks() {
		t.Run(c.id, func(t *testing.T) {
			if len(failures[c.id]) == 0 {
				t.Fatal("no violation is defined for this check")
			}
			for _, f := range failures[c.id] {
				r, err := c.execute(t.Context(), relay(t, s, f.violation), options())
				reported := r.Status == Failed && r.Consequence != ""
				if c.id == "transaction-last-values" {
					reported = r.Status == Passed && r.Warning != "" && verdictOn([]Result{r}).Transaction.Safety == Safe
				}
				if err != nil || !reported || !strings.Contains(r.Detail, f.detail) || r.Remedy == "" {
					t.Errorf("want a failure with %q, got error %v and\n%v", f.detail, err, r)
				}
			}
		})
	}
}

func find(t *testing.T, id string) check {
	t.Helper()
	for _, c := range allChecks() {
		if c.id == id {
			return c
		}
	}
	t.Fatal("no check", id)
	return check{}
}

func TestUnacknowledgedCancelTimesOut(t *testing.T) {
	server, s := embedded(t, sandbox.Options{})
	server.SetFault(sandbox.Fault{Kind: sandbox.DropAttention})
	c := find(t, "cancel-acknowledged")
	c.run = func(p *probe) { // shorten the timeout after the login, so that only the cancel can time out
		p.timeout = 50 * time.Millisecond
		p.cancel()
	}
	r, err := c.execute(t.Context(), s, options())
	if err != nil || r.Status != Failed || !r.needsRetry || !strings.Contains(r.Detail, "no response within") {
		t.Errorf("error %v and\n%v", err, r)
	}
}

// A check that could not have failed must not count as evidence.
func TestMissingFeatureIsSkipped(t *testing.T) {
	_, s := embedded(t, sandbox.Options{NoSessionRecovery: true})
	for _, c := range []struct{ id, replacement, detail string }{
		{"reset-context-info", "EXEC no_such_procedure", "error 2812"},
		{"reset-context-info", "IF 1 = 0 SELECT 1", "no visible effect"},
		{"session-state", "", "session recovery"},
	} {
		r, err := find(t, c.id).execute(t.Context(), relay(t, s, violation{request: replaceBatch(setContext, c.replacement)}), options())
		if err != nil || r.Status != Skipped || !strings.Contains(r.Detail, c.detail) || r.Remedy != "" {
			t.Errorf("want skipped with %q, got error %v and\n%v", c.detail, err, r)
		}
	}
}

// Every scenario must fail if the server behind the node loses state, keeps it, or runs
// the wrong statement.
func TestEveryScenarioFailsOnDifference(t *testing.T) {
	const noop = "IF 1 = 0 SELECT 1"
	requests := map[string]func(*tds.Message, tds.Version){
		"set-options":        replaceBatch("4321", noop),
		"context-info":       replaceBatch(setContext, noop),
		"session-context":    replaceBatch("sp_set_session_context", noop),
		"temp-table":         replaceBatch(createTemp, noop),
		"database":           replaceBatch("USE tempdb", noop),
		"isolation-level":    replaceBatch("READ UNCOMMITTED", noop),
		"ansi-defaults":      chain(replaceBatch("ANSI_DEFAULTS", noop), rewrite("IMPLICIT_TRANSACTIONS", "NOCOUNT")),
		"transaction":        replaceBatch("VALUES (2)", "BEGIN TRAN"),
		"driver-transaction": rewrite("DATEFIRST 3", "DATEFIRST 5"),
		"prepared":           unscoped("SELECT 0"),
		"next-batch":         replaceBatch(setIdentity, noop),
		"cancel":             replaceBatch("4321", noop),
		"bulk-load-temp":     loseBulkRow, "bulk-load": loseBulkRow,
		"procedure": func(m *tds.Message, _ tds.Version) {
			m.Payload = bytes.Replace(m.Payload, tds.AppendUTF16(nil, setContext), tds.AppendUTF16(nil, "SET CONTEXT_INFO 0x52"), 1)
		},
		"release-tds71":       replaceBatch("SELECT 71", "SELECT 74"),
		"release-table-tds71": replaceBatch(guardedCommit, guardedRollback),
		"transaction-tds71":   replaceBatch(guardedCommit, guardedRollback),
		"trigger":             replaceBatch("CREATE TRIGGER", noop),
		"trigger-identity":    replaceBatch("CREATE TRIGGER", noop),
		"identity-insert":     replaceBatch("SET IDENTITY_INSERT", noop),
	}
	_, s := embedded(t, sandbox.Options{})
	for _, sc := range scenarios() {
		t.Run(sc.id, func(t *testing.T) {
			if requests[sc.id] == nil {
				t.Fatal("no violation is defined for this scenario")
			}
			direct, err := sc.playDirectly(t.Context(), s, options())
			if err != nil {
				t.Fatal(err)
			}
			for _, mode := range []configs.PoolingMode{configs.PoolingSession, configs.PoolingTransaction} {
				r, err := sc.compare(t.Context(), relay(t, s, violation{request: requests[sc.id]}), options(), mode, direct)
				if err != nil || r.Status != Failed || !strings.Contains(r.Detail, "through Sluice") {
					t.Errorf("want a difference, got error %v and\n%v", err, r)
				}
			}
		})
	}
}

// Scenarios must pass connections between clients, or they could never detect a leak.
func TestScenariosFindALeak(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	sc := isolationScenario("leak", "Leak", 1, setContext, readContext)
	direct, err := sc.play(t.Context(), s, options())
	if err != nil {
		t.Fatal(err)
	}
	// The reset is acknowledged, but the state is there afterwards.
	leaky := violation{request: func(m *tds.Message, v tds.Version) {
		if b, err := tds.DecodeSQLBatch(m.Payload, v); err == nil && m.Type == tds.PacketSQLBatch && m.Status&tds.StatusReset != 0 {
			b.Text = setContext + " " + b.Text
			m.Payload = b.Append(nil, v)
		}
	}}
	r, err := sc.compare(t.Context(), relay(t, s, leaky), options(), configs.PoolingTransaction, direct)
	if err != nil || r.Status != Failed || !strings.Contains(r.Detail, "(client 2") {
		t.Errorf("want the second client to see the state, got error %v and\n%v", err, r)
	}
}

// A server without TDS 7.1 must not end the run.
func TestTDS71ScenarioIsSkippedWithoutALogin(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	strict, refused := s, s
	strict.TLS.Mode = configs.BackendTLSStrict
	refused.Password = "wrong"
	for detail, s := range map[string]Server{"Encrypt=strict": strict, "login failed": refused} {
		direct, err := tds71ReleaseScenario().playDirectly(t.Context(), s, options())
		if err != nil {
			t.Fatal(err)
		}
		r, err := tds71ReleaseScenario().compare(t.Context(), s, options(), configs.PoolingTransaction, direct)
		if err != nil || r.Status != Skipped || !strings.Contains(r.Detail, detail) {
			t.Errorf("want skipped with %q, got error %v and\n%v", detail, err, r)
		}
	}
}

func TestWrongPasswordIsTriedOnce(t *testing.T) {
	server, s := embedded(t, sandbox.Options{})
	// The server's error repeats the user name, which here is also the password.
	s.User, s.Password = "hunter2", "hunter2"
	report, err := Run(t.Context(), s, options())
	if err == nil || report.Error != err.Error() || strings.Contains(report.Error, "hunter2") || !strings.Contains(report.Error, "Login failed") {
		t.Errorf("error %v, report %+v", err, report)
	}
	if n := server.Stats().FailedLogins; n != 1 {
		t.Errorf("%d failed logins, want 1", n)
	}
}

func TestInterruptKeepsEarlierResults(t *testing.T) {
	_, s := embedded(t, sandbox.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := options()
	o.Progress = func(Result, int, int) { cancel() }
	if report, err := Run(ctx, s, o); err == nil || report.Error != "interrupted" || len(report.Results) != 1 {
		t.Errorf("error %v, report %+v", err, report)
	}
}
