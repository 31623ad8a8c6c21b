package console

import (
	"fmt"
	"strings"
	"testing"

	"sluice.internal/sluice.git/actors/session"
	"sluice.internal/sluice.git/admin/status"
)

func TestParseBatch(t *testing.T) {
	for text, want := range map[string]string{
		"SHOW BUCKETS":                                "SHOW(BUCKETS)",
		"  show buckets ;":                            "SHOW(buckets)",
		"PAUSE [bucket-001] 5":                        "PAUSE('bucket-001' 5)",
		"pause 'a''b'; resume \"c\"":                  "PAUSE('a'b') RESUME('c')",
		"SHOW\nQUEUE\nb.1":                            "SHOW(QUEUE b.1)",
		"SHOW QUEUE\nSHOW PINS":                       "SHOW(QUEUE) SHOW(PINS)",
		"set a on\nset b off\n":                       "pass pass",
		"SET NOCOUNT ON SHOW BUCKETS":                 "pass SHOW(BUCKETS)",
		"SET NOCOUNT ON; KILL 7":                      "pass KILL(7)",
		"-- SHOW x\n/* KILL 1 */ SHOW PINS -- KILL 2": "SHOW(PINS)",
		"-- KILL 1\rSHOW PINS":                        "SHOW(PINS)",
		"SHOW QUEUE -- KILL 1\rSHOW PINS":             "SHOW(QUEUE) SHOW(PINS)",
		"SHOW QUEUE\rSHOW PINS":                       "SHOW(QUEUE) SHOW(PINS)",
		"select 'KILL 1; KILL 2'":                     "SELECT('KILL 1; KILL 2')",
		"select N'x', n":                              "SELECT('x' , n)",
		"SET a.b = 'x y'":                             "SET(a.b = 'x y')",
		"set verbose to 1; SET @x = 2; SET x ON":      "SET(verbose to 1) pass pass",
		"IF @@TRANCOUNT > 0 ROLLBACK":                 "pass",
		"":                                            "",
		"[":                                           "()",
		"'":                                           "()",
		"N'":                                          "()",
		"/*":                                          "pass",
		"/* /* */ KILL 1 /*/ */ */ SHOW PINS":         "SHOW(PINS)",
		"FLEET\nKILL WHERE app =\nprint":              "FLEET(KILL WHERE app = print)",
		"FLY me":                                      "FLY(me)",
		"select 1\nfrom t where a = 'show'\nSHOW CONFIG": "SELECT(1 from t where a = 'show') SHOW(CONFIG)",
	} {
		var got []string
		for _, p := range parseBatch(text) {
			if p.verb == "" && p.args == nil {
				got = append(got, "pass")
				continue
			}
			var args []string
			for _, a := range p.args {
				if a.quoted {
					a.text = "'" + a.text + "'"
				}
				args = append(args, a.text)
			}
			got = append(got, fmt.Sprintf("%s(%s)", p.verb, strings.Join(args, " ")))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q is %q, want %q", text, strings.Join(got, " "), want)
		}
	}
}

func FuzzParseBatch(f *testing.F) {
	for _, s := range []string{"SHOW BUCKETS; PAUSE [a]]b] 'c''d'", "/* -- */ N'x' \"", "select cast(a as b), 'c' as d, e = f(g) from h", "convert(", "SELECT CAST(", "SELECT CONVERT(a,", "SELECT = ="} {
		f.Add(s)
	}
	o := &operator{Console: &Console{status: &status.Node{Sessions: &session.Server{Node: "node-1"}}}}
	f.Fuzz(func(t *testing.T, text string) {
		for _, p := range parseBatch(text) {
			if p.verb == "SELECT" {
				r := o.runSelect(p.args)
				for _, row := range r.Rows {
					if len(row) != len(r.Columns) {
						t.Fatalf("%d values for %d columns", len(row), len(r.Columns))
					}
				}
			}
		}
	})
}
