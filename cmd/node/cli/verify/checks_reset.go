package verify

import (
	"crypto/rand"
	"strings"

	"sluice.internal/sluice.git/tds"
)

const (
	createTemp    = "CREATE TABLE #sluice_verify (n int)"
	tempExists    = "SELECT CASE WHEN OBJECT_ID('tempdb..#sluice_verify') IS NULL THEN 0 ELSE 1 END"
	setOptions    = "SET DATEFIRST 3 SET LOCK_TIMEOUT 4321 SET XACT_ABORT ON"
	readOptions   = "SELECT @@DATEFIRST SELECT @@LOCK_TIMEOUT SELECT @@OPTIONS"
	setContext    = "SET CONTEXT_INFO 0x51"
	readContext   = "SELECT CASE WHEN SUBSTRING(CONTEXT_INFO(), 1, 1) = 0x51 THEN 1 ELSE 0 END"
	setKey        = "EXEC sp_set_session_context N'sluice_verify', 7"
	readKey       = "SELECT ISNULL(CAST(SESSION_CONTEXT(N'sluice_verify') AS int), 0)"
	setLevel      = "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"
	readLevel     = "SELECT CAST(transaction_isolation_level AS int) FROM sys.dm_exec_sessions WHERE session_id = @@SPID"
	setIdentity   = "DECLARE @i TABLE (n numeric(38,0) IDENTITY(7,1)) INSERT @i DEFAULT VALUES"
	readIdentity  = "SELECT ISNULL(CAST(SCOPE_IDENTITY() AS int), 0) SELECT ISNULL(CAST(@@IDENTITY AS int), 0)"
	readDatabase  = "SELECT DB_NAME()"
	readUser      = "SELECT USER_NAME()"
	readTranCount = "SELECT @@TRANCOUNT"
	readRandom    = "SELECT CAST(RAND() * 2000000000 AS int)"
	seedRandom    = "DECLARE @f float SET @f = RAND(7)"
	readOpenKeys  = "SELECT COUNT(*) FROM sys.openkeys"

	fetchNoRow = "DECLARE @n int DECLARE sluice_verify CURSOR LOCAL STATIC FOR SELECT 0 WHERE 1 = 0" +
		" OPEN sluice_verify FETCH NEXT FROM sluice_verify INTO @n CLOSE sluice_verify DEALLOCATE sluice_verify"
)

// resetChecks test which session state one client can leave behind for the next.
func resetChecks() []check {
	lock := "N'sluice_verify_" + rand.Text() + "'" // unique, so that it blocks no other session
	// The password protects a temporary key that encrypts nothing.
	password := "'a1!" + rand.Text() + "'"
	createKey := "CREATE SYMMETRIC KEY #sluice_verify WITH ALGORITHM = AES_256 ENCRYPTION BY PASSWORD = " + password
	openKey := "OPEN SYMMETRIC KEY #sluice_verify DECRYPTION BY PASSWORD = " + password
	tds71 := clearedByResetCheck("reset-tds71", "temporary tables and SET options with TDS 7.1", createTemp+" "+setOptions, tempExists+" "+readOptions)
	tds71.tds71, tds71.remedy = true, directTDS71
	return []check{
		{
			id: "reset-acknowledged", title: "A reset is acknowledged before any output",
			consequence: "Sluice cannot confirm resets, so it closes connections instead of reusing them.", remedy: noPooling,
			run: func(p *probe) {
				r := p.reset("SELECT 1")
				p.require(r.announced(tds.EnvResetConnection), "the response has no ENVCHANGE 18")
				p.require(!r.resetLate, "ENVCHANGE 18 came after the result set")
				p.expect("the request with the reset", r, "1")
			},
		},
		clearedByResetCheck("reset-temp-tables", "temporary tables", createTemp, tempExists).withRemedy(notReused),
		clearedByResetCheck("reset-transaction", "an open transaction", "BEGIN TRAN", readTranCount).withRemedy(cleanedUp),
		clearedByResetCheck("reset-set-options", "SET options", setOptions, readOptions),
		clearedByResetCheck("reset-language", "SET LANGUAGE", "IF @@LANGUAGE = N'Deutsch' SET LANGUAGE us_english ELSE SET LANGUAGE Deutsch", "SELECT @@LANGUAGE"),
		{
			id: "reset-database", title: "A reset returns to the login's database",
			consequence: "A client's requests can run in the database that the previous client selected.", remedy: databaseRestored,
			run: func(p *probe) { p.clearedByReset(p.useOther(), readDatabase) },
		},
		clearedByResetCheck("reset-context-info", "CONTEXT_INFO", setContext, readContext).withRemedy(cleanedUp),
		clearedByResetCheck("reset-session-context", "the session context", setKey, readKey).withRemedy(notReused),
		clearedByResetCheck("reset-read-only-context", "read-only session context keys", setKey+", 1", readKey).withRemedy(notReused),
		clearedByResetCheck("reset-cursors", "global cursors", "DECLARE sluice_verify CURSOR GLOBAL FOR SELECT 1 OPEN sluice_verify", "SELECT CURSOR_STATUS('global', 'sluice_verify')").withRemedy(notReused),
		clearedByResetCheck("reset-app-locks", "session-owned application locks",
			"EXEC sp_getapplock @Resource = "+lock+", @LockMode = 'Exclusive', @LockOwner = 'Session', @LockTimeout = 0",
			"SELECT APPLOCK_MODE('public', "+lock+", 'Session')").withRemedy(notReused),
		clearedByResetCheck("reset-identity", "@@IDENTITY and SCOPE_IDENTITY()", setIdentity, readIdentity),
		clearedByResetCheck("reset-fetch-status", "@@FETCH_STATUS", fetchNoRow, "SELECT @@FETCH_STATUS"),
		{
			id: "reset-prepared", title: "A reset frees prepared statement handles",
			consequence: "Prepared statements accumulate on the server for as long as a connection lives.", remedy: shorterLifetime,
			run: func(p *probe) {
				handle := p.setup(p.prepare("SELECT @p", 1)).handle
				p.setup(p.execute(handle, 2))
				p.reset("SELECT 1")
				p.require(len(p.execute(handle, 3).errors) > 0, "the handle still works after the reset")
				p.passWithDetail(p.prepare("SELECT @p + 1", 1).handle == handle, "handle numbers restart after a reset", "handle numbers continue after a reset")
			},
		},
		{
			id: "reset-temp-keys", title: "A reset drops temporary symmetric keys",
			consequence: "The next client of the same login can open a temporary key (#k) if it knows the password, and cannot create one with that name.", remedy: noSharing,
			run: func(p *probe) {
				p.setup(p.batch(createKey))
				p.setup(p.batch(openKey))
				p.require(len(p.reset(openKey).errors) > 0, "the key can still be opened after the reset")
			},
		},
		{
			id: "reset-rpc", title: "An RPC of sp_reset_connection resets the session",
			consequence: "A driver that resets by this RPC keeps state that Sluice considers cleared.", remedy: featureInSessionPooling,
			run: func(p *probe) {
				query := tempExists + " " + readOptions
				before := p.change(createTemp+" "+setOptions, query)
				r := p.setup(p.call("sp_reset_connection"))
				p.expect("after the reset", p.batch(query), before)
				p.passWithDetail(r.announced(tds.EnvResetConnection), "the response has ENVCHANGE 18", "the response has no ENVCHANGE 18")
			},
		},
		tds71,
		cleanupCheck("cleanup-isolation-level", "the isolation level", setLevel, readLevel, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED"),
		cleanupCheck("cleanup-open-keys", "open symmetric keys", createKey+" "+openKey, readOpenKeys, "CLOSE ALL SYMMETRIC KEYS"),
		{
			id: "cleanup-rand-seed", title: "Sluice's cleanup replaces the seed of RAND",
			consequence: "A client that seeds RAND can predict the next client's RAND() values.", remedy: noSharing,
			run: func(p *probe) {
				p.setup(p.batch(seedRandom))
				seeded := p.setup(p.batch(readRandom)).String()
				p.batch(seedRandom)
				if p.batch(readRandom).String() != seeded {
					p.decide(Skipped, "the seed does not outlast its batch on this server")
				}
				p.batch(seedRandom)
				kept := p.reset(readRandom).String() == seeded
				p.batch(seedRandom)
				p.expect("the cleanup", p.reset("DECLARE @f float SET @f = RAND(CHECKSUM(NEWID()))"), "")
				p.require(p.batch(readRandom).String() != seeded, "RAND() continues the seeded sequence")
				p.passWithDetail(kept, keptByReset, clearedByReset)
			},
		},
	}
}

const (
	keptByReset    = "a reset alone does not clear this"
	clearedByReset = "a reset alone also clears this"
)

// clearedByResetCheck returns a check that a reset undoes the given statement. The query reads
// the affected state.
func clearedByResetCheck(id, state, set, query string) check {
	return check{
		id: id, title: "A reset clears " + state,
		consequence: "The next client of the same login can inherit " + state + ".", remedy: noSharing,
		run: func(p *probe) { p.clearedByReset(set, query) },
	}
}

func (c check) withRemedy(r remedy) check {
	c.remedy = r
	return c
}

func (p *probe) clearedByReset(set, query string) {
	before := p.change(set, query)
	p.expect("after the reset", p.reset(query), before)
}

// cleanupCheck returns a check for session state that Sluice clears with SQL, because a reset alone
// may not clear it. The check creates the state, and sends the cleanup statement together with a
// reset, as backend.Conn.Clean does. The state must then be gone. The check also notes whether a reset
// alone would have been enough.
func cleanupCheck(id, state, set, query, cleanup string) check {
	c := clearedByResetCheck(id, state, set, query)
	c.title = "Sluice's cleanup clears " + state
	c.run = func(p *probe) {
		before := p.change(set, query)
		p.expect("the cleanup", p.reset(cleanup), "")
		p.expect("after the cleanup", p.batch(query), before)
		p.batch(set)
		if p.batch(query).String() != before {
			p.passWithDetail(p.reset(query).String() != before, keptByReset, clearedByReset)
		}
	}
	return c
}

// useOther returns a USE statement for a database that every login can enter, other than
// the login's own.
func (c *client) useOther() string {
	if strings.EqualFold(c.conn.Answer.Database, "tempdb") {
		return "USE master"
	}
	return "USE tempdb"
}
