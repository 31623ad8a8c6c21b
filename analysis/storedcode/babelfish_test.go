package storedcode

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

var viewDefinition = regexp.MustCompile(`HAS_PERMS_BY_NAME\([^()]*'VIEW DEFINITION'\)`)

// asBabelfish makes the emulator respond as Babelfish 4.3 does: ALTER keeps an object's date, and
// no login has VIEW DEFINITION on a database.
func asBabelfish(ask queryFunc) queryFunc {
	r := strings.NewReplacer("SERVERPROPERTY(N'Babelfish')", "1", "o.modify_date", "CAST('2000-01-01' AS datetime)")
	return func(q Query) ([]string, error) {
		q.Text = r.Replace(viewDefinition.ReplaceAllString(q.Text, "0"))
		return ask(q)
	}
}

func TestStampNoticesAnAlterThatKeepsTheDate(t *testing.T) {
	t.Parallel()
	e := newEmulator(t)
	ask := asBabelfish(e.newQueryFunc(false))
	var old *database
	for _, c := range []struct {
		sql     string
		changes bool
	}{
		{"CREATE TABLE t (a int)", true}, // the first check
		{"DROP TABLE t", false},
		{"CREATE PROC p AS SELECT 1", true},
		{"CREATE TABLE t (a int)", false},
		{"ALTER PROC p AS SELECT 2", true},
	} {
		e.exec(c.sql)
		d, err := checkDatabase(ask, "db", old, checkOptions{})
		if err != nil || (d != old) != c.changes {
			t.Fatalf("after %s: %+v, then %+v: %v", c.sql, old, d, err)
		}
		old = d
	}
}

func TestControlStandsForViewDefinitionOnlyOnBabelfish(t *testing.T) {
	t.Parallel()
	e := newEmulator(t)
	owner := e.newQueryFunc(false)
	denied := func(q Query) ([]string, error) {
		q.Text = viewDefinition.ReplaceAllString(q.Text, "0")
		return owner(q)
	}
	for name, c := range map[string]struct {
		ask  queryFunc
		want bool
	}{
		"owner":                  {asBabelfish(owner), true},
		"limited login":          {asBabelfish(e.newQueryFunc(true)), false},
		"DENY on another server": {denied, false},
	} {
		if d, err := checkDatabase(c.ask, "db", nil, checkOptions{likelyChanged: true}); err != nil || d.canViewDefinitions != c.want {
			t.Errorf("%s: %+v, %v", name, d, err)
		}
		if rows, err := c.ask(fullVisibilityQuery("db")); err != nil || (fmt.Sprint(rows) == "[l1]") != c.want {
			t.Errorf("%s: complete: %q, %v", name, rows, err)
		}
	}
}

func TestDefaultSchemaOfTheCurrentDatabaseNeedsNoThreePartName(t *testing.T) {
	t.Parallel()
	query := schemaQuery("db")
	query.Text = strings.ReplaceAll(query.Text, ".sys.sp_executesql", ".dbo.absent")
	if rows, err := newEmulator(t).newQueryFunc(false)(query); err != nil || fmt.Sprint(rows) != "[hdbo]" {
		t.Errorf("%q, %v", rows, err)
	}
}
