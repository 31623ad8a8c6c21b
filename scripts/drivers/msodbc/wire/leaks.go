package main

import (
	"fmt"
	"strings"

	"sluice.internal/sluice.git/tds"
)

// leakCases check that a session sees no state from another.
func leakCases() []testCase {
	batch := func(text string) func(s *session) (string, error) {
		return func(s *session) (string, error) { return s.batch(text) }
	}
	begin := func(isolation byte) func(s *session) (string, error) {
		return func(s *session) (string, error) {
			return s.sendTransMgr(tds.TransMgr{Type: tds.TMBegin, Isolation: isolation})
		}
	}
	call := func(proc tds.ProcID, params ...param) func(s *session) (string, error) {
		return func(s *session) (string, error) { return s.call(proc, 0, params...) }
	}
	const depth = "SELECT @@TRANCOUNT AS depth"
	var cases []testCase
	for _, leak := range []struct {
		name, needs string
		leave, look func(s *session) (string, error)
	}{
		{"temp-table", "", batch("CREATE TABLE #left (a int)"), batch("SELECT a FROM #left")},
		{"transaction-begun", "", begin(0), batch(depth)},
		{"transaction-with-work", "", func(s *session) (string, error) {
			return steps(func() (string, error) { return begin(0)(s) }, func() (string, error) { return s.batch("CREATE TABLE drv_wire_left (a int)") })
		}, batch("SELECT @@TRANCOUNT AS depth, COUNT(*) AS n FROM sys.tables WHERE name = 'drv_wire_left'")},
		{"isolation", "isolation_view", begin(4), batch("SELECT CAST(transaction_isolation_level AS int) AS v FROM sys.dm_exec_sessions WHERE session_id = @@SPID")},
		{"prepared-statement", "", call(tds.ProcPrepExec, nullOutput(), text(""), text("SELECT 1 AS one")), call(tds.ProcExecute, in(1))},
		{"cursor", "cursors", call(tds.ProcCursorOpen, nullOutput(), text("SELECT 1 AS one"), out(8), out(readOnly), out(0)), call(tds.ProcCursorClose, in(-1))},
		{"datefirst", "", batch("SET DATEFIRST 2"), batch("SELECT @@DATEFIRST + 0 AS v")},
	} {
		cases = append(cases, testCase{"reconnect/" + leak.name, leak.needs, func() (string, error) {
			if said, err := withSession(true, leak.leave); err != nil {
				return said, fmt.Errorf("leaving: %w", err)
			}
			text, err := withSession(true, leak.look)
			text, _, _ = strings.Cut(text, " status(") // servers differ in whether an error comes with a return status
			return text, err
		}})
	}
	return cases
}
