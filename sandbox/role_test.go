package sandbox

import (
	"errors"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"sluice.internal/sluice.git/internal/testing/testcap"
	"sluice.internal/sluice.git/tds"
)

func TestReplicaSharesDataButNotItsRole(t *testing.T) {
	first := start(t, Options{ServerName: "one", Databases: []string{"app"}})
	second := start(t, Options{ServerName: "two", Databases: []string{"app"}, ReplicaOf: first})
	second.SetRole(RoleSecondary)
	one, two := open(t, first, "sa", ""), open(t, second, "sa", "")
	if _, err := one.Exec("CREATE TABLE t (n int); INSERT t VALUES (7)"); err != nil {
		t.Fatal(err)
	}
	const state = "SELECT CONCAT(@@SERVERNAME, ' ', CAST(DATABASEPROPERTYEX('app', 'Updateability') AS varchar(20)), ' ', n) FROM t"
	if a, b := scalar[string](t, one, state), scalar[string](t, two, state); a != "one READ_WRITE 7" || b != "two READ_ONLY 7" {
		t.Errorf("%q and %q", a, b)
	}
	var refused mssql.Error
	if _, err := two.Exec("UPDATE t SET n = 8"); !errors.As(err, &refused) || refused.Number != 3906 {
		t.Errorf("write to the secondary: %v", err)
	}
	if _, err := two.Exec("CREATE TABLE #t (n int); INSERT #t VALUES (1)"); err != nil {
		t.Errorf("temporary table on the secondary: %v", err)
	}
	second.SetRole(RolePrimary)
	if _, err := two.Exec("UPDATE t SET n = 8"); err != nil || scalar[int](t, one, "SELECT n FROM t") != 8 {
		t.Errorf("write to the new primary: %v", err)
	}
}

func TestLoginDependsOnRole(t *testing.T) {
	s := start(t, Options{Databases: []string{"app"}})
	s.SetPartner("other,1444")
	for role, want := range map[Role][]int32{RolePrimary: nil, RoleSecondary: nil, RoleResolving: {983}, RoleMirror: {954, 4060}} {
		s.SetRole(role)
		connect(t, s, tds.Login7{Database: "master"})
		c := dial(t, s)
		c.preLogin(tds.EncryptNotSupported)
		var got []int32
		announced := false
		for _, tk := range c.login(tds.Login7{UserName: "sa", Database: "app"}) {
			if tk.kind == tds.TokenError {
				got = append(got, tk.msg.Number)
			}
			announced = announced || tk.env.Type == tds.EnvMirrorPartner && tk.env.New == "other,1444"
		}
		if !slices.Equal(got, want) || announced != (want == nil) {
			t.Errorf("role %d: errors %v, partner announced: %t", role, got, announced)
		}
	}
}

func TestCrashResetsConnections(t *testing.T) {
	s, _ := startFake(t, Options{})
	c := connect(t, s, tds.Login7{})
	if err := s.Crash(); err != nil {
		t.Fatal(err)
	}
	if _, err := c.tryRecv(); !errors.Is(err, syscall.ECONNRESET) || s.Sessions() != 0 {
		t.Errorf("%v, %d sessions", err, s.Sessions())
	}
	if err := s.Restart("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	connect(t, s, tds.Login7{})
}

func TestVanishedHostSendsNothing(t *testing.T) {
	testcap.SocketFilter(t)
	s, _ := startFake(t, Options{})
	c := connect(t, s, tds.Login7{})
	if err := s.Vanish(); err != nil || s.Sessions() != 0 {
		t.Fatalf("%v, %d sessions", err, s.Sessions())
	}
	const silence = 50 * time.Millisecond
	_ = c.raw.SetReadDeadline(time.Now().Add(silence))
	c.sendBatch("SELECT 1", 0)
	if _, err := c.tryRecv(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("request: %v", err)
	}
	var failed net.Error
	if _, err := net.DialTimeout("tcp", s.Addr().String(), silence); !errors.As(err, &failed) || !failed.Timeout() {
		t.Errorf("dial: %v", err)
	}
	if err := s.Restart("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	_ = c.raw.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := c.tryRecv(); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("after the restart: %v", err)
	}
	connect(t, s, tds.Login7{})
}
