package node_test

import (
	"errors"
	"slices"
	"strings"
	"time"

	"sluice.internal/sluice.git/admin/remedy"
	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/refusal"
	"sluice.internal/sluice.git/observation/readiness"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// problems are the cases of TestRemedies.
func problems() []problem {
	return slices.Concat(objectPins(), statePins(), codePins(), unpooledLogins(), findings(), nonPinReasons())
}

type fixes = map[string]attempt

// releasableProblem returns a problem that one statement causes and another ends. text is the wording
// of the remedy.
func releasableProblem(reason, cause, text, release string, schema ...string) problem {
	return problem{reason: reason, schema: schema, cause: batches(cause), fixes: fixes{text: batches(cause, release)}}
}

// withRemedy adds a test of one remedy to p. text is the remedy's wording, and the attempt is what a
// user would do after following it.
func (p problem) withRemedy(text string, instead attempt) problem {
	p.fixes[text] = instead
	return p
}

func objectPins() []problem {
	const cursor, lock = " FOR SELECT 1 AS a OPEN c FETCH NEXT FROM c CLOSE c", "EXEC sp_getapplock @Resource = 'r', @LockMode = 'Shared', @LockOwner = "
	const static, readOnly = int32(8), int32(1)
	return []problem{
		releasableProblem("temp_table", "CREATE TABLE #t (a int CHECK (a > 0))", "Drop the temporary table after use.", "DROP TABLE #t", "CREATE PROCEDURE p AS CREATE TABLE #t (a int)").
			withRemedy("Create it inside the stored procedure that uses it.", batches("EXEC p")),
		releasableProblem("global_temp", "CREATE TABLE ##t (a int)", "Drop the global temporary table after use.", "DROP TABLE ##t").
			withRemedy("Use a permanent table.", batches("CREATE TABLE t (a int)")),
		releasableProblem("cursor", "DECLARE c CURSOR"+cursor, "Deallocate it after use.", "DEALLOCATE c").
			withRemedy("Declare the cursor LOCAL.", batches("DECLARE c CURSOR LOCAL"+cursor)),
		{
			reason: "cursor", cause: attempt{then: func(r *trial) { r.call(tds.ProcCursorOpen, 0, nil, "SELECT 1 AS a", static, readOnly, nil) }},
			fixes: fixes{"Run the query without a driver cursor, as a forward-only, read-only result set.": {then: func(r *trial) { r.call(tds.ProcExecuteSQL, 0, "SELECT 1 AS a") }}},
		},
		releasableProblem("app_lock", lock+"'Session'", "Call sp_releaseapplock after use.", "EXEC sp_releaseapplock @Resource = 'r', @LockOwner = 'Session'").
			withRemedy("Use @LockOwner = 'Transaction'.", batches("BEGIN TRAN", lock+"'Transaction'", "COMMIT")),
		// The emulator has no XML documents, so procedures of the same names stand in.
		releasableProblem("xml_document", "DECLARE @h int EXEC sp_xml_preparedocument @h OUTPUT, '<a/>'", "Call sp_xml_removedocument after use.", "EXEC sp_xml_removedocument 1",
			"CREATE PROCEDURE sp_xml_preparedocument @h int OUTPUT, @text varchar(9) AS SET @h = 1", "CREATE PROCEDURE sp_xml_removedocument @h int AS RETURN 0"),
		releasableProblem("open_key", "OPEN SYMMETRIC KEY k DECRYPTION BY CERTIFICATE c", "Close the key after use.", "CLOSE SYMMETRIC KEY k"),
		{
			reason: "prepared_statement", cause: batches("DECLARE @h int EXEC sp_prepare @h OUTPUT, N'', N'SELECT 1'"),
			fixes: fixes{"Prepare statements through the driver, not with sp_prepare inside a batch.": {then: func(r *trial) {
				r.call(tds.ProcExecute, 0, r.call(tds.ProcPrepare, 0, nil, "", "SELECT 1"))
			}}},
		},
	}
}

func statePins() []problem {
	all := []problem{
		releasableProblem("execute_as", "EXECUTE AS USER = 'ann'", "Run REVERT when the work is done.", "REVERT", "CREATE PROCEDURE p WITH EXECUTE AS 'ann' AS SELECT 1").
			withRemedy("Use a procedure WITH EXECUTE AS.", batches("EXEC p")),
		// The emulator has no sp_unsetapprole, so a procedure of that name stands in.
		releasableProblem("app_role", "EXEC sp_setapprole 'role', 'secret', 'none', 1", "Call sp_unsetapprole when the work is done.", "EXEC sp_unsetapprole 0x01",
			"CREATE PROCEDURE sp_unsetapprole @cookie varbinary(50) AS RETURN 0"),
		{reason: "dtc", cause: batches("BEGIN DISTRIBUTED TRAN", "SELECT 1"), fixes: fixes{"Use a local transaction.": batches("BEGIN TRAN", "SELECT 1", "COMMIT")}},
		releasableProblem("trace_flag", "DBCC TRACEON (4199)", "Run DBCC TRACEOFF after use.", "DBCC TRACEOFF (4199)").
			withRemedy("Use OPTION (QUERYTRACEON).", batches("SELECT 1 OPTION (QUERYTRACEON 4199)")),
		releasableProblem("identity_insert", "SET IDENTITY_INSERT t ON INSERT t (id) VALUES (7)", "Run SET IDENTITY_INSERT ... OFF after the insert.", "SET IDENTITY_INSERT t OFF",
			"CREATE TABLE t (id int IDENTITY, a int)"),
		releasableProblem("set_option", "SET STATISTICS XML ON", "Set the option back after use.", "SET STATISTICS XML OFF"),
		{reason: "set_option", cause: batches("DECLARE @n int = 2 + 3 SET ROWCOUNT @n"), fixes: fixes{"Set it to a constant.": batches("SET ROWCOUNT 5")}},
		releasableProblem("single_user", "ALTER DATABASE scratch SET SINGLE_USER", "Run ALTER DATABASE ... SET MULTI_USER when the work is done.", "ALTER DATABASE scratch SET MULTI_USER",
			"CREATE DATABASE scratch"),
		{reason: "rand_seed", cause: batches("SELECT RAND(42)"), fixes: fixes{
			"Call RAND() without a seed.": batches("SELECT RAND()"), "Seed it with CHECKSUM(NEWID()).": batches("SELECT RAND(CHECKSUM(NEWID()))"),
		}},
		{reason: "spid", schema: []string{"CREATE TABLE t (id int)"}, cause: batches("INSERT t VALUES (@@SPID)"), fixes: fixes{
			"Use SESSION_CONTEXT instead of storing @@SPID.":         batches("EXEC sp_set_session_context 'id', 7", "INSERT t VALUES (CAST(SESSION_CONTEXT(N'id') AS int))"),
			"Add spid to pins.silence, if the value is only logged.": batches("INSERT t VALUES (@@SPID)").with(silence("spid")),
		}},
	}
	for reason, readOnly := range map[string]string{"session_context": "", "session_context_readonly": ", @read_only = 1"} {
		set := func(key, value string) attempt {
			return batches("DECLARE @k sysname = CONCAT('ten', 'ant') EXEC sp_set_session_context " + key + ", N'" + value + "'" + readOnly)
		}
		all = append(all,
			problem{reason: reason, cause: set("@k", "acme"), fixes: fixes{"Use constant key names.": set("'tenant'", "acme")}},
			problem{reason: reason, cause: set("'tenant'", strings.Repeat("x", 1100)), fixes: fixes{"Keep the session context under 1 KiB.": set("'tenant'", strings.Repeat("x", 950))}})
	}
	return all
}

func silence(reason string) func(*configs.Config) {
	return func(c *configs.Config) { c.Buckets[0].Pins = &configs.Pins{Silence: []string{reason}} }
}

func pooling(mode configs.PoolingMode) func(*configs.Config) {
	return func(c *configs.Config) { c.Proxy.Pooling = mode }
}

const setBucketLogin = "Set the bucket's username and password to a login with VIEW DEFINITION."

func bucketLogin(c *configs.Config) {
	c.Buckets[0].Username, c.Buckets[0].Password = nodetest.User, nodetest.Password
}

func codePins() []problem {
	restricted := attempt{login: func(l *tds.Login7) { l.UserName = executeOnly }, batches: []string{"EXEC p"}}
	long := "SELECT 1 /*" + strings.Repeat(" ", 100_000) + "*/"
	streamed := func(c *configs.Config) { c.Proxy.MARSMemory = 0 }
	nested := long
	for range 4 {
		nested = "EXEC ('" + strings.ReplaceAll(nested, "'", "''") + "')"
	}
	return []problem{
		{reason: "unseen_code", schema: []string{"CREATE PROCEDURE p AS SELECT 1"}, cause: restricted, fixes: fixes{setBucketLogin: restricted.with(bucketLogin)}},
		{reason: "unseen_code", schema: []string{"CREATE PROCEDURE p WITH ENCRYPTION AS SELECT 1"}, cause: batches("EXEC p"), fixes: fixes{
			"List an encrypted or CLR module in pool.stateless_procedures, if it leaves no session state.": batches("EXEC p").with(func(c *configs.Config) { c.Pool.StatelessProcedures = "dbo.p" }),
			"Add unseen_code to pins.silence, if no unreadable code or dynamic SQL leaves session state.":  batches("EXEC p").with(silence("unseen_code")),
		}},
		{reason: "too_long", cause: batches(nested).with(streamed), fixes: fixes{"Send long SQL text as a batch, not as a string in EXEC.": batches(long).with(streamed)}},
	}
}

// unpooledLogins returns the problems of logins that are not pooled. Their symptom is a log entry,
// because the emulator rejects some of these logins.
func unpooledLogins() []problem {
	login := func(reason, text string, change func(*tds.Login7)) problem {
		return problem{reason: reason, cause: attempt{login: change}, fixes: fixes{text: {}}, symptom: func(r *trial) bool {
			return strings.Contains(r.node.Log.String(), reason) || r.loginErr == nil && r.node.InUse() > 0
		}}
	}
	withEnclave := func(c *tdstest.ServerConn) error {
		ack, _ := c.Login.Feature(tds.FeatureColumnEncryption)
		if ack[0] > 1 {
			ack = tds.AppendUTF16([]byte{ack[0], 3}, "VBS")
		}
		return tdstest.LoginOK(tds.FeatureExtAck{Features: []tds.Feature{{ID: tds.FeatureColumnEncryption, Data: ack}}}.Append(nil))(c)
	}
	encrypting := attempt{login: func(l *tds.Login7) { l.Features = []tds.Feature{{ID: tds.FeatureColumnEncryption, Data: []byte{3}}} }}
	return []problem{
		login("integrated_security", "Use a SQL Server login.", func(l *tds.Login7) { l.OptionFlags2, l.SSPI = tds.LoginIntegratedSecurity, []byte("ticket") }),
		login("federated_authentication", "Use a SQL Server login.", func(l *tds.Login7) { l.Features = []tds.Feature{{ID: tds.FeatureFedAuth, Data: []byte{3, 1, 2, 3}}} }),
		login("password_change", "Reconnect after the password has been changed.", func(l *tds.Login7) { l.OptionFlags3, l.NewPassword = tds.LoginChangePassword, "Another!123" }),
		login("user_instance", "Remove User Instance from the connection string.", func(l *tds.Login7) { l.OptionFlags3 = tds.LoginUserInstance }),
		login("attached_database_file", "Attach the database on the server, and remove AttachDBFilename from the connection string.", func(l *tds.Login7) { l.AtchDBFile = "app1.mdf" }),
		login("replication_login", "Remove Replication from the connection string, unless the client is a replication agent.", func(l *tds.Login7) { l.OptionFlags2 = 0x30 }),
		{
			reason: "secure_enclaves", cause: encrypting,
			server: tdstest.Script{
				tdstest.Begin(tdstest.Handshake{Encryption: tds.EncryptNotSupported}), withEnclave,
				tdstest.Serve(map[tds.PacketType]tdstest.Answer{tds.PacketSQLBatch: tdstest.DoneAnswer, tds.PacketRPC: tdstest.DoneAnswer}),
			},
			fixes: fixes{"Set pool.enclaves: false, if no client uses secure enclaves.": encrypting.with(func(c *configs.Config) { c.Pool.Enclaves = false })},
		},
	}
}

// gotError returns a symptom function that checks the last response for a Sluice error.
func gotError(cause refusal.Cause) func(*trial) bool {
	return func(r *trial) bool {
		e, failed := errors.AsType[*tds.ServerError](r.last.Err())
		return failed && e.Number == int32(cause)
	}
}

// runAsOtherClient runs a batch of another client.
func (r *trial) runAsOtherClient(text string) {
	other := r.node.Dial(r.t)
	if err := r.connect(other); err != nil {
		r.t.Fatal(err)
	}
	r.mustQuery(other, text)
}

// findings returns the problems that do not pin a client.
func findings() []problem {
	listUsers := attempt{then: func(r *trial) {
		r.runAsOtherClient("SELECT 1")
		r.last = r.query(r.Client, "EXEC sp_who")
	}}
	call := batches("EXEC p").with(pooling(configs.PoolingObserve))
	inTransaction := attempt{batches: []string{"BEGIN TRAN SELECT 1"}, then: func(r *trial) { r.last = r.query(r.Client, computedHostName) }}
	// Disable catalog queries, which could open a second connection for the other client to use.
	noCatalog := func(c *configs.Config) { c.Pool.Procedures = configs.ProceduresTrust }
	oneConnection := func(c *configs.Config) { c.Buckets[0].MaxConnections = 1 }
	const failing = "RAISERROR ('failed', 16, 1) "
	return []problem{
		{
			reason: readiness.ReasonUnread, schema: []string{"CREATE PROCEDURE p AS SELECT 1"}, cause: call, fixes: fixes{setBucketLogin: call.with(bucketLogin)},
			symptom: func(r *trial) bool { return len(findingsOf(fetchReport(r.t, r.node, ""), "shop")) > 0 },
		},
		{
			reason: readiness.ReasonHostName, cause: inTransaction,
			fixes:   fixes{"Only if clients get error 50038, set pool.match_host_name: true. Different hosts then share no connections, which can cost a server login per call.": inTransaction.with(func(c *configs.Config) { c.Pool.MatchHostName = true })},
			symptom: gotError(refusal.WrongHostName),
		},
		{
			reason: readiness.ReasonSPIDReturned, cause: attempt{config: noCatalog},
			fixes: fixes{"Only if clients get error 50047, set pins.raise: [spid].": {config: func(c *configs.Config) {
				c.Routes = []configs.Route{{AppName: "shop", Bucket: "b1", Pins: &configs.Pins{Raise: []string{"spid"}}}}
			}}, "Give the application a route with pooling: session, if it needs the server's own @@SPID.": {config: func(c *configs.Config) {
				c.Routes = []configs.Route{{AppName: "shop", Bucket: "b1", Pooling: configs.PoolingSession}}
			}}},
			symptom: func(r *trial) bool {
				r.last = r.query(r.Client, "SELECT status FROM sys.sysprocesses WHERE spid = "+queryInt(r.t, r.Client, "SELECT CAST(@@SPID AS int)"))
				return gotError(refusal.SPIDAlias)(r)
			},
		},
		{
			reason: "session_list", cause: listUsers, symptom: gotError(refusal.SessionList),
			fixes: fixes{
				"Give the application a route with pooling: session, if it counts or lists its users.": listUsers.with(pooling(configs.PoolingSession)),
				"Set pins.silence: [session_list], if it only monitors the server's connections.":      listUsers.with(silence("session_list")),
			},
		},
		{
			reason: readiness.ReasonEarlierValue, cause: attempt{config: oneConnection, then: func(r *trial) {
				r.query(r.Client, failing)
				r.runAsOtherClient("SELECT 1")
				r.last = r.query(r.Client, "SELECT @@ERROR")
			}},
			fixes: fixes{"Read @@ERROR and @@ROWCOUNT in the batch that sets them, to avoid error 50035.": {config: oneConnection, then: func(r *trial) {
				r.runAsOtherClient("SELECT 1")
				r.last = r.query(r.Client, failing+"SELECT @@ERROR")
			}}},
			symptom: gotError(refusal.ValueLost),
		},
	}
}

// nonPinReasons returns the problems for the reasons in SHOW POOLING that are not pins.
// TestReportStepsCanBeFollowed covers the steps of the report.
func nonPinReasons() []problem {
	query, open := batches("SELECT 1"), batches("BEGIN TRAN SELECT 1")
	enable := func(r *trial) {
		next := *r.node.Config
		next.Proxy.Pooling = configs.PoolingTransaction
		r.node.ReloadWith(r.t, &next)
	}
	reconnect := func(r *trial) {
		enable(r)
		nodetest.MustClose(r.t, r.Client)
		r.Client = r.node.Dial(r.t)
		r.loginErr = r.connect(r.Client)
		r.mustQuery(r.Client, "SELECT 1")
	}
	session, observe := pooling(configs.PoolingSession), pooling(configs.PoolingObserve)
	hold := func(d time.Duration) attempt {
		return batches("INSERT t VALUES (1)").with(func(c *configs.Config) { c.Pool.IdentityHold = d })
	}
	return []problem{
		{reason: remedy.SessionPooling, cause: query.with(session), fixes: fixes{
			"Set pooling: observe, reconnect the clients, and follow the steps of sluice report.": {config: observe, then: reconnect},
		}},
		{reason: remedy.Observed, cause: query.with(observe), fixes: fixes{"Follow the steps of sluice report to enable transaction pooling.": {config: observe, then: reconnect}}},
		{reason: remedy.EarlierLogin, cause: attempt{config: session, then: enable}, fixes: fixes{
			"Reconnect the client, unless its route has another pooling mode.": {config: session, then: reconnect},
		}},
		{reason: remedy.IdleInTransaction, cause: open, fixes: fixes{
			"Commit sooner.": batches("BEGIN TRAN SELECT 1", "COMMIT"),
			"Set idle_transaction_timeout, if the applications can reconnect.": open.with(func(c *configs.Config) { c.Proxy.IdleTransactionTimeout = time.Second }),
		}},
		{reason: remedy.IdentityHold, schema: []string{"CREATE TABLE t (a int)"}, cause: hold(time.Hour), fixes: fixes{"Lower pool.identity_hold.": hold(time.Millisecond)}},
	}
}
