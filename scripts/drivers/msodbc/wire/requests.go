package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/tds"
)

const state = "SELECT @@TRANCOUNT AS depth, COUNT(*) AS n FROM drv_wire"

// steps runs requests in order and joins their output.
func steps(list ...func() (string, error)) (string, error) {
	var seen []string
	for _, step := range list {
		text, err := step()
		seen = append(seen, text)
		if err != nil {
			return strings.Join(seen, " | "), err
		}
	}
	return strings.Join(seen, " | "), nil
}

func requestCases() []testCase {
	return []testCase{
		{"tran/autocommit-off", "", transactions},
		{"tran/many-idle", "", idle},
		{"prepared/prepexec", "", func() (string, error) { return withSession(true, prepared) }},
		{"prepared/in-transaction", "", func() (string, error) { return withSession(false, prepared) }},
		{"proc/prepexecrpc", "procedures", func() (string, error) { return withSession(true, procedure) }},
		{"proc/missing", "", func() (string, error) {
			return withSession(false, func(s *session) (string, error) {
				return steps(
					func() (string, error) {
						return s.call(tds.ProcPrepExecRPC, 0, nullOutput(), text("drv_wire_none"), in(1))
					},
					func() (string, error) { return s.end(tds.TMRollback) },
					func() (string, error) { return s.batch("SELECT 1 AS one") })
			})
		}},
		{"cancel/unfinished-request", "", func() (string, error) { return withSession(true, abortUnfinished) }},
	}
}

func transactions() (string, error) {
	return withSession(false, func(s *session) (string, error) {
		run := func(text string) func() (string, error) { return func() (string, error) { return s.batch(text) } }
		end := func(how tds.TransMgrType) func() (string, error) { return func() (string, error) { return s.end(how) } }
		return steps(run("DROP TABLE IF EXISTS drv_wire"), run("CREATE TABLE drv_wire (a int NOT NULL CONSTRAINT drv_wire_pk PRIMARY KEY)"), end(tds.TMCommit),
			run("INSERT INTO drv_wire VALUES (1)"), run(state), end(tds.TMRollback),
			run(state), run("INSERT INTO drv_wire VALUES (2)"), run("INSERT INTO drv_wire VALUES (2)"), end(tds.TMCommit),
			end(tds.TMCommit), end(tds.TMRollback), run(state), run("DROP TABLE drv_wire"), end(tds.TMCommit))
	})
}

// idle connects many clients with autocommit off. Each client in turn runs a query, commits and
// stays connected. If the pool is smaller than the number of clients, the case passes only if a
// commit releases the server connection.
func idle() (string, error) {
	n := 20
	if v, err := strconv.Atoi(os.Getenv("TDS_IDLE_CLIENTS")); err == nil {
		n = v
	}
	var all []*session
	defer func() {
		for _, s := range all {
			_ = s.Close()
		}
	}()
	for i := range n {
		s, err := connect(false)
		if err != nil {
			return fmt.Sprintf("client %d", i+1), err
		}
		all = append(all, s)
	}
	for _, s := range all {
		text, err := s.batch("SELECT @@TRANCOUNT AS depth")
		if err == nil && text != "[depth] (1)" {
			err = errors.New(text)
		}
		if _, failed := s.end(tds.TMCommit); err != nil || failed != nil {
			return "", errors.Join(err, failed)
		}
	}
	return "all got on", nil
}

func prepared(s *session) (string, error) {
	const sql = "SELECT @P1 * 2 AS twice, @@TRANCOUNT AS depth"
	return steps(
		func() (string, error) {
			return s.call(tds.ProcPrepExec, 0, nullOutput(), text("@P1 int"), text(sql), in(21))
		},
		func() (string, error) { return s.call(tds.ProcExecute, 0, in(s.handle), in(4)) },
		func() (string, error) { return s.call(tds.ProcExecute, 0, in(s.handle), in(5)) },
		func() (string, error) { return s.call(tds.ProcUnprepare, 0, in(s.handle)) },
		func() (string, error) { // the error must name the client's handle
			said, err := s.call(tds.ProcExecute, 0, in(s.handle), in(6))
			if want := fmt.Sprintf("message(8179,class 16,%q)", fmt.Sprintf("Could not find prepared statement with handle %d.", s.handle)); err == nil && !strings.HasPrefix(said, want) {
				err = fmt.Errorf("%s instead of %s", said, want)
			}
			return "gone", err
		})
}

func procedure(s *session) (string, error) {
	return steps(
		func() (string, error) { return s.batch("DROP PROCEDURE IF EXISTS drv_wire_proc") },
		func() (string, error) {
			return s.batch("CREATE PROCEDURE drv_wire_proc @a int, @b int OUTPUT AS BEGIN SELECT @a AS a SET @b = @a * 3 RETURN 7 END")
		},
		func() (string, error) {
			return s.call(tds.ProcPrepExecRPC, 0, nullOutput(), text("drv_wire_proc"), in(5), out(0))
		},
		func() (string, error) { return s.call(tds.ProcExecute, 0, in(s.handle), in(6), out(0)) },
		func() (string, error) { return s.call(tds.ProcUnprepare, 0, in(s.handle)) },
		func() (string, error) { return s.batch("DROP PROCEDURE drv_wire_proc") })
}

// abortUnfinished aborts a request whose data the application has yet to supply.
func abortUnfinished(s *session) (string, error) {
	b := tds.SQLBatch{Text: "SELECT 1 AS one --" + strings.Repeat(" ", 4*tds.DefaultPacketSize)}.Append(nil, s.Version)
	m := tds.AppendMessage(nil, tds.PacketSQLBatch, 0, 0, tds.DefaultPacketSize, b)
	if _, err := s.Conn().Write(m[:tds.DefaultPacketSize]); err != nil {
		return "", err
	}
	// Send an empty last packet with the IGNORE bit.
	if _, err := s.Conn().Write(tds.Header{Type: tds.PacketSQLBatch, Status: tds.StatusEOM | tds.StatusIgnore, Length: tds.HeaderSize}.Append(nil)); err != nil {
		return "", err
	}
	return steps(s.readResponse, func() (string, error) { return s.batch("SELECT 2 AS two") })
}
