package leak

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/internal/testing/testserver"
	"sluice.internal/sluice.git/sandbox"
	"sluice.internal/sluice.git/tds"
)

// external reports whether the oracle runs on servers that the test does not start.
func external() bool { return *flagExternal || *flagServer != "" }

// needsEmbedded skips a test that cannot run on an external server.
func needsEmbedded(t *testing.T, why string) {
	t.Helper()
	if external() {
		t.Skip("needs the embedded server: " + why)
	}
}

// needsOwnDatabases skips a test that cannot use the fixed databases of -leak.server.
func needsOwnDatabases(t *testing.T) {
	t.Helper()
	if *flagServer != "" {
		t.Skip("needs new databases: use -leak.external instead of -leak.server")
	}
}

// skipStrictTDS71 skips a test of TDS 7.1 if the server is reached with TDS 8.0.
func skipStrictTDS71(t *testing.T, legacy bool) {
	t.Helper()
	if legacy && *flagExternal && testserver.TLS(testserver.DSN(t)).Mode == configs.BackendTLSStrict {
		t.Skip("TDS 7.1 cannot be used with encrypt=strict")
	}
}

// twoServers uses one running server for pooled connections, and another for direct ones.
func (x *trial) twoServers(t *testing.T) configs.Bucket {
	t.Helper()
	user, password, _ := strings.Cut(*flagLogin, ":")
	x.users = []account{{user, password}}
	x.directAddrs = []string{*flagTwin}
	x.tag = "_" + strconv.FormatInt(time.Now().Unix(), 36) // tables of earlier runs are still there
	for _, addr := range []string{*flagServer, *flagTwin} {
		for _, db := range []string{"app1", "app2"} {
			if _, err := x.administer(addr, "IF DB_ID('"+db+"') IS NULL CREATE DATABASE "+db); err != nil {
				t.Fatal(addr, err)
			}
		}
	}
	return x.bucketAt(t, *flagServer)
}

// oneServer makes one running server look like two. Each side reaches it through a relay
// that gives the side its own databases, global temporary tables and locks.
func (x *trial) oneServer(t *testing.T) configs.Bucket {
	t.Helper()
	password, _ := x.server.User.Password()
	x.users = []account{{x.server.User.Username(), password}}
	if q := x.server.Query(); q.Get("user2") != "" {
		x.users = append(x.users, account{q.Get("user2"), q.Get("password2")})
	}
	x.tag = "_leak00000000"
	server := testserver.Unencrypted(t, x.server)
	const azureSQLDatabase = "5"
	if edition, _ := x.administer(server, "SELECT CAST(SERVERPROPERTY('EngineEdition') AS int)"); slices.Contains(edition, azureSQLDatabase) {
		t.Skip("Azure SQL Database has no USE, and would charge for the oracle's databases")
	}
	var addrs [2]string
	for side, server := range []string{server, cmp.Or(*flagTwin, server)} {
		id := strings.ToLower(rand.Text())
		tag := "_leak" + id[:8]
		prefix := "z" + id[:2] // both sides may get the same prefix, so they append different digits
		names := map[string]string{x.tag: tag, "app1": prefix + strconv.Itoa(2*side+1), "app2": prefix + strconv.Itoa(2*side+2)}
		for _, db := range []string{names["app1"], names["app2"]} {
			// An existing database of this name makes CREATE fail, so it is never used or dropped.
			if _, err := x.administer(server, "CREATE DATABASE "+db+x.databaseOptions); err != nil {
				t.Fatalf("cannot create the database %s: %v", db, err)
			}
			t.Log("created the database", db)
			t.Cleanup(func() { x.dropDatabases(t, server, "name = '"+db+"'") })
			x.admitRestricted(t, server, db)
			if x.readers {
				if _, err := x.administer(server, "ALTER DATABASE "+db+" SET ALLOW_SNAPSHOT_ISOLATION ON"); err != nil {
					t.Fatalf("cannot allow snapshot isolation in %s: %v", db, err)
				}
			}
		}
		t.Cleanup(func() { x.dropDatabases(t, server, "name LIKE 'own%"+tag+"'") })
		if *flagTwin != "" { // messages contain the server's name
			name, err := x.administer(server, "SELECT @@SERVERNAME")
			if err != nil || len(name) != 1 {
				t.Fatalf("cannot read the server's name: %v", err)
			}
			names[strings.Repeat("~", len(name[0]))] = name[0]
		}
		addrs[side] = renamingRelay(t, server, names)
	}
	if x.readers {
		addrs[0] = x.releases.WatchExternal(t, addrs[0])
	}
	x.directAddrs = []string{addrs[1]}
	if x.oneWriter = x.sidesBlockEachOther(t, addrs); x.oneWriter {
		t.Log("this server allows only one writer at a time: transactions end with their step, and left-open and vanish are skipped")
		x.ops = slices.DeleteFunc(x.ops, func(o op) bool { return o.name == "left-open" || o.name == "vanish" })
		if x.readers {
			t.Run("writes and locks", func(t *testing.T) {
				t.Skip("this server allows only one writer at a time, so a client's two sides would block each other")
			})
		}
	}
	return x.bucketAt(t, addrs[0])
}

// admitRestricted lets the second login, if there is one, create and use tables in a database.
func (x *trial) admitRestricted(t *testing.T, server, database string) {
	t.Helper()
	for _, u := range x.users[1:] {
		const grants = "USE %s; CREATE USER %[2]s FOR LOGIN %[2]s; GRANT EXECUTE TO %[2]s; ALTER ROLE db_datareader ADD MEMBER %[2]s; " +
			"ALTER ROLE db_datawriter ADD MEMBER %[2]s; ALTER ROLE db_ddladmin ADD MEMBER %[2]s"
		if _, err := x.administer(server, fmt.Sprintf(grants, database, "["+strings.ReplaceAll(u.name, "]", "]]")+"]")); err != nil {
			t.Fatalf("cannot give %s access to %s: %v", u.name, database, err)
		}
	}
}

// sidesBlockEachOther reports whether an open transaction blocks writes to other databases,
// as it does on the embedded server. A client would then wait for itself.
func (x *trial) sidesBlockEachOther(t *testing.T, addrs [2]string) bool {
	t.Helper()
	const lockTimeout = 1222
	for _, addr := range addrs {
		s := side{addr: addr}
		if err := s.connect(x.login("app1")); err != nil {
			t.Fatal(err)
		}
		defer func() { _ = s.client.Close() }()
		r, err := s.client.Query("SET LOCK_TIMEOUT 100 CREATE TABLE leak_probe (a int) BEGIN TRAN INSERT leak_probe VALUES (1)")
		if err == nil && r.Err() != nil && r.Errors()[0].Number == lockTimeout {
			return true
		}
		if err = cmp.Or(err, r.Err()); err != nil {
			t.Fatal(err)
		}
	}
	return false
}

func (x *trial) login(database string) tds.Login7 {
	return tds.Login7{UserName: x.users[0].name, Password: x.users[0].password, Database: database, Version: tds.V74, OptionFlags2: tds.LoginODBC}
}

func (x *trial) bucketAt(t *testing.T, addr string) configs.Bucket {
	t.Helper()
	a, err := net.ResolveTCPAddr("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return configs.Bucket{ID: "bucket-001", Host: a.IP.String(), Port: a.Port, Databases: []string{"app1"}, MaxConnections: x.backends}
}

// dropDatabases drops the databases that match a condition on sys.databases.
func (x *trial) dropDatabases(t *testing.T, server, where string) {
	t.Helper()
	names, err := x.administer(server, "SELECT CAST(name AS nvarchar(128)) FROM sys.databases WHERE "+where)
	if err != nil {
		t.Errorf("cannot list the databases with %s: %v", where, err)
	}
	for _, name := range names {
		if _, err := x.administer(server, "DROP DATABASE "+name); err != nil {
			t.Errorf("cannot drop the database %s: %v", name, err)
		}
	}
}

// administer runs a batch in master and returns its rows.
func (x *trial) administer(addr, sql string) ([]string, error) {
	s := side{addr: addr}
	if err := s.connect(x.login("master")); err != nil {
		return nil, err
	}
	defer func() { _ = s.client.Close() }()
	r, err := s.client.Query(sql)
	if err = cmp.Or(err, r.Err()); err != nil || r.Rows == 0 {
		return nil, err
	}
	return tds.Texts(r.Message.Payload, tds.V74, false)
}

// One server serves both sides, and has the same databases afterwards. The server requires encryption.
func TestLeakOracleOnOneServer(t *testing.T) {
	markAsVariant(t)
	needsEmbedded(t, "it tests the oracle itself")
	addr := nodetest.Server(t, sandbox.Options{Encryption: sandbox.EncryptionRequired}).Addr().String()
	x := trial{clients: 3, backends: 2, steps: 40, seed: *flagSeed}
	x.server = &url.URL{Host: addr, User: url.UserPassword(nodetest.User, nodetest.Password), RawQuery: "encrypt=on"}
	t.Run("oracle", x.run)
	names, err := x.administer(testserver.Unencrypted(t, x.server), "SELECT name FROM sys.databases WHERE name LIKE 'z%' OR name LIKE 'own%'")
	if err != nil || len(names) > 0 || x.responsesCompared.Load() == 0 {
		t.Errorf("%d answers compared, databases left: %v, error %v", x.responsesCompared.Load(), names, err)
	}
}
