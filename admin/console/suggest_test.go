package console_test

import (
	"database/sql"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"sluice.internal/sluice.git/cmd/node/testing/nodetest"
	"sluice.internal/sluice.git/configs"
	"sluice.internal/sluice.git/sandbox"
)

// As in PgBouncer, a command without a bucket applies to all buckets.
func TestConsoleOrdersForAll(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1", "app2"}})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1"), nodetest.Bucket("bucket-002", s, 2, "app2")))
	op := n.Console(t, configs.RoleOperator)
	all := func(command, column, want string) {
		t.Helper()
		rows := nodetest.Rows(t, op, command)
		if len(rows) != 2 || rows[0][column] != want || rows[1][column] != want {
			t.Errorf("%s: %v", command, rows)
		}
	}
	holder := n.Open(t, "app1")
	nodetest.One[int](t, holder, "SELECT 1")
	all("RECONNECT", "paused", "false")
	if got := nodetest.Rows(t, op, "WAIT_CLOSE bucket-001 0")[0]["result"]; !strings.HasPrefix(got, "1 backends opened before") {
		t.Errorf("with one in use: %s", got)
	}
	later := n.Conn(t, "app2") // this client gets a new backend
	nodetest.One[int](t, later, "SELECT 1")
	_ = holder.Close()
	// The other bucket's tenant has higher usage, so the filter must apply before the row limit.
	if _, page := n.Get(t, "health", "/debug/actors?show=tenants&format=text&n=1&bucket=bucket-002"); !strings.Contains(page, "app2") {
		t.Errorf("the tenants of bucket-002: %s", page)
	}
	all("WAIT_CLOSE", "result", "all backends opened before RECONNECT are closed")
	all("PAUSE 0", "paused", "true")
	all("RESUME", "paused", "false")
	nodetest.One[int](t, later, "SELECT 1")
}

// Typos and SQL Server commands lead to the right console command.
func TestConsoleSuggests(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{Databases: []string{"app1"}})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1")))
	op := n.Console(t, configs.RoleOperator)
	for command, want := range map[string]string{
		"SHWO STATS":      "did you mean SHOW?",
		"SHOW STAT":       "did you mean STATS?",
		"SHOW DATABASE":   "did you mean DATABASES?",
		"PAUSE app1":      "database app1 is in bucket bucket-001",
		"PAUSE bucket-01": "did you mean bucket-001?",
		"KILL WHERE bucket = 'bucket-01' AND spid = 52": "did you mean bucket-001?",
		"RESUME elsewhere": "SHOW BUCKETS lists them",
		"FLY":              "unknown command FLY; SHOW HELP",
	} {
		if _, err := nodetest.QueryRows(t.Context(), op, command); nodetest.SQLError(err) != 50020 || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", command, err)
		}
	}
	for command, column := range map[string]string{"sp_who2": "waits_for", "EXEC sp_who": "waits_for", "exec master.dbo.sp_who2 'active'": "waits_for", "HELP": "what_it_does", "?": "what_it_does"} {
		rows := nodetest.Rows(t, op, command)
		if len(rows) == 0 {
			t.Errorf("%s answers nothing", command)
		} else if _, ok := rows[0][column]; !ok {
			t.Errorf("%s: %v", command, rows[0])
		}
	}
}

// Scripts can run console commands over HTTP, with the same roles.
func TestCommandsByHTTP(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1")))
	for _, tt := range []struct {
		user, command, format string
		code                  int
		want                  string
	}{
		{"", "PAUSE bucket-001 0", "", 200, "paused: no backend is open"},
		{configs.RoleStats, "RESUME bucket-001", "", 403, "requires the role operator"},
		{configs.RoleOperator, "RESUME bucket-001; SHOW VERSION", "json", 200, `"result": "resumed"`},
		{configs.RoleOperator, "DRAIN", "", 403, "requires the role admin"},
		{configs.RoleStats, "SHOW NOTHING", "", 422, "unknown command SHOW NOTHING"},
		{"nobody", "RESUME bucket-001", "", 403, "incorrect user name or password"},
		{configs.RoleStats, strings.Repeat("x", 1<<17), "", 413, ""},
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+n.Addr("health").String()+"/debug/console?format="+tt.format, strings.NewReader(tt.command))
		if err != nil {
			t.Fatal(err)
		}
		if tt.user != "" {
			r.SetBasicAuth(tt.user, nodetest.Password)
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil || resp.StatusCode != tt.code || !strings.Contains(string(text), tt.want) {
			t.Errorf("%.40s as %q: %d %s %v", tt.command, tt.user, resp.StatusCode, text, err)
		}
	}
}

// A disabled bucket rejects new clients and keeps connected ones.
func TestConsoleDisable(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1")))
	op := n.Console(t, configs.RoleOperator)
	old := n.Conn(t, "app1")
	nodetest.One[int](t, old, "SELECT 1")
	nodetest.Rows(t, op, "DISABLE bucket-001")
	err := n.Open(t, "app1", "app name", "late").PingContext(t.Context())
	if nodetest.SQLError(err) != 50018 || !strings.Contains(err.Error(), "disabled the bucket for new clients") {
		t.Errorf("a new client: %v", err)
	}
	if row := nodetest.Rows(t, op, "SHOW DATABASES")[0]; row["name"] != "app1" || row["disabled"] != "true" || row["current_connections"] != "1" {
		t.Errorf("SHOW DATABASES: %v", row)
	}
	nodetest.One[int](t, old, "SELECT 1")
	nodetest.Rows(t, op, "ENABLE bucket-001")
	nodetest.One[int](t, n.Conn(t, "app1", "app name", "late"), "SELECT 1")
	nodetest.Eventually(t, "the client that was turned away is gone from SHOW USERS", func() bool {
		row := nodetest.Rows(t, op, "SHOW USERS")[0]
		return row["user"] == nodetest.User && row["clients"] == "2"
	})
	kinds := map[string]int{}
	for _, row := range nodetest.Rows(t, op, "SHOW SOCKETS") {
		kinds[row["type"]]++
		if row["address"] == "" {
			t.Errorf("SHOW SOCKETS: %v", row)
		}
	}
	if kinds["client"] < 2 || kinds["server"] != 2 {
		t.Errorf("SHOW SOCKETS: %v", kinds)
	}
}

// Columns are declared to fit their text, because tools print them at their declared width.
func TestConsoleColumnsFitTheirTexts(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1")))
	op := n.Console(t, configs.RoleStats)
	rows, err := op.QueryContext(t.Context(), "SHOW HELP")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = rows.Close() }()
	types, err := rows.ColumnTypes()
	if err != nil {
		t.Fatal(err)
	}
	longest := make([]int64, len(types))
	for rows.Next() {
		text := make([]sql.NullString, len(types))
		targets := make([]any, len(types))
		for i := range text {
			targets[i] = &text[i]
		}
		if err := rows.Scan(targets...); err != nil {
			t.Fatal(err)
		}
		for i := range text {
			longest[i] = max(longest[i], int64(len(text[i].String)))
		}
	}
	for i, c := range types {
		if width, ok := c.Length(); !ok || width != longest[i] {
			t.Errorf("%s is declared %d wide, and its longest text is %d", c.Name(), width, longest[i])
		}
	}
}

// Each common question about a full pool is answered by one command.
func TestConsoleSaysWhatFillsThePool(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 2, "app1")))
	op := n.Console(t, configs.RoleStats)
	holder := n.Conn(t, "app1", "app name", "holder")
	nodetest.One[int](t, holder, "SELECT 4711")
	if _, err := holder.ExecContext(t.Context(), "SELECT a FROM missing"); err == nil {
		t.Fatal("there is such a table")
	}
	rows := map[string]map[string]string{}
	nodetest.Eventually(t, "the last request is counted", func() bool { // a request is counted only after the client has its response
		for _, row := range nodetest.Rows(t, op, "SHOW STATEMENTS bucket-001") {
			rows[row["statement"]] = row
		}
		return rows["SELECT a FROM missing"]["calls"] == "1"
	})
	if r := rows["SELECT ?"]; r["calls"] != "1" || r["rows"] != "1" || r["errors"] != "0" || r["apps"] != "holder" {
		t.Errorf("what succeeded: %v", r)
	}
	if r := rows["SELECT a FROM missing"]; r["calls"] != "1" || r["errors"] != "1" {
		t.Errorf("what failed: %v", r)
	}
	if r := nodetest.Rows(t, op, "SHOW POOLING")[0]; r["backends"] != "1" || !strings.HasPrefix(r["why"], "session pooling") || r["apps"] != "holder" {
		t.Errorf("SHOW POOLING: %v", r)
	}
	if r := nodetest.Rows(t, op, "SHOW TENANTS")[0]; r["app"] != "holder" || r["of_pool_pct"] != "100" {
		t.Errorf("SHOW TENANTS: %v", r)
	}
	id := nodetest.Rows(t, op, "SHOW BACKENDS")[0]["client"]
	_, page := n.Get(t, "health", "/debug/actors?format=text&show=client&client="+id)
	said := ""
	for _, row := range nodetest.Rows(t, op, "SHOW CLIENT "+id) {
		said += row["what"] + "=" + row["value"] + "\n"
	}
	if !strings.Contains(said, "statement=SELECT a FROM missing\n") || !strings.Contains(said, "app=holder\n") || !strings.Contains(page, "SELECT a FROM missing") {
		t.Errorf("SHOW CLIENT: %s\nby HTTP: %s", said, page)
	}
	for _, command := range []string{"SHOW CLIENT 99999", "SHOW CLIENT bob"} {
		if _, err := nodetest.QueryRows(t.Context(), op, command); nodetest.SQLError(err) != 50020 {
			t.Errorf("%s: %v", command, err)
		}
	}
	held := func(command, column string) int {
		ms, err := strconv.Atoi(nodetest.Rows(t, op, command)[0][column])
		if err != nil {
			t.Fatal(err)
		}
		return ms
	}
	for held("SHOW BACKENDS", "held_ms") < 100 && t.Context().Err() == nil {
	}
	nodetest.One[int](t, holder, "SELECT 4711")
	if ms := held("SHOW POOLING", "longest_ms"); ms < 100 {
		t.Errorf("SHOW POOLING says that a connection held for 100 ms is held for %d ms", ms)
	}
}

// In session pooling clients wait for a connection while they log in, and count as waiting.
func TestUsersThatWaitAtTheirLogin(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 1, "app1")))
	op := n.Console(t, configs.RoleStats)
	holder := n.Open(t, "app1")
	nodetest.One[int](t, holder, "SELECT 1")
	next := make(chan error, 1)
	go func() { next <- n.Open(t, "app1").PingContext(t.Context()) }()
	nodetest.Eventually(t, "SHOW USERS has a client that waits", func() bool {
		row := nodetest.Rows(t, op, "SHOW USERS")[0]
		return row["clients"] == "2" && row["waiting"] == "1" && row["login"] == "0"
	})
	nodetest.MustClose(t, holder)
	if err := <-next; err != nil {
		t.Error(err)
	}
}

// KILL disconnects all listed clients, or none if any argument is not an id.
func TestKillSeveral(t *testing.T) {
	s := nodetest.Server(t, sandbox.Options{})
	n := nodetest.Start(t, nodetest.ConsoleConfig(nodetest.Bucket("bucket-001", s, 3, "app1")))
	op := n.Console(t, configs.RoleOperator)
	for range 2 {
		nodetest.One[int](t, n.Conn(t, "app1"), "SELECT 1")
	}
	command := "KILL"
	for _, row := range nodetest.Rows(t, op, "SHOW CLIENTS bucket-001") {
		command += " " + row["client"]
	}
	if _, err := nodetest.QueryRows(t.Context(), op, command+" WITH STATUSONLY"); nodetest.SQLError(err) != 50020 {
		t.Errorf("with words of SQL Server: %v", err)
	}
	if got := nodetest.Rows(t, op, command+" 99999")[0]["result"]; got != "2 clients killed; unknown client 99999" {
		t.Errorf("%s: %s", command, got)
	}
	nodetest.Eventually(t, "the clients are gone", func() bool { return len(nodetest.Rows(t, op, "SHOW CLIENTS bucket-001")) == 0 })
}
