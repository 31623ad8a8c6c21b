package leak

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
	"sluice.internal/sluice.git/tds/tdstest"
)

// storedCode are the procedures and triggers that all clients run, in database
// app1 of every server.
var storedCode = []string{
	"CREATE PROCEDURE leak_quiet AS SET DATEFIRST 3 SELECT @@DATEFIRST",
	"CREATE PROCEDURE leak_info AS SET CONTEXT_INFO 0x51",
	"CREATE PROCEDURE leak_key @v nvarchar(20) AS EXEC sp_set_session_context N'k0', @v",
	"CREATE PROCEDURE leak_lock AS EXEC sp_getapplock @Resource = 'r0', @LockMode = 'Shared', @LockOwner = 'Session', @LockTimeout = 60000",
	"CREATE PROCEDURE leak_unlock AS EXEC sp_releaseapplock @Resource = 'r0', @LockOwner = 'Session'",
	"CREATE PROCEDURE leak_open AS OPEN SYMMETRIC KEY k0 DECRYPTION BY CERTIFICATE c",
	"CREATE PROCEDURE leak_open_inside AS EXEC leak_open",
	"CREATE PROCEDURE leak_close AS CLOSE ALL SYMMETRIC KEYS",
	"CREATE PROCEDURE leak_begins AS BEGIN TRAN",
	"CREATE PROCEDURE leak_makes @v nvarchar(20) AS DECLARE @s nvarchar(200) = N'SET CONTEXT_INFO 0x' + @v EXEC (@s)",
	"CREATE PROCEDURE leak_runs @s nvarchar(200) AS EXEC (@s)",
	"CREATE PROCEDURE leak_hidden WITH ENCRYPTION AS EXEC sp_set_session_context N'k2', N'hidden'",
	"CREATE TABLE leak_marked (a int)", "CREATE TABLE leak_keyed (a int)",
	"CREATE TRIGGER leak_marks ON leak_marked AFTER INSERT, DELETE AS SET CONTEXT_INFO 0x52",
	"CREATE TRIGGER leak_keys ON leak_keyed AFTER INSERT AS EXEC leak_key N'trigger'",
}

const keyPassword = "'Leak-oracle-key-1'"

// symmetricKeys creates the keys that clients open. The emulator accepts any key's name.
var symmetricKeys = []string{
	"CREATE MASTER KEY ENCRYPTION BY PASSWORD = " + keyPassword,
	"CREATE CERTIFICATE c WITH SUBJECT = 'leak oracle'",
	"CREATE SYMMETRIC KEY k0 WITH ALGORITHM = AES_256 ENCRYPTION BY CERTIFICATE c",
	"CREATE SYMMETRIC KEY k1 WITH ALGORITHM = AES_256 ENCRYPTION BY PASSWORD = " + keyPassword,
}

// sameNameUsers are two contained users with the same name in different databases.
var sameNameUsers = []sandbox.ContainedUser{{Database: "app1", Name: "tenant", Password: "of the first"}, {Database: "app2", Name: "tenant", Password: "of the second"}}

var stateOps = []op{
	text("stored-code", func(p *player) string {
		return "EXEC app1.dbo." + pickRandom(p.r, "leak_quiet", "leak_quiet", "leak_info", "leak_key N'"+fmt.Sprint(p.r.IntN(9))+"'", "leak_lock", "leak_unlock",
			"leak_open", "leak_open_inside", "leak_close", "leak_begins", "leak_makes N'2"+fmt.Sprint(p.r.IntN(9))+"'", "leak_runs N'SET CONTEXT_INFO 0x31'", "leak_hidden")
	}),
	text("trigger", func(p *player) string {
		return pickRandom(p.r, "INSERT app1.dbo.leak_marked VALUES (1)", "DELETE m FROM app1.dbo.leak_marked m WHERE a = -1", "INSERT INTO app1.dbo.leak_keyed VALUES (1)")
	}),
	text("key", func(p *player) string {
		return pickRandom(p.r, "OPEN SYMMETRIC KEY k0 DECRYPTION BY CERTIFICATE c", "OPEN SYMMETRIC KEY k1 DECRYPTION BY PASSWORD = "+keyPassword,
			"CLOSE SYMMETRIC KEY k0", "CLOSE SYMMETRIC KEY k1", "CLOSE ALL SYMMETRIC KEYS")
	}),
	text("encrypt", func(*player) string {
		return "SELECT DATALENGTH(ENCRYPTBYKEY(KEY_GUID('k0'), 'a')), DATALENGTH(ENCRYPTBYKEY(KEY_GUID('k1'), 'b'))" // SQL Server's ciphertext is random
	}),
	text("error-in-the-middle", func(p *player) string {
		before := pickRandom(p.r, fmt.Sprint("SET DATEFIRST ", 1+p.r.IntN(7)), "EXEC sp_set_session_context N'k1', N'before'", "SET CONTEXT_INFO 0x61", "CREATE TABLE #mine (a int)",
			"USE app2", "OPEN SYMMETRIC KEY k0 DECRYPTION BY CERTIFICATE c", "BEGIN TRAN", "EXEC app1.dbo.leak_lock", "SET XACT_ABORT ON")
		fails := pickRandom(p.r, "SELECT 1/0", "SELECT * FROM nowhere_at_all", "SELECT CAST('x' AS int)", "THROW 51000, 'thrown', 1", "EXEC no_such_procedure")
		return before + " " + fails + pickRandom(p.r, " SET LOCK_TIMEOUT 600011", " SET TEXTSIZE 1007", " EXEC sp_set_session_context N'k1', N'after'", " DROP TABLE #mine", "")
	}),
	{"reference", (*player).runReferenceEntry},
	{"reference", (*player).runReferenceEntry},
	{"reference", (*player).runReferenceEntry},
	{"insert-none", (*player).insertNone},
	{"exclusive-lock", (*player).exclusiveLock},
	{"reset-cancelled", (*player).resetCancelled},
	{"left-open", (*player).abandonTransaction},
	{"single-user", (*player).singleUser},
	{"namesake", (*player).logInAsSameNameUser},
}

// installStoredCode creates the stored code on a server.
func installStoredCode(t *testing.T, addr string, login tds.Login7) {
	t.Helper()
	s := side{addr: addr}
	login.Database, login.Version, login.OptionFlags2 = "app1", tds.V74, tds.LoginODBC
	if err := s.connect(login); err != nil {
		t.Fatal(err)
	}
	setup := storedCode
	if external() {
		setup = slices.Concat(symmetricKeys, storedCode)
	}
	for _, text := range setup {
		switch r, err := s.client.Query(text); {
		case err != nil:
			t.Fatal(text, err)
		case r.Err() == nil || r.Errors()[0].Number == 2714: // the object already exists
		case external(): // a call then gets the same error on both servers
			t.Logf("never succeeded: %s: %v", text, r.Err())
		default:
			t.Fatal(text, r.Err())
		}
	}
	_ = s.client.Close()
}

// insertNone inserts no row and queries the identity value. Through the node, the result may be the
// client's last value, no value after a session recovery, or an error. It must never be another
// client's value.
func (p *player) insertNone() error {
	if err := p.batch("INSERT app1.dbo.%s (v) SELECT 1 WHERE 1 = 0", p.table()); err != nil {
		return err
	}
	const text = "SELECT ISNULL(CAST(SCOPE_IDENTITY() AS bigint), -1)"
	both, err := p.sendAndCompare(comparedRequest{what: text, mayDiffer: true, mayBeRefused: true, send: func(c *tdstest.Client, _ int) error { return c.Batch(text, 0) }})
	if err != nil {
		return err
	}
	if both[0].Err() != nil {
		p.run.exceptions.add(exceptIdentity)
		return p.reconnect() // a refused read marks the client, so its next write would be refused too
	}
	through, err := tds.Texts(both[0].Message.Payload, p.login.Version, false)
	if err != nil {
		return err
	}
	alone, err := tds.Texts(both[1].Message.Payload, p.login.Version, false)
	if err != nil {
		return err
	}
	p.countResponse()
	if slices.Equal(through, alone) {
		return nil
	}
	p.run.exceptions.add(exceptIdentity)
	if !slices.Equal(through, []string{"-1"}) {
		return fmt.Errorf("%s: %s through the node, %s alone", text, through, alone)
	}
	return nil
}

// holders records which client holds each contested exclusive lock.
type holders struct {
	mu sync.Mutex
	by map[string]int
}

// exclusiveLock acquires an exclusive lock, does other work, and releases the lock.
func (p *player) exclusiveLock() error {
	if !p.run.faultFree() || p.sides[0].client.Transaction != 0 {
		return nil // a killed client loses the lock before it notices
	}
	// Draw these random numbers even if the lock is denied, so that a seed always gives the same programs.
	name, number := fmt.Sprint("x", p.r.IntN(3)), p.r.IntN(100)
	take := func(resource string) string {
		return "DECLARE @r int EXEC @r = sp_getapplock '" + resource + "', 'Exclusive', 'Session', 0 SELECT CONCAT(@r, ' ', DB_NAME())"
	}
	// The direct side has no contention: each client uses its own lock name there.
	a := comparedRequest{what: take(name), mayDiffer: true, send: func(c *tdstest.Client, side int) error {
		return c.Batch(take(fmt.Sprint(name, map[int]string{1: fmt.Sprint(" of ", p.clientIndex)}[side])), 0)
	}}
	both, err := p.sendAndCompare(a)
	if err != nil || both[0].Err() != nil || both[1].Err() != nil {
		return err
	}
	got, err := tds.Texts(both[0].Message.Payload, p.login.Version, false)
	if err != nil || len(got) != 1 {
		return nil // FMTONLY, ROWCOUNT or a similar option suppressed the row
	}
	p.countResponse()
	status, database, _ := strings.Cut(got[0], " ")
	has := status == "0" || status == "1"
	h, key := &p.run.locked, name+" of "+database // each database has its own application locks
	if has {
		h.mu.Lock()
		other, taken := h.by[key]
		h.by[key] = p.clientIndex
		h.mu.Unlock()
		if taken {
			return fmt.Errorf("clients %d and %d have the lock %s", other, p.clientIndex, key)
		}
		if err := p.batch("SELECT %d", number); err != nil {
			return err
		}
		h.mu.Lock()
		delete(h.by, key)
		h.mu.Unlock()
	}
	release := func(resource string) string {
		return "IF APPLOCK_MODE('public', '" + resource + "', 'Session') <> 'NoLock' EXEC sp_releaseapplock '" + resource + "', 'Session'"
	}
	_, err = p.sendAndCompare(comparedRequest{what: release(name), mayDiffer: true, send: func(c *tdstest.Client, side int) error {
		return c.Batch(release(fmt.Sprint(name, map[int]string{1: fmt.Sprint(" of ", p.clientIndex)}[side])), 0)
	}})
	return err
}

// abandonTransaction disconnects with an open transaction. Every tenth client does this.
func (p *player) abandonTransaction() error {
	if p.clientIndex%10 != 0 {
		return nil
	}
	if err := p.runUncompared("SET IMPLICIT_TRANSACTIONS OFF IF @@TRANCOUNT = 0 BEGIN TRAN UPDATE app1.dbo." + p.table() + " SET v = v"); err != nil {
		return err
	}
	return p.reconnect()
}

// singleUser uses a database in single-user mode for a while.
func (p *player) singleUser() error {
	if p.sides[0].client.Transaction != 0 {
		return nil
	}
	own := p.objectName("own", p.tableGeneration)
	for _, text := range []string{
		"CREATE DATABASE " + own, "USE " + own, "ALTER DATABASE " + own + " SET SINGLE_USER WITH ROLLBACK IMMEDIATE",
		"SELECT DB_NAME(), DATABASEPROPERTYEX('" + own + "', 'UserAccess')", "CREATE TABLE t (a int) INSERT t VALUES (1)", "USE app1", "USE " + own,
		"SELECT COUNT(*) FROM t", "ALTER DATABASE " + own + " SET MULTI_USER", "SELECT COUNT(*) FROM t", "USE app1", "DROP DATABASE " + own,
	} {
		if err := p.batch("%s", text); err != nil {
			return err
		}
	}
	return nil
}

// logInAsSameNameUser logs in as a contained user, with its own password or with that of the user of the same
// name in another database.
func (p *player) logInAsSameNameUser() error {
	if p.run.pooledServer == nil || !p.run.faultFree() || p.r.IntN(4) > 0 {
		return nil
	}
	who, other := pickRandom(p.r, sameNameUsers...), pickRandom(p.r, sameNameUsers...)
	login := p.login
	login.Features = nil // removes features such as an access token
	login.Database, login.UserName, login.Password = who.Database, who.Name, other.Password
	p.note(fmt.Sprintf("login as %s of %s, with the password %s", who.Name, who.Database, other.Password))
	p.leave() // keeping one backend while waiting for another could deadlock
	var refused [2]bool
	for i := range p.sides {
		s := side{addr: p.sides[i].addr}
		err := s.connect(login)
		if refused[i] = err != nil; err == nil {
			_ = s.client.Close()
		}
	}
	p.countResponse()
	if refused[0] != refused[1] || refused[0] != (who != other) {
		return fmt.Errorf("login of %v with the password of %v: refused %v", who, other, refused)
	}
	return p.reconnect()
}

// resetCancelled cancels a request that asks for a reset. The reset must still take effect.
func (p *player) resetCancelled() error {
	const text = "SELECT 1"
	p.note("reset, cancelled")
	p.handles, p.cursors = nil, nil
	c := p.sides[0].client
	hadTransaction := c.Transaction != 0
	c.Transaction = 0
	if r := c.Recovery; r != nil { // like SqlClient, which does not wait for the acknowledgement
		r.Data.Current.Database, r.Data.Current.Language = "", ""
	}
	long := p.maybePad(text)
	if err := c.Batch(long, tds.StatusReset); err != nil {
		return p.connectionLostError(text, err)
	}
	p.pause()
	if err := c.Attention(); err != nil {
		return p.connectionLostError(text, err)
	}
	if _, err := readAttentionAck(c, false); err != nil {
		return p.connectionLostError("reset, cancelled", err)
	}
	p.run.exceptions.add(exceptCancelled)
	alone := comparedRequest{what: text, send: func(c *tdstest.Client, _ int) error {
		c.Transaction = 0
		return c.Batch(text, tds.StatusReset)
	}}
	if _, err := p.sides[1].send(&alone, 1); err != nil {
		return fmt.Errorf("%s: alone: %w", text, err)
	}
	// On a busy machine the cancel counts as a timeout, whose mark would refuse DBCC. A retry ends that mark, but the
	// first request must already see the reset. If the node applied the reset after the cancel, that response reports the rollback.
	state := p.maybePad(selectState)
	first := comparedRequest{what: selectState, lateRollback: hadTransaction, send: func(c *tdstest.Client, _ int) error { return c.Batch(state, 0) }}
	if _, err := p.sendAndCompare(first); err != nil {
		return err
	}
	retry := comparedRequest{what: text, send: func(c *tdstest.Client, _ int) error { return c.Batch(long, 0) }}
	if _, err := p.sendAndCompare(retry); err != nil {
		return err
	}
	return p.queryState()
}
