package storedcode

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"sluice.internal/sluice.git/analysis/statement"
	"sluice.internal/sluice.git/tds"
)

func TestOnlyCallsOfLoginFunctionsCount(t *testing.T) {
	e := newEmulator(t, "CREATE VIEW v AS SELECT 1 a /* HOST_NAME() /* nested */ HOST_ID() */",
		"CREATE FUNCTION short_host_name() RETURNS int AS BEGIN RETURN 1 END")
	for i := range 4 { // more than one page
		e.exec(fmt.Sprintf("CREATE PROC p%d AS -- it's not HOST_NAME() or APP_NAME()%s\nRETURN", i, strings.Repeat(".", firstCallerPageBytes/4)))
	}
	for _, step := range [][2]string{
		{"SELECT 1", "map[]"},
		{"CREATE PROC logs AS SELECT Host_Name ()", "map[1:logs]"},
		{"CREATE PROC builds AS EXEC ('SELECT PROGRAM_NAME()')", "map[1:logs 2:builds]"},
		{"CREATE TABLE stamped (a char(10) DEFAULT HOST_ID())", "map[1:logs 2:builds 4:stamped]"},
	} {
		e.exec(step[0])
		var r searchResult
		err := r.searchText(func(q Query) ([]string, error) { return e.admin(Batch(q)) }, "db", false, searchQuery("db", false, false))
		if got := fmt.Sprint(r.callers); err != nil || got != step[1] {
			t.Errorf("after %s: got %s, %v; want %s", step[0], got, err, step[1])
		}
	}
}

func TestUnreadCandidatesCountAsCallers(t *testing.T) {
	many := []string{"."}
	for id := range 10 * maxCallerPages {
		many = append(many, fmt.Sprintf("i%d %d p", id, maxCallerPageBytes))
	}
	for name, tt := range map[string]struct {
		list    []string
		err     error
		retries bool
	}{
		"empty list":      {list: []string{"."}},
		"unfinished list": {list: []string{"i1 9 p"}},
		"malformed list":  {list: []string{"i1 9 p", "ix", "."}},
		"missing text":    {list: []string{"i1 9 p", "i2 9 q", "."}},
		"too long":        {list: []string{"i1 99000000 p", "."}},
		"too many":        {list: many},
		"refused":         {err: &tds.ServerError{Number: 207, Class: 16}},
		"connection lost": {err: io.EOF, retries: true},
	} {
		var f findings
		err := f.findCallers(func(q Query) ([]string, error) {
			if len(q.Params) == 0 {
				return tt.list, tt.err
			}
			return []string{"i" + q.Params[0] + "\x01-- HOST_NAME()", "."}, nil
		}, callerSearch{database: "db"}, statement.LoginHostName)
		if (err != nil) != tt.retries || (f.loginValues == 0) != tt.retries {
			t.Errorf("%s: values %b, error %v", name, f.loginValues, err)
		}
	}
}
