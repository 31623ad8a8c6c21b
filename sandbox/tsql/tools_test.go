package tsql

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// toolFacts reads lines of "name: words".
func toolFacts(t *testing.T, file string) map[string][]string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	facts := map[string][]string{}
	for _, line := range strings.Split(string(text), "\n") {
		if name, words, ok := strings.Cut(line, ":"); ok && !strings.HasPrefix(line, "#") {
			facts[name] = strings.Fields(words)
		}
	}
	if len(facts) == 0 {
		t.Fatal("nothing in ", file)
	}
	return facts
}

// Management Studio, Azure Data Studio and DBeaver find each view and column that
// they ask for.
func TestToolsFindTheirColumns(t *testing.T) {
	s := testSession(t, testEngine(t), 51)
	for view, cols := range toolFacts(t, "testdata/tools/columns.txt") {
		all := "SELECT x.[" + strings.Join(cols, "], x.[") + "] FROM " + view + " AS x"
		if failure.FindString(run(t, s, all)) == "" {
			continue
		}
		for _, col := range cols {
			if got := failure.FindString(run(t, s, "SELECT x.["+col+"] FROM "+view+" AS x")); got != "" {
				t.Errorf("%s %s: %s", view, col, got)
			}
		}
	}
}

// Every query of these tools succeeds.
func TestToolsQueries(t *testing.T) {
	files, err := filepath.Glob("testdata/tools/[0-9]*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no queries", err)
	}
	for _, file := range files {
		s := testSession(t, testEngine(t), 51)
		for _, e := range readManual(t, file) {
			if wrong := e.compare(responseLines(t, s, e.sql)); wrong != "" || e.lacking {
				t.Error(wrong)
			}
		}
	}
}

// Each property that these tools request has a value, unless SQL Server leaves it NULL on a default
// instance or for a database that was never checked.
func TestToolsFindTheirProperties(t *testing.T) {
	s := testSession(t, testEngine(t), 51)
	run(t, s, "CREATE TABLE t (a int CONSTRAINT pk PRIMARY KEY)")
	calls := map[string]string{
		"serverproperty": "('%')", "databasepropertyex": "('app', '%')", "columnproperty": "(OBJECT_ID('t'), 'a', '%')", "objectproperty": "(OBJECT_ID('t'), '%')",
		"objectpropertyex": "(OBJECT_ID('t'), '%')", "indexproperty": "(OBJECT_ID('t'), 'pk', '%')", "loginproperty": "('sa', '%')", "fulltextserviceproperty": "('%')", "fileproperty": "('app', '%')",
	}
	none := map[string]bool{"instancename": true, "lastgoodcheckdbtime": true}
	for function, names := range toolFacts(t, "testdata/tools/properties.txt") {
		call, ok := calls[function]
		if !ok {
			t.Error("who calls ", function)
			continue
		}
		for _, name := range names {
			got := strings.Join(responseLines(t, s, "SELECT "+function+strings.Replace(call, "%", name, 1)), " ")
			if (got == "@  = NULL") != none[name] || strings.Contains(got, "!") {
				t.Errorf("%s %s: %s", function, name, got)
			}
		}
	}
}
