package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"sluice.internal/sluice.git/tds"
)

const table = "drv_wire_pattern"

// patternCases run common application patterns; see ../../README.md.
func patternCases() []testCase {
	var cases []testCase
	for _, client := range []struct {
		name       string
		autocommit bool
	}{{"msodbc", false}, {"msodbc-autocommit", true}} {
		for _, p := range []struct {
			name string
			turn func(s *session, i int32) error
		}{{"plain", plain}, {"parameters", parameters}, {"prepared", again}, {"transactions", work}, {"temp_table", temporary}} {
			if client.autocommit && p.name == "transactions" {
				continue
			}
			cases = append(cases, testCase{"pattern/" + client.name + "/" + p.name, "", func() (string, error) {
				return withSession(client.autocommit, func(s *session) (string, error) { return runPattern(s, p.turn) })
			}})
		}
	}
	return cases
}

// runBatches runs batches until one fails.
func (s *session) runBatches(batches ...string) (err error) {
	for _, text := range batches {
		if _, err = s.batch(text); err != nil {
			return err
		}
	}
	return nil
}

// commitIfManual commits, unless autocommit is on.
func (s *session) commitIfManual() error {
	if s.autocommit {
		return nil
	}
	_, err := s.end(tds.TMCommit)
	return err
}

// statement imitates a pyodbc cursor, which rebinds its parameters each time. The driver then
// prepares the text for each execution, and releases the previous handle in the same request.
type statement struct {
	*session
	handle int32
	text   string
}

func (st *statement) run(declared, sql string, values ...param) error {
	old, options := nullOutput(), uint16(0)
	if st.handle != 0 {
		old = out(st.handle)
	}
	if sql == st.text && strings.HasPrefix(sql, "SELECT") {
		options = noMetadata // the columns are known from the previous execution
	}
	said, err := st.call(tds.ProcPrepExec, options, append([]param{old, text(declared), text(sql)}, values...)...)
	if err == nil && strings.Contains(said, "message(") {
		err = errors.New(said)
	}
	st.handle, st.text = st.session.handle, sql
	return err
}

func (st *statement) close() error {
	if st.handle == 0 {
		return nil
	}
	_, err := st.call(tds.ProcUnprepare, 0, in(st.handle))
	return err
}

func plain(s *session, i int32) error {
	return s.runBatches("SELECT COUNT(*) AS n FROM "+table, fmt.Sprintf("INSERT INTO %s (id, s) VALUES (%d, N'row')", table, i),
		fmt.Sprintf("UPDATE %s SET s = N'new' WHERE id = %d", table, i), fmt.Sprintf("SELECT id FROM %s WHERE id = %d", table, i))
}

func parameters(s *session, i int32) error {
	st := statement{session: s}
	err := st.run("@P1 int,@P2 nvarchar(10)", "INSERT INTO "+table+" (id, s) VALUES (@P1, @P2)", in(i), text("row"))
	if err == nil {
		err = st.run("@P1 int,@P2 nvarchar(10)", "UPDATE "+table+" SET s = @P2 WHERE id = @P1", in(i), text("new"))
	}
	if err == nil {
		err = st.run("@P1 int", "SELECT id FROM "+table+" WHERE id = @P1", in(i))
	}
	return errors.Join(err, st.close())
}

func again(s *session, i int32) error {
	insert, find := statement{session: s}, statement{session: s}
	err := insert.run("@P1 int", "INSERT INTO "+table+" (id, s) VALUES (@P1, N'row')", in(i))
	for range 3 {
		if err == nil {
			err = find.run("@P1 int", "SELECT id FROM "+table+" WHERE id = @P1", in(i))
		}
	}
	return errors.Join(err, find.close(), insert.close())
}

func work(s *session, i int32) error {
	err := parameters(s, i)
	if err == nil && i%4 == 3 {
		if _, err = s.end(tds.TMRollback); err == nil {
			err = parameters(s, i)
		}
	}
	return err
}

func temporary(s *session, i int32) error {
	return s.runBatches("CREATE TABLE #pattern (id int NOT NULL)", fmt.Sprintf("INSERT INTO #pattern (id) VALUES (%d)", i),
		"INSERT INTO "+table+" (id, s) SELECT id, N'row' FROM #pattern", "DROP TABLE #pattern")
}

// runPattern runs the iterations of a pattern, each of which adds a row.
func runPattern(s *session, turn func(s *session, i int32) error) (string, error) {
	turns := 20
	if v, err := strconv.Atoi(os.Getenv("TDS_PATTERN_TURNS")); err == nil {
		turns = v
	}
	if err := s.runBatches("DROP TABLE IF EXISTS "+table, "CREATE TABLE "+table+" (id int NOT NULL, s nvarchar(50) NULL)"); err != nil {
		return "", err
	}
	if err := s.commitIfManual(); err != nil {
		return "", err
	}
	for i := range int32(turns) {
		if err := turn(s, i); err != nil {
			return fmt.Sprintf("turn %d", i), err
		}
		if err := s.commitIfManual(); err != nil {
			return fmt.Sprintf("turn %d", i), err
		}
	}
	rows, err := s.batch("SELECT COUNT(*) AS n FROM " + table)
	if err == nil && rows != fmt.Sprintf("[n] (%d)", turns) {
		err = fmt.Errorf("the rows are not %d", turns)
	}
	if err != nil {
		return rows, err
	}
	if err := s.runBatches("DROP TABLE " + table); err != nil {
		return "", err
	}
	return fmt.Sprintf("%d turns", turns), s.commitIfManual()
}
