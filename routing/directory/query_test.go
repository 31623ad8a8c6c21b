package directory

import (
	"context"
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"

	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

func catalogConfig(t testing.TB, at net.Addr, password string) *configs.Config {
	c := fileConfig(t)
	c.Directory.File, c.Directory.Query = "", "SELECT 'a', 'b1'"
	c.Directory.ConnectionString = configs.Secret(fmt.Sprintf("Server=127.0.0.1,%d;Database=catalog;User Id=sa;Password=%s;Encrypt=disable", at.(*net.TCPAddr).Port, password))
	return c
}

func TestQuery(t *testing.T) {
	server, err := sandbox.Start(sandbox.Options{Logins: map[string]sandbox.Login{"sa": {Password: "hunter2"}}, Databases: []string{"catalog"}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	c := catalogConfig(t, server.Addr(), "hunter2")
	notices := strings.Repeat("PRINT 'more than the driver buffers';", 20)
	for query, want := range map[string]map[string]string{
		"SELECT CAST('App1' AS char(9)), 'B1' UNION ALL SELECT 'new', NULL UNION ALL SELECT NULL, 'b2'": {"app1": "b1", "new": ""},
		"SELECT 'b2' AS bucket_id, 'x' AS note, 42 AS database_name":                                    {"42": "b2"},
		"SET NOCOUNT ON;" + notices + "SELECT 'a', 'b1';" + notices:                                     {"a": "b1"},
	} {
		c.Directory.Query = query
		if m, err := Read(t.Context(), c); err != nil || !maps.Equal(contents(m), want) {
			t.Errorf("%s: %+v, %v", query, m, err)
		}
	}
	for _, tt := range []struct{ query, want string }{
		{"SELECT 'a', 'b1' UNION ALL SELECT 'A', 'b2'", `row 2: "A" is mapped to bucket "b2", but row 1`},
		{"SELECT 'Acme Ltd' AS Name, 'acme' AS InitialCatalog, 'b1' AS Bucket", "are ambiguous"},
		{"SELECT 'a', 'b9'", "row 1: unknown bucket"},
		{"SELECT 'a', 'b1' WHERE 1 = 0", "no entries"},
		{"SELECT 'a'", "must return one result set"},
		{"SELECT 'a', 'b1'; SELECT 'b', 'b1'", "must return one result set"},
		{"SELECT 'a', 'b1'; RAISERROR('interrupted', 16, 1)", "interrupted"},
		{"SELECT 'a', 'b1'; SELECT 'b', 'b1' WHERE 1 = 0", "must return one result set"},
		{"SET NOCOUNT ON", "must return one result set"},
		{"SELECT 'a', 'b1';" + notices + "RAISERROR('late', 16, 1)", "late"},
		// TestMain fails if the driver's goroutine is left with these rows.
		{"RAISERROR('stale', 16, 1); SELECT 'a', 'b1'" + strings.Repeat(" UNION ALL SELECT 'a', 'b1'", 20), "stale"},
		{"SELECT name, bucket FROM missing", "missing"},
	} {
		query, want := tt.query, tt.want
		c.Directory.Query = query
		if _, err := Read(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", query, err)
		}
	}
	if _, err := Read(t.Context(), catalogConfig(t, server.Addr(), "hunter3")); err == nil || strings.Contains(err.Error(), "hunter") {
		t.Errorf("wrong password: %v", err)
	}
}

func TestSilentCatalogIsAbandoned(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c := catalogConfig(t, l.Addr(), "x")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error)
	go func() {
		_, err := Read(ctx, c)
		done <- err
	}()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	cancel()
	if <-done == nil {
		t.Error("no error")
	}
}

func TestInvalidConnectionStringIsNotQuoted(t *testing.T) {
	for _, s := range []configs.Secret{"Password=hunter2", "Server=a Password=hunter2", "Server=a;Port=hunter2", "sqlserver://u:hunter2%@a"} {
		if err := CheckSettings(configs.Directory{Query: "q", ConnectionString: s}); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", s.Reveal(), err)
		}
	}
}
