package atomicity

import (
	"crypto/rand"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/scripts/rig"
	"sluice.internal/sluice.git/tds"
)

// A server has an empty database for one site, and accepts unencrypted connections.
type server struct {
	address, user, password, database string
	library                           string // the name of the driver in logins
}

func embeddedServer(t *testing.T, releases *atomic.Int64, hidesCode bool) server {
	const database = "bank"
	s, err := sandbox.Start(sandbox.Options{
		Addr: "127.0.0.1:0", Databases: []string{database, otherDatabase}, Encryption: sandbox.EncryptionOff,
		Logins: map[string]sandbox.Login{rig.User: {Password: rig.Password, ExecuteOnly: hidesCode}},
		OnRollback: func(batch string, _ []string) {
			if strings.Contains(batch, releaseMark) {
				releases.Add(1)
			}
		},
	})
	must(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return server{address: s.Addr().String(), user: rig.User, password: rig.Password, database: database}
}

// externalMaster returns the master database of the external server.
func externalMaster(t *testing.T) server {
	dsn := testserver.DSN(t)
	password, _ := dsn.User.Password()
	return server{address: testserver.Unencrypted(t, dsn), user: dsn.User.Username(), password: password, database: "master"}
}

// skipUnsuitableServer skips the test if it cannot run on the external server.
func skipUnsuitableServer(t *testing.T) {
	if testserver.TLS(testserver.DSN(t)).Mode == configs.BackendTLSStrict {
		t.Skip("most programs use TDS 7.1, which cannot be used with encrypt=strict")
	}
	if externalMaster(t).run(t, "SELECT 1 WHERE CAST(SERVERPROPERTY('EngineEdition') AS int) = 5") > 0 {
		t.Skip("Azure SQL Database would charge for the test's databases")
	}
}

// externalServer creates a database, which is dropped when the test ends.
func externalServer(t *testing.T, releases *atomic.Int64) server {
	master := externalMaster(t)
	s := master
	s.database = "sluice_bank_" + strings.ToLower(rand.Text()[:12])
	master.createDatabase(t, s.database)
	t.Log("created the database", s.database)
	t.Cleanup(func() {
		master.run(t, "ALTER DATABASE "+s.database+" SET SINGLE_USER WITH ROLLBACK IMMEDIATE DROP DATABASE "+s.database)
	})
	s.address = testserver.CountReleases(t, master.address, releases)
	return s
}

// creatingDatabase makes the sites take turns. CREATE DATABASE locks model, and fails with error 1807 if it cannot.
var creatingDatabase sync.Mutex

func (s server) createDatabase(t *testing.T, name string) {
	creatingDatabase.Lock()
	defer creatingDatabase.Unlock()
	s.run(t, "CREATE DATABASE "+name)
}

// run runs a batch on a new connection, and returns the number of rows.
func (s server) run(t *testing.T, text string) int {
	c, err := s.connect(s.address, tds.V74)
	must(t, err)
	defer func() { _ = c.Close() }()
	r, err := query(c, text)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return r.Rows
}
