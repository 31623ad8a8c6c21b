package tsql

import (
	"regexp"
	"strings"
	"testing"
)

// The expectations follow Microsoft's reference pages for CREATE INDEX, CREATE TRIGGER and MERGE.
func TestApplicationSchemas(t *testing.T) {
	outcome := regexp.MustCompile(`(?m)^(row .*|error \d+)`)
	const table = "CREATE TABLE t (a int, b varchar(9)) "
	for name, steps := range map[string][][2]string{
		"added key column": {
			{table + "INSERT t (a) VALUES (7), (8)", ""},
			{"ALTER TABLE t ADD id INT PRIMARY KEY IDENTITY", ""},
			{"INSERT t (a) VALUES (9) SELECT SUM(id) FROM t", "row 6"},
		},
		"scalar function as a table": {
			{"CREATE FUNCTION f() RETURNS int AS BEGIN RETURN 1 END", ""},
			{"SELECT * FROM dbo.f()", "error 208"},
		},
		"row count in triggers": {
			{table, ""},
			{"CREATE TRIGGER g ON t AFTER INSERT, UPDATE, DELETE AS SELECT @@ROWCOUNT", ""},
			{"INSERT t (a) VALUES (1), (2), (3) UPDATE t SET a = 0 WHERE a > 5 DELETE t WHERE a > 1", "row 3, row 0, row 2"},
			{"MERGE t USING (VALUES (1), (2), (3)) s (a) ON s.a = t.a WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT (a) VALUES (s.a);", "row 3, row 3"},
			{"CREATE TRIGGER h ON t INSTEAD OF DELETE AS SELECT @@ROWCOUNT", ""},
			{"DELETE t", "row 2"},
		},
		"filtered unique index": {
			{table + "CREATE UNIQUE INDEX i ON t (a) WHERE ([a] IS NOT NULL) AND a > (-1) AND b IN ('it''s', 'x')", ""},
			{"INSERT t VALUES (1, 'x'), (1, 'y'), (NULL, 'x'), (NULL, 'x'), (-1, 'x'), (-1, 'x')", ""},
			{"INSERT t VALUES (1, 'IT''S') UPDATE t SET b = 'x'", "error 2601, error 2601"},
			{"CREATE UNIQUE INDEX j ON t (b) WHERE b IS NOT NULL", "error 1505"},
			{"CREATE UNIQUE INDEX j ON t (b) WHERE a + 1 = 2", "error 10735"},
		},
		"IGNORE_DUP_KEY": {
			{"CREATE TABLE t (k nvarchar(9) PRIMARY KEY, v int UNIQUE) ALTER TABLE t REBUILD WITH (IGNORE_DUP_KEY = ON)", ""},
			{"INSERT t VALUES ('a', 1), ('A', 2) SELECT @@ROWCOUNT", "row 1"},
			{"INSERT t VALUES ('a', 3) IF @@ROWCOUNT = 0 UPDATE t SET v = 3 SELECT v FROM t", "row 3"},
			{"INSERT t VALUES ('b', 3)", "error 2627"},
			{"ALTER TABLE t REBUILD WITH (IGNORE_DUP_KEY = OFF) INSERT t VALUES ('a', 4)", "error 2627"},
			{"CREATE TABLE u (a int PRIMARY KEY WITH (IGNORE_DUP_KEY = ON), b int) CREATE UNIQUE INDEX i ON u (b) WITH (IGNORE_DUP_KEY = ON)", ""},
			{"INSERT u VALUES (1, 1), (1, 2), (2, 1) SELECT @@ROWCOUNT", "row 1"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := testSession(t, testEngine(t), 51)
			for _, step := range steps {
				events := run(t, s, step[0])
				if got := strings.Join(outcome.FindAllString(events, -1), ", "); got != step[1] {
					t.Errorf("%s: want %q, got:\n%s", step[0], step[1], events)
				}
			}
		})
	}
}

func TestPanicLeavesNoLock(t *testing.T) {
	for _, before := range []string{"SELECT 1", "BEGIN TRAN"} {
		e := testEngine(t)
		s := testSession(t, e, 51)
		run(t, s, before)
		func() {
			defer func() { _ = recover() }()
			defer s.Close()
			err := s.write(t.Context(), true, func(*store) error { panic("a bug") })
			t.Errorf("no panic: %v", err)
		}()
		if events := run(t, testSession(t, e, 52), "SET LOCK_TIMEOUT 0 CREATE TABLE t (a int)"); failure.MatchString(events) {
			t.Errorf("after %s: %s", before, events)
		}
	}
}
