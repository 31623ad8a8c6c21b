package tsql

import (
	"strings"
	"testing"
)

func TestFinishedReportBlocksNoWriter(t *testing.T) {
	e := testEngine(t)
	reader, writer := testSession(t, e, 51), testSession(t, e, 52)
	run(t, writer, "CREATE TABLE t (n int) INSERT t VALUES (1) SET LOCK_TIMEOUT 0")
	run(t, writer, "CREATE PROCEDURE report AS DECLARE @v TABLE (n int) CREATE TABLE #r (n int) INSERT #r SELECT n FROM t INSERT @v SELECT n FROM #r")
	for start, blocks := range map[string]bool{
		"BEGIN TRAN":                                                                       false,
		"SET IMPLICIT_TRANSACTIONS ON":                                                     false,
		"BEGIN TRAN UPDATE t SET n = 2":                                                    true,
		"BEGIN TRAN CREATE TABLE #kept (n int)":                                            true,
		"CREATE TABLE #old (n int) BEGIN TRAN DROP TABLE #old":                             true,
		"CREATE TABLE #old (n int) BEGIN TRAN":                                             false,
		"CREATE TABLE #old (n int) BEGIN TRAN INSERT #old VALUES (1)":                      true,
		"CREATE TABLE #old (n int) BEGIN TRAN TRUNCATE TABLE #old":                         true,
		"CREATE TABLE #old (n int) BEGIN TRAN ALTER TABLE #old ADD m int":                  true,
		"CREATE TABLE #old (n int) BEGIN TRAN CREATE INDEX i ON #old (n)":                  true,
		"BEGIN TRAN EXEC ('SET TRANSACTION ISOLATION LEVEL SERIALIZABLE SELECT n FROM t')": true,
	} {
		run(t, reader, start)
		if out := run(t, reader, "EXEC report SELECT n FROM t"); strings.Contains(out, "error") {
			t.Errorf("%s: %s", start, out)
		}
		if out := run(t, writer, "UPDATE t SET n = 1"); strings.Contains(out, "1222") != blocks {
			t.Errorf("%s: the writer got %s", start, out)
		}
		reader.Reset(false)
	}
}
